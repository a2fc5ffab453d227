/** From an accepted quote to a user of the store, over TLS as clients use it. */
import { generateKeyPairSync, type KeyObject, randomBytes } from "node:crypto";
import { Agent, request } from "node:https";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import {
  readResponseBody,
  waitForResponse,
} from "../../../../node/src/runtime/calls/httpResponse.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import {
  certifyClient,
  certifyClientAuthority,
} from "../../../../node/src/transport/certificate.ts";
import { createTlsIdentity } from "../../../../node/src/transport/identity.ts";
import type { Identity } from "../../../support/authority.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { client } from "../etcd/client.ts";
import { host, setServerTls, start } from "../wire.ts";

const [unit, name] = ["a1".repeat(20), "c0".repeat(32)];
const user = `${unit}/${name}`;
const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
const publicKey = keys.publicKey.export({ type: "spki", format: "der" }).toString("hex");
const key = keys.privateKey.export({ type: "pkcs8", format: "pem" }).toString();

beforeAll(async () => {
  const { certificate, privateKey } = await createTlsIdentity(host);
  const clientAuthorities = [certifyClientAuthority()];
  setServerTls({ certificate, privateKey, minVersion: "TLSv1.3", clientAuthorities });
});
afterAll(() => setServerTls(null));

/** A node that accepts every quote. */
async function startStore(admit: NodeApi["admit"] = async () => ({ user, publicKey })) {
  const store = loneStore({ rootPassword: "" });
  const { ask } = client({ store }, "root");
  await ask("etcdserverpb.Auth/UserAdd", { name: user, options: { no_password: true } });
  const clock = { aheadMs: 0 };
  const { server } = await start({ store, admit, timeMs: () => Date.now() + clock.aheadMs });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  async function post(path: string, body: object, identity: Partial<Identity> = {}) {
    const headers = { "content-type": "application/json" };
    const target = { host, port: server.port, path, method: "POST", headers, agent };
    const httpRequest = request({ ...target, ...identity, rejectUnauthorized: false });
    httpRequest.end(JSON.stringify(body));
    return JSON.parse(
      (await readResponseBody(await waitForResponse(httpRequest), 65_536)).toString(),
    ) as ResponseBody;
  }
  const prove = async () => post("/admission", { nonce: (await post("/admission", {})).nonce });
  return { ask, post, prove, clock };
}
type ResponseBody = {
  readonly nonce?: string;
  readonly certificate?: string;
  readonly user?: string;
};

const getOwnUser = ["/v3/auth/user/get", { name: user }] as const;

test("a workload's certificate identifies it as a user, and can be exchanged for a token", async () => {
  const { post, prove } = await startStore();
  expect(await post(...getOwnUser)).toMatchObject({ error: "etcdserver: user name is empty" });
  const { certificate: cert = "", ...admitted } = await prove();
  expect(admitted).toEqual({ user });
  expect(await post(...getOwnUser, { cert, key })).toHaveProperty("header");
  expect(await post("/login", {}, { cert, key })).toHaveProperty("token");
  expect(await post("/login", {})).toMatchObject({ status: 400 });
});

test("a certificate that was issued while the clock was ahead is refused after the clock is corrected", async () => {
  const { post, prove, clock } = await startStore();
  clock.aheadMs = 2 * 86_400_000;
  const { certificate: cert = "" } = await prove();
  expect(await post(...getOwnUser, { cert, key })).toHaveProperty("header");
  clock.aheadMs = 0;
  expect(await post(...getOwnUser, { cert, key })).toMatchObject({
    error: "etcdserver: user name is empty",
  });
});

test("a deleted workload user is refused, although its certificate has not expired", async () => {
  const { ask, post, prove } = await startStore();
  const { certificate: cert = "" } = await prove();
  await ask("etcdserverpb.Auth/UserDelete", { name: user });
  const refused = { error: "etcdserver: user name is empty" };
  expect(await post("/v3/kv/range", { key: "YQ==" }, { cert, key })).toMatchObject(refused);
  expect(await post("/login", {}, { cert, key })).toMatchObject({ code: "login.refused" });
});

test("an admission nonce is accepted only once, and a forged nonce is never accepted", async () => {
  const { post } = await startStore();
  const { nonce } = await post("/admission", {});
  expect(await post("/admission", { nonce })).toHaveProperty("certificate");
  for (const again of [nonce, randomBytes(32).toString("hex"), undefined, 5]) {
    const response = await post("/admission", { nonce: again, quote: "04" });
    expect(response).toMatchObject({ code: "login.refused", status: 401 });
  }
});

test.each<[string, KeyObject]>([
  ["was signed by another authority", generateKeyPairSync("ed25519").privateKey],
  ["is self-signed", keys.privateKey],
])(
  "a certificate that %s authenticates no user, and does not close the connection",
  async (_what, authority) => {
    const { post, prove } = await startStore();
    await prove();
    const of = { publicKey: keys.publicKey, endsAt: new Date(Date.now() + 60_000) };
    const cert = certifyClient(authority, { unit, name }, of);
    for (const _ of [1, 2]) {
      const refused = { error: "etcdserver: user name is empty" };
      expect(await post(...getOwnUser, { cert, key })).toMatchObject(refused);
    }
  },
);

test("an invalid public key gets no certificate", async () => {
  const { prove } = await startStore(async () => ({ user, publicKey: "04" }));
  expect(await prove()).toMatchObject({ code: "login.refused" });
});
