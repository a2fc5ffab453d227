/** From an accepted quote to a user of the store, over TLS as clients use it. */
import { generateKeyPairSync, type KeyObject, randomBytes } from "node:crypto";
import { connect as connectHttp2 } from "node:http2";
import { Agent, request } from "node:https";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { identify, issuePasswordlessToken } from "../../../../node/src/http/etcd/tokens.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import { readResponseBody, waitForResponse } from "../../../../node/src/lib/httpResponse.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import { toAnyVersionUser } from "../../../../node/src/stateMachine/etcd/anyVersion.ts";
import {
  certifyClient,
  certifyClientAuthority,
} from "../../../../node/src/transport/certificate.ts";
import { createTlsIdentity } from "../../../../node/src/transport/identity.ts";
import type { Identity } from "../../../support/authority.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { createRequester } from "../../startup/wiring/request.ts";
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
async function startStore(
  admit: NodeApi["admit"] = async () => ({ user, publicKey }),
  store = loneStore({ rootPassword: "" }),
) {
  const { ask } = client({ store }, "root");
  await ask("etcdserverpb.Auth/UserAdd", { name: user, options: { no_password: true } });
  const clock = { aheadMs: 0 };
  const { server } = await start(
    { store, admit, timeMs: () => Date.now() + clock.aheadMs },
    { limits: { ...httpLimits, checkMs: 20 } },
  );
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
  /** An HTTP/2 connection, which the server does not close for being idle. */
  function connect(cert: string) {
    const options = { cert, key, rejectUnauthorized: false };
    const session = connectHttp2(`https://${host}:${server.port}`, options);
    onTestFinished(() => session.destroy());
    const closed = new Promise((resolve) => session.on("error", resolve).on("close", resolve));
    const call = async () => {
      const [path, body] = getOwnUser;
      const stream = session.request({ ":method": "POST", ":path": path });
      return Buffer.concat(await stream.end(JSON.stringify(body)).toArray()).toString();
    };
    return { call, closed };
  }
  const revoke = () => ask("etcdserverpb.Auth/UserChangePassword", { name: "root", password: "b" });
  return { ask, post, prove, clock, connect, revoke, port: server.port };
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
  const { post, prove, clock, connect } = await startStore();
  clock.aheadMs = 2 * 86_400_000;
  const { certificate: cert = "" } = await prove();
  expect(await post(...getOwnUser, { cert, key })).toHaveProperty("header");
  clock.aheadMs = 0;
  expect(await connect(cert).call()).toContain("user name is empty");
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
])("a certificate that %s authenticates no user, and gets a response", async (_what, authority) => {
  const { post, prove } = await startStore();
  await prove();
  const of = { publicKey: keys.publicKey, endsAt: new Date(Date.now() + 60_000) };
  const cert = certifyClient(authority, { unit, name }, of);
  for (const _ of [1, 2]) {
    const refused = { error: "etcdserver: user name is empty" };
    expect(await post(...getOwnUser, { cert, key })).toMatchObject(refused);
  }
});

test("an invalid public key gets no certificate", async () => {
  const { prove } = await startStore(async () => ({ user, publicKey: "04" }));
  expect(await prove()).toMatchObject({ code: "login.refused" });
});

test("an idle connection is closed when its certificate is revoked", async () => {
  const { prove, connect, revoke } = await startStore();
  const connection = connect((await prove()).certificate ?? "");
  expect(await connection.call()).toContain('"header"');
  await revoke();
  await connection.closed;
});

test("a connection that begins with a revoked certificate is told so, and then closed", async () => {
  const { prove, connect, revoke } = await startStore();
  const { certificate = "" } = await prove();
  await revoke();
  const connection = connect(certificate);
  expect(await connection.call()).toContain("user name is empty");
  await connection.closed;
});

test("a member that lags accepts a certificate of the next secret", async () => {
  const [lagging, current] = [loneStore({ rootPassword: "" }), loneStore({ rootPassword: "" })];
  await (await startStore(undefined, lagging)).prove();
  const { certificate = "" } = await (await startStore(undefined, current)).prove();
  let state = lagging;
  const read: typeof current.read = (consistency, reader) => {
    if (consistency === "linearizable") state = current;
    return state.read(consistency, reader);
  };
  const { connect } = await startStore(undefined, { ...loneStore(), read });
  state = lagging;
  expect(await connect(certificate).call()).toContain('"header"');
});

test("the challenge tells a client whether its certificate is accepted, also while permissions are off", async () => {
  const { post, prove, revoke, ask } = await startStore(undefined, loneStore());
  expect(await post("/admission", {})).not.toHaveProperty("caller");
  const { certificate: cert = "" } = await prove();
  const challenge = () => post("/admission", {}, { cert, key }).catch(() => "closed");
  expect(await challenge()).toMatchObject({ caller: { user, roles: [] } });
  await ask("etcdserverpb.Auth/UserAdd", { name: "root", password: "a" });
  await ask("etcdserverpb.Auth/UserGrantRole", { user: "root", role: "root" });
  await revoke();
  await expect.poll(challenge).toMatchObject({ caller: null });
});

test("after a grant by app id, no token of the app counts, nor the certificate of a user that root created", async () => {
  const granted: string[] = [];
  const store = loneStore({
    rootPassword: "",
    contractRoles: (each) => (granted.includes(each) ? ["private"] : []),
  });
  const { prove, connect } = await startStore(undefined, store);
  const connection = connect((await prove()).certificate ?? "");
  expect(await connection.call()).toContain('"header"');
  granted.push(toAnyVersionUser(unit));
  await connection.closed;
  const service = { store, timeMs: Date.now } as NodeApi;
  const call = { service, caller: null, address: "", signal: new AbortController().signal };
  const token = await issuePasswordlessToken(call, user);
  await expect(identify(service, { token, socket: null })).rejects.toThrow("invalid auth token");
});

test.runIf(process.platform === "linux")(
  "sign-ins from one address leave room for another",
  async () => {
    const verified = Promise.withResolvers<void>();
    let started = 0;
    const { port } = await startStore(async () => {
      started += 1;
      await verified.promise;
      return { user, publicKey };
    });
    const send = createRequester(`https://${host}:${port}`);
    async function signIn(localAddress: string): Promise<number> {
      const { nonce } = (await send("POST /admission", {})).body as ResponseBody;
      return (await send("POST /admission", { nonce }, { localAddress })).status;
    }
    const strangers = Array.from({ length: 5 }, () => signIn("127.0.0.2"));
    expect(await Promise.race(strangers)).toBe(503);
    const other = signIn(host);
    await expect.poll(() => started).toBe(5);
    verified.resolve();
    expect(await other).toBe(200);
    await Promise.all(strangers);
    expect(await signIn("127.0.0.2")).toBe(200);
  },
);
