import { createServer } from "node:https";
import { json } from "node:stream/consumers";
import { expect, test } from "vitest";
import { errors } from "../../../../node/src/stateMachine/etcd/errors.ts";
import { createTlsIdentity } from "../../../../node/src/transport/identity.ts";
import { PinMismatchError } from "../../../../scripts/clusterAccess/tls.ts";
import { writeFirstKey } from "../../../../scripts/deploy/cvms/firstKey.ts";
import { createRootLogin } from "../../../../scripts/lab/rootLogin.ts";
import { callOnce } from "../../../../scripts/store/etcd.ts";
import { listenLocally } from "../../../support/servers.ts";

/** Accepts only the password "right", and records each call's path and token. */
async function startMember() {
  const { certificate: cert, privateKey, tlsKey } = await createTlsIdentity("127.0.0.1");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const calls: string[] = [];
  const server = createServer({ cert, key }, async (request, response) => {
    calls.push(`${request.url} ${request.headers.authorization ?? "without a token"}`);
    const { password = "right" } = (await json(request)) as { password?: string };
    if (password === "right") response.end('{"header":{},"token":"issued"}');
    else response.writeHead(400).end(JSON.stringify({ message: errors.authFailed[0] }));
  });
  const endpoint = `https://127.0.0.1:${await listenLocally(server)}`;
  return { endpoint, pin: `sha256//${Buffer.from(tlsKey, "hex").toString("base64")}`, calls };
}

test("a password is not sent to a member with another key", async () => {
  const { endpoint, calls } = await startMember();
  const target = { url: endpoint, pin: "sha256//other", timeoutMs: 30_000 };
  const root = { name: "root", password: "right" };
  await expect(callOnce(target, "auth/authenticate", root)).rejects.toMatchObject({
    cause: expect.any(PinMismatchError),
  });
  expect(calls).toEqual([]);
});

test("the first key is written with root's token, and a wrong password is not repeated", async () => {
  const member = await startMember();
  expect(await writeFirstKey(member, "wrong")).toBe(false);
  expect(await writeFirstKey(member, "right")).toBe(true);
  const login = "/v3/auth/authenticate without a token";
  expect(member.calls).toEqual([login, login, "/v3/kv/txn issued"]);
});

test("root's login tries the previous password if the new one is refused", async () => {
  const { endpoint } = await startMember();
  const root = createRootLogin("right");
  root.expectPassword("new");
  expect(await root.token(endpoint)).toBe("issued");
  expect(await createRootLogin("wrong").token(endpoint)).toBeNull();
});
