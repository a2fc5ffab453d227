/** With permissions on, a running node shows a key's name only to those who may read the key. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { prefixInterval, toBytes } from "../../../../node/src/store/bytes.ts";
import { toPut } from "./request.ts";
import { createTestBed, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const members = "dstack-cluster/club/members/";

function toRange(prefix: string) {
  return { key: btoa(prefix), range_end: btoa(prefixInterval(toBytes(prefix)).to ?? "\0") };
}

/** Anna's role has these prefixes, as `grant-permission --prefix` gives them. */
async function serveClub(...prefixes: readonly string[]) {
  const node = await createTestBed(simulator).serve({
    SERVICES: join(import.meta.dirname, "../../../support/services/club.ts"),
    ROOT_PASSWORD: await hashPassword("root"),
    CHECKPOINT_MS: "100",
  });
  const as = (authorization: string) => (route: string, body?: object, headers?: object) =>
    node.request(route, body, { headers: { authorization, ...headers } });
  async function signIn(name: string) {
    const { body } = await node.request("POST /v3/auth/authenticate", { name, password: name });
    return as((body as { token: string }).token);
  }
  const root = await signIn("root");
  await root("POST /v3/auth/role/add", { name: "staff" });
  for (const prefix of prefixes) {
    const perm = { permType: "READWRITE", ...toRange(prefix) };
    await root("POST /v3/auth/role/grant", { name: "staff", perm });
  }
  await root("POST /v3/auth/user/add", { name: "anna", password: "anna" });
  await root("POST /v3/auth/user/grant", { user: "anna", role: "staff" });
  return { root, anna: await signIn("anna"), stranger: as("") };
}

type LogPage = { entries: { index: number; kind: string; content: unknown }[] };
type Club = Awaited<ReturnType<typeof serveClub>>;

/** The log and all receipts that the caller gets, as one text. */
async function readEvidence({ root }: Club, caller: Club["root"]): Promise<string> {
  const { entries } = (await root("GET /log")).body as LogPage;
  const lastIndex = entries.findLast(({ kind }) => kind === "command")?.index ?? 0;
  await until(async () => expect((await root(`GET /receipts/${lastIndex}`)).status).toBe(200));
  const texts = [(await caller("GET /log?from=1&limit=1000")).text];
  for (let index = 1; index <= lastIndex; index += 1) {
    const { status, body } = await caller(`GET /receipts/${index}`);
    expect([200, 401, 403]).toContain(status);
    const { entry = "0x" } = body as { entry?: string };
    texts.push(Buffer.from(entry.slice(2), "hex").toString("latin1"));
  }
  return texts.join("\n");
}

test("the log and receipts name a key only to its readers, and an idempotency key to nobody", async () => {
  const club = await serveClub("shop/", "dstack-cluster/club");
  const { root, anna, stranger } = club;
  await root("POST /v3/lease/grant", { ID: "7", TTL: "600" });
  for (const key of ["shop/leased", "vault/leased"])
    await root("POST /v3/kv/put", { ...toPut(key), lease: "7" });
  await root("POST /v3/kv/put", toPut("vault/deleted"));
  await root("POST /v3/kv/deleterange", toRange("vault/del"));
  await anna("PUT /club/members/ada", undefined, { "idempotency-key": "first-key" });
  await stranger("PUT /club/scores/bob", undefined, { "idempotency-key": "second-key" });

  const names = ["shop/leased", "vault/leased", "vault/del", "members/ada", "scores/bob"];
  const others = ["anna", "first-key", "second-key"];
  async function listSeen(caller: Club["root"]) {
    const evidence = await readEvidence(club, caller);
    return [...names, ...others].filter((name) => evidence.includes(name));
  }
  expect(await listSeen(root)).toEqual([...names, "anna"]);
  expect(await listSeen(anna)).toEqual(["shop/leased", "scores/bob"]);
  expect(await listSeen(stranger)).toEqual(["scores/bob"]);
});

test("a user gets the receipt of a write that has a lease or an idempotency key", async () => {
  const { anna } = await serveClub("shop/", "dstack-cluster/counter");
  await anna("POST /v3/lease/grant", { ID: "7", TTL: "600" });
  await anna("POST /v3/kv/put", { ...toPut("shop/leased"), lease: "7" });
  const { body } = await anna("POST /increment", undefined, { "idempotency-key": "once" });
  const { index } = body as { index: number };
  const { entries } = (await anna("GET /log?from=1")).body as LogPage;
  const put = entries.find(({ content }) => JSON.stringify(content).includes("shop/leased"));
  for (const each of [put?.index, index])
    await until(async () => expect((await anna(`GET /receipts/${each}`)).status).toBe(200));
});

test.each(["dstack-cluster/club", "dstack-cluster/", "d"])(
  "a grant of the prefix %s allows a service's calls, and reaches only its unguarded keys",
  async (prefix) => {
    const { root, anna } = await serveClub(prefix);
    expect((await anna("PUT /club/members/ada")).status).toBe(204);
    expect((await anna("GET /club/size")).body).toBe(1);
    for (const row of ["ada", "absent"]) {
      const key = btoa(members + row);
      const attempts = [
        await anna("POST /v3/kv/range", { key }),
        await anna("POST /v3/kv/deleterange", { key }),
        await anna("POST /v3/kv/put", { key }),
        await anna("POST /v3/kv/txn", { compare: [{ key, target: "VERSION", version: 0 }] }),
        await anna("POST /v3/kv/range", toRange("dstack-cluster/club")),
      ];
      for (const { body } of attempts)
        expect(body).toMatchObject({ message: "etcdserver: permission denied" });
      expect((await anna(`GET /proof?key=${members}${row}`)).status).toBe(403);
    }
    expect((await anna("POST /v3/kv/put", toPut("dstack-cluster/club/notes/a"))).status).toBe(200);
    expect(
      (await anna("POST /v3/kv/range", toRange("dstack-cluster/club/notes/"))).body,
    ).toMatchObject({ count: "1" });
    expect((await root("POST /v3/kv/range", toRange(members))).body).toMatchObject({ count: "1" });
    expect((await root("POST /v3/kv/put", toPut(`${members}ada`))).text).toContain(
      "written by its service alone",
    );
  },
);

test("only root reads a guarded table whose key is among a user's own keys", async () => {
  const club = await serveClub("shop/");
  const { root, anna } = club;
  await root("PUT /club/debts/ada");
  for (const prefix of ["shop/debts/ada", "shop/"]) {
    const { body } = await anna("POST /v3/kv/range", toRange(prefix));
    expect(body).toMatchObject({ message: "etcdserver: permission denied" });
  }
  expect((await anna("GET /proof?key=shop/debts/ada")).status).toBe(403);
  expect(await readEvidence(club, anna)).not.toContain("debts/ada");
  expect((await anna("POST /v3/kv/put", toPut("shop/own"))).status).toBe(200);
  expect((await root("POST /v3/kv/range", toRange("shop/"))).body).toMatchObject({ count: "2" });
});

test("a stranger gets a provable row's receipt, but no path in the state's tree, which shows other keys", async () => {
  const { root, stranger } = await serveClub();
  await stranger("PUT /club/scores/bob");
  const route = "GET /proof?key=dstack-cluster/club/scores/";
  expect((await stranger("GET /club/scores/bob/proof")).body).toEqual({
    row: expect.any(Number),
    proof: expect.stringMatching(/^0x/),
  });
  expect((await stranger("GET /club/scores/absent/proof")).status).toBe(404);
  expect((await stranger(`${route}bob`)).status).toBe(401);
  expect((await stranger(`${route}absent`)).status).toBe(401);
  expect((await root(`${route}absent`)).body).toMatchObject({ held: null });
});

test("a user gets no proof of their own keys, because its path would reveal other keys' names", async () => {
  const { root, anna } = await serveClub("shop/");
  expect((await anna("POST /v3/kv/put", toPut("shop/own"))).status).toBe(200);
  for (const key of ["shop/own", "shop/absent"]) {
    expect((await anna(`GET /proof?key=${key}`)).status).toBe(403);
    expect((await root(`GET /proof?key=${key}`)).status).toBe(200);
  }
});

test("root cannot plant rows for a table that a later version will declare", async () => {
  const { root } = await serveClub();
  expect((await root("POST /v3/kv/put", toPut("dstack-cluster/club/later/a"))).text).toContain(
    "written by its service alone",
  );
});
