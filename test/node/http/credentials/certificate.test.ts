/** A client's certificate identifies its user, in every protocol. */
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { Agent, request } from "node:https";
import { connect as connectTls } from "node:tls";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { readResponseBody, waitForResponse } from "../../../../node/src/lib/httpResponse.ts";
import { certifyClientAuthority } from "../../../../node/src/transport/certificate.ts";
import { createTlsIdentity } from "../../../../node/src/transport/identity.ts";
import {
  type CertificateOptions,
  createAuthority,
  type Identity,
} from "../../../support/authority.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { client } from "../etcd/client.ts";
import {
  createBlockingService,
  host,
  increment,
  nextResponse,
  setServerTls,
  start,
} from "../wire.ts";

const key = Buffer.from("dstack-cluster/counter").toString("base64");
const wallet = `0x${"17".repeat(20)}`;
type Authority = Awaited<ReturnType<typeof createAuthority>>;
let operators: Authority;
/** Only the team is trusted. The company has signed its certificate. */
let company: Authority;
let team: Authority;
/** It is trusted too, but expires in an hour. */
let formerTeam: Authority;
const hourMs = 3_600_000;

beforeAll(async () => {
  operators = await createAuthority();
  company = await createAuthority("CN=company");
  team = await createAuthority("CN=team", company.issuer);
  formerTeam = await createAuthority("CN=former team", company.issuer, hourMs);
  const { certificate, privateKey } = await createTlsIdentity(host);
  const listed = [operators, team, formerTeam].map((authority) => authority.certificate);
  const clientAuthorities = [certifyClientAuthority(), ...listed];
  setServerTls({ certificate, privateKey, minVersion: "TLSv1.3", clientAuthorities });
});
afterAll(() => setServerTls(null));

/** A store in which ada has no permissions yet, and the wallet is root. */
async function startStore() {
  const contractRoles = (name: string) => (name === wallet ? ["root"] : []);
  const store = loneStore({ rootPassword: "", contractRoles });
  const { ask } = client({ store }, "root");
  await ask("etcdserverpb.Auth/UserAdd", { name: "ada", options: { no_password: true } });
  const { server } = await start({ store });
  const { port } = server;
  return {
    async post(
      path: string,
      body: object,
      identity: Partial<Identity> & { readonly agent?: Agent },
      headers = {},
    ) {
      const options = { host, port, path, method: "POST", agent: false, ...identity };
      const httpRequest = request({ ...options, headers, rejectUnauthorized: false });
      httpRequest.end(JSON.stringify(body));
      return (await readResponseBody(await waitForResponse(httpRequest), 65_536)).toString();
    },
    async postOverHttp2(path: string, identity: Partial<Identity>) {
      const options = { ...identity, rejectUnauthorized: false };
      const session = connectHttp2(`https://${host}:${port}`, options);
      onTestFinished(() => session.destroy());
      const stream = session.request({ ":method": "POST", ":path": path }).end("{}");
      return Buffer.concat(await stream.toArray()).toString();
    },
    async range(identity: Partial<Identity>) {
      const options = { ...identity, rejectUnauthorized: false };
      const session = connectHttp2(`https://${host}:${port}`, options);
      onTestFinished(() => session.destroy());
      const head = { ":method": "POST", ":path": "/etcdserverpb.KV/Range" };
      const stream = session.request({ ...head, "content-type": "application/grpc" });
      // The key "a".
      stream.end(Buffer.from("00000000030a0161", "hex"));
      stream.resume();
      // A refusal is a single frame: its headers contain what would otherwise be the trailers.
      const [refusal] = (await once(stream, "response")) as [Record<string, string>];
      return decodeURIComponent(refusal["grpc-message"] ?? "");
    },
  };
}

const denied = "etcdserver: permission denied";
const anonymousError = "etcdserver: user name is empty";

test("a client certificate's common name is used as the user name, in JSON and in gRPC", async () => {
  const { post, postOverHttp2, range } = await startStore();
  const ada = await operators.issue({ subject: "CN=ada, O=somebody" });
  // Ada is a known user without permission, not an unknown caller.
  expect(await post("/v3/kv/range", { key }, ada)).toContain(denied);
  expect(await range(ada)).toBe(denied);
  expect(await post("/v3/auth/user/get", { name: "ada" }, ada)).toContain('"header"');
  const root = await operators.issue({ subject: "CN=root" });
  expect(await post("/v3/auth/user/list", {}, root)).toContain('"users":["ada"]');
  expect(await range(root)).toBe("");
  expect(await postOverHttp2("/v3/auth/user/list", root)).toContain('"users":["ada"]');
  expect(await postOverHttp2("/v3/auth/user/list", {})).toContain(anonymousError);
  expect(await post("/increment", {}, root)).not.toContain("unauthorized");
});

test("a client without a certificate is anonymous", async () => {
  const { post, range } = await startStore();
  expect(await post("/v3/kv/range", { key }, {})).toContain(anonymousError);
  expect(await range({})).toBe(anonymousError);
});

test("a token takes precedence over a certificate, even an invalid token", async () => {
  const { post } = await startStore();
  const root = await operators.issue({ subject: "CN=root" });
  const headers = { authorization: "made up" };
  expect(await post("/v3/auth/user/list", {}, root, headers)).toContain("invalid auth token");
});

test("a web page cannot use the browser's client certificate", async () => {
  const { post } = await startStore();
  const root = await operators.issue({ subject: "CN=root" });
  for (const origin of ["https://elsewhere.example", "null"]) {
    const headers = { origin, "content-type": "application/json" };
    for (const path of ["/v3/auth/user/list", "/login"]) {
      expect(await post(path, {}, root, headers)).toContain("Origin: expected none");
    }
  }
});

test("a page that sends no Origin cannot use the connection's certificate either", async () => {
  const { post } = await startStore();
  const root = await operators.issue({ subject: "CN=root" });
  const embedded = { "sec-fetch-mode": "no-cors", "sec-fetch-site": "cross-site" };
  expect(await post("/v3/auth/user/list", {}, root, embedded)).toContain("request.origin");
});

test.each<[string, CertificateOptions]>([
  ["has expired", { subject: "CN=root", endsInMs: -1_000 }],
  ["is only for server authentication", { subject: "CN=root", isForServers: true }],
  ["has two common names", { subject: "CN=ada, CN=root" }],
  ["has no common name", { subject: "O=root" }],
  ["has a wallet address as its common name", { subject: `CN=${wallet}` }],
])(
  "a client with a certificate that %s is treated as anonymous",
  async (_what, certificateOptions) => {
    const { post, range } = await startStore();
    const identity = await operators.issue(certificateOptions);
    expect(await post("/v3/auth/user/list", {}, identity)).toContain(anonymousError);
    expect(await range(identity)).toBe(anonymousError);
  },
);

test("a client with a certificate from another CA of the same name is treated as anonymous", async () => {
  const { post } = await startStore();
  const others = await createAuthority();
  const identity = await others.issue({ subject: "CN=root" });
  expect(await post("/v3/auth/user/list", {}, identity)).toContain(anonymousError);
});

test("an intermediate authority is trusted by itself, and neither its root nor its siblings are", async () => {
  const { post } = await startStore();
  async function listUsers(authority: Authority, ...chain: readonly Authority[]) {
    const { cert, key } = await authority.issue({ subject: "CN=root" });
    const sent = [cert, ...chain.map(({ certificate }) => certificate)].join("\n");
    return await post("/v3/auth/user/list", {}, { cert: sent, key });
  }
  const [sibling, namesake, subteam] = await Promise.all([
    createAuthority("CN=other team", company.issuer),
    createAuthority("CN=team", company.issuer),
    createAuthority("CN=subteam", team.issuer),
  ]);
  expect(await listUsers(team)).toContain("ada");
  expect(await listUsers(team, team, company)).toContain("ada");
  expect(await listUsers(subteam, subteam)).toContain("ada");
  for (const untrusted of [sibling, namesake, company])
    expect(await listUsers(untrusted, untrusted, company)).toContain(anonymousError);
});

test("an intermediate authority is no longer trusted once it has expired", async () => {
  const { post } = await startStore();
  const listUsers = async (authority: Authority) =>
    post("/v3/auth/user/list", {}, await authority.issue({ subject: "CN=root" }));
  expect(await listUsers(formerTeam)).toContain("ada");
  const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 2 * hourMs);
  onTestFinished(() => clock.mockRestore());
  expect(await listUsers(formerTeam)).toContain(anonymousError);
  expect(await listUsers(team)).toContain("ada");
});

test("a client with an untrusted certificate still gets the response to its request", async () => {
  const { service, arrived, letGo } = createBlockingService();
  const { server } = await start(service);
  const identity = await (await createAuthority()).issue({ subject: "CN=root" });
  const socket = connectTls({ host, port: server.port, rejectUnauthorized: false, ...identity });
  onTestFinished(() => void socket.destroy());
  // Sent before the handshake is complete, so that both arrive together.
  socket.write(increment("/increment", ["authorization: token"]));
  const response = nextResponse(socket);
  await arrived;
  await new Promise(setImmediate);
  letGo();
  expect(await response).toMatch(/^HTTP\/1.1 200 /);
});

test("a connection is closed when its certificate expires", async () => {
  const { post } = await startStore();
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  const endsInMs = 1_800_000;
  const endsMs = Date.now() + endsInMs;
  const root = { ...(await operators.issue({ subject: "CN=root", endsInMs })), agent };
  const signIn = () => post("/login", {}, root, { "content-type": "application/json" });
  const { token } = JSON.parse(await signIn()) as { readonly token: string };
  const [, tokenEndsMs] = JSON.parse(
    Buffer.from(token.split(".")[0] ?? "", "base64url").toString(),
  ) as [string, number];
  expect(Math.abs(tokenEndsMs - endsMs)).toBeLessThan(60_000);
  vi.useFakeTimers({ toFake: ["Date"], now: endsMs + 1_000 });
  onTestFinished(() => void vi.useRealTimers());
  await expect(post("/v3/auth/user/list", {}, root)).rejects.toThrow("socket hang up");
  expect(await post("/v3/auth/user/list", {}, root)).toContain(anonymousError);
  expect(await signIn()).toContain("address: expected");
});
