/** Users, and signing in while others guess passwords. */
import { expect, test } from "vitest";
import { client } from "./client.ts";

async function createClientWithUsers() {
  const etcd = client();
  const { ask } = etcd;
  for (const name of ["root", "anna"]) {
    await ask("etcdserverpb.Auth/UserAdd", { name, password: `of ${name}` });
  }
  await ask("etcdserverpb.Auth/RoleAdd", { name: "root" });
  await ask("etcdserverpb.Auth/UserGrantRole", { user: "root", role: "root" });
  await ask("etcdserverpb.Auth/AuthEnable", {});
  const signIn = (name: string, password = `of ${name}`) =>
    ask("etcdserverpb.Auth/Authenticate", { name, password });
  return { ...etcd, signIn };
}

test("two hundred guesses at root's password lock out neither root nor other users", async () => {
  // Nobody has signed in here before, so each check takes long.
  const { signIn } = await createClientWithUsers();
  const guesses = Array.from({ length: 200 }, (_, at) =>
    signIn("root", `guess ${at}`).catch(({ message }: Error) => message),
  );
  for (const name of ["anna", "root"]) expect(await signIn(name)).toHaveProperty("token");
  // The others are refused one after another.
  expect(await Promise.race(guesses)).toContain("authentication failed");
});

test("an old password is refused once it has been changed", async () => {
  const { ask, signIn } = await createClientWithUsers();
  await signIn("anna");
  await signIn("anna");
  await expect(signIn("anna", "another")).rejects.toThrow("authentication failed");
  await expect(signIn("nobody", "of anna")).rejects.toThrow("authentication failed");
  const changed = { name: "anna", password: "another" };
  await ask("etcdserverpb.Auth/UserChangePassword", changed, { caller: "root" });
  await expect(signIn("anna")).rejects.toThrow("authentication failed");
  expect(await signIn("anna", "another")).toHaveProperty("token");
});

test("anonymous clients cannot have passwords hashed, and very long passwords are refused", async () => {
  const { ask, signIn } = await createClientWithUsers();
  const added = ask("etcdserverpb.Auth/UserAdd", { name: "eve", password: "x".repeat(2_000) });
  await expect(added).rejects.toThrow("user name is empty");
  await expect(signIn("root", "x".repeat(2_000))).rejects.toThrow("request is too large");
});

test("users and roles are listed in the order of their bytes, as etcd lists them", async () => {
  const { ask } = client();
  const names = ["a", "a b", "anna", "ä b", "\uff21", "😀"];
  for (const name of names.toReversed()) {
    await ask("etcdserverpb.Auth/RoleAdd", { name });
    await ask("etcdserverpb.Auth/UserAdd", { name, password: "secret" });
  }
  expect(await ask("etcdserverpb.Auth/RoleList", {})).toMatchObject({ roles: names });
  expect(await ask("etcdserverpb.Auth/UserList", {})).toMatchObject({ users: names });
});
