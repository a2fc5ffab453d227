/** A running node admits and identifies its callers as it is configured. */
import { createHash, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { connect as connectTcp, createServer } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { livePath } from "../../../../node/src/http/routes/live.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import { type Adapters, realAdapters } from "../../../../node/src/startup/adapters.ts";
import { createAuthority } from "../../../support/authority.ts";
import { toPut } from "./request.ts";
import {
  createTestBed,
  linuxTest,
  type TestNode,
  until,
  useSimulator,
  writeTemporaryFile,
} from "./testBed.ts";

const simulator = await useSimulator();

async function fetchCertificate({ config }: TestNode, maxVersion?: "TLSv1.2") {
  const address = { host: "127.0.0.1", port: config.httpPort };
  const socket = connectTls({ ...address, rejectUnauthorized: false, maxVersion });
  onTestFinished(() => void socket.destroy());
  await once(socket, "secureConnect");
  return socket.getPeerX509Certificate() ?? expect.unreachable();
}

test("ROOT_PASSWORD: only that password signs root in, and strangers cannot write", async () => {
  const node = await createTestBed(simulator).serve({ ROOT_PASSWORD: await hashPassword("right") });
  const signIn = (password: string) =>
    node.request("POST /v3/auth/authenticate", { name: "root", password });
  expect((await node.request("POST /v3/kv/put", toPut("k"))).status).toBe(400);
  expect((await signIn("wrong")).status).toBe(400);
  const { token } = (await signIn("right")).body as { token: string };
  const headers = { authorization: token };
  expect((await node.request("POST /v3/kv/put", toPut("k"), { headers })).status).toBe(200);
});

test("TLS: clients get TLS 1.3 only, with the key that the proof names", async () => {
  const node = await createTestBed(simulator).serve({ TLS: "attested" });
  const key = (await fetchCertificate(node)).publicKey.export({ type: "spki", format: "der" });
  const { text } = await node.request("GET /attestation");
  expect(text).toContain(createHash("sha256").update(key).digest("hex"));
  await expect(fetchCertificate(node, "TLSv1.2")).rejects.toThrow();
});

test("TLS_CERT, TLS_KEY, CLIENT_CA: the node shows its certificate, and only that authority names users", async () => {
  const [authority, stranger] = [await createAuthority(), await createAuthority("CN=stranger")];
  const { cert, key } = await authority.issue({ subject: "CN=node", isForServers: true });
  const node = await createTestBed(simulator).serve({
    TLS_CERT: writeTemporaryFile(cert),
    TLS_KEY: writeTemporaryFile(key),
    CLIENT_CA: authority.certificate,
    ROOT_PASSWORD: "none",
  });
  expect((await fetchCertificate(node)).raw).toEqual(new X509Certificate(cert).raw);
  const putAsRoot = async ({ issue }: typeof authority) =>
    (await node.request("POST /v3/kv/put", toPut("k"), await issue({ subject: "CN=root" }))).status;
  expect(await putAsRoot(authority)).toBe(200);
  expect(await putAsRoot(stranger)).toBeGreaterThanOrEqual(400);
});

test("CORS_ORIGINS: only the pages of these origins may write", async () => {
  const node = await createTestBed(simulator).serveGuestBook({
    CORS_ORIGINS: "https://app.example",
  });
  // A plain command, the router and etcd's API each check the origin themselves.
  const writes = [
    ["POST /increment", undefined, 403],
    ["PUT /guests/1", undefined, 403],
    ["POST /v3/kv/put", toPut("k"), 400],
  ] as const;
  for (const [route, body, refusal] of writes) {
    const sendFrom = async (origin: string) =>
      (await node.request(route, body, { headers: { origin } })).status;
    expect(await sendFrom("https://app.example"), route).toBeLessThan(300);
    expect(await sendFrom("http://localhost:3000"), route).toBe(refusal);
  }
});

test("while permissions are off, a foreign page can read nothing, and other clients can", async () => {
  const node = await createTestBed(simulator).serve({ CORS_ORIGINS: "http://app.example" });
  const browser = { "accept-language": "en" };
  const embedded = { "sec-fetch-mode": "no-cors", "sec-fetch-site": "cross-site" };
  const upgrade = { connection: "upgrade", upgrade: "websocket" };
  const refused = [
    { origin: "https://other.example" },
    { origin: "null" },
    { origin: "http://localhost.other.example" },
    { origin: "http://203.0.113.1" },
    { host: "rebound.example", origin: "http://rebound.example" },
    { host: "rebound.example", ...browser },
    { host: "rebound.example", "user-agent": "Mozilla/5.0 AppleWebKit/537.36" },
    { host: "127.0.0.1.rebound.example", "accept-language": "" },
    { ...embedded, referer: "https://other.example/" },
    embedded,
  ];
  const admitted = [
    { origin: "http://localhost:3000" },
    { origin: "http://[::1]:3000" },
    { origin: "http://app.example" },
    { host: "app.example", ...browser },
    { host: "node1:8081", ...browser },
    { host: "192.168.1.2:8081", ...browser },
    { host: "proxy.example", origin: "https://proxy.example" },
    { ...embedded, referer: "http://localhost:3000/" },
    { "sec-fetch-mode": "navigate", "sec-fetch-site": "cross-site" },
    // curl, and Node.js's fetch.
    { host: "node1.cluster.example" },
    { host: "node1.cluster.example", "accept-language": "*", "sec-fetch-mode": "cors" },
  ];
  const read = async (route: string, headers: Readonly<Record<string, string | undefined>>) =>
    (await node.request(route, undefined, { headers })).status;
  for (const route of ["GET /status", "GET /log", "GET /version"]) {
    for (const headers of refused)
      expect(await read(route, headers), JSON.stringify(headers)).toBe(403);
    for (const headers of admitted)
      expect(await read(route, headers), JSON.stringify(headers)).toBe(200);
  }
  expect(await read(`GET ${livePath}`, { ...upgrade, origin: "https://other.example" })).toBe(403);
});

test("RATE_LIMIT, TRUSTED_PROXIES: each client behind a trusted proxy has its own limit, and no other client can name one", async () => {
  async function sendFromTwoClients(TRUSTED_PROXIES: string): Promise<readonly number[]> {
    const bed = createTestBed(simulator);
    const node = await bed.serve({ RATE_LIMIT: "1", TRUSTED_PROXIES });
    bed.setClockSpeed(0);
    const sendFrom = async (client: string) =>
      (await node.request("GET /status", undefined, { headers: { "x-forwarded-for": client } }))
        .status;
    const statuses = [];
    for (const client of ["192.0.2.1", "192.0.2.1", "192.0.2.2"])
      statuses.push(await sendFrom(client));
    return statuses;
  }
  expect(await sendFromTwoClients("127.0.0.1")).toEqual([200, 429, 200]);
  expect(await sendFromTwoClients("")).toEqual([200, 429, 429]);
});

test("PROXY_PROTOCOL_FROM: both ports refuse a proxy's connection without a header", async () => {
  const { chain, start } = createTestBed(simulator);
  const node = await start({ PROXY_PROTOCOL_FROM: "127.0.0.1" });
  await until(() => expect(chain.sent).toContain("register"));
  const countRefusals = () =>
    node.lines.filter((line) => /PROXY/.test(JSON.stringify(line))).length;
  for (const port of [node.config.httpPort, node.config.peerPort]) {
    const before = countRefusals();
    const socket = connectTcp(port, "127.0.0.1").on("error", () => undefined);
    socket.end("GET /status HTTP/1.0\r\n\r\n").resume();
    await new Promise((resolve) => socket.on("close", resolve));
    expect(socket.bytesRead).toBe(0);
    await until(() => expect(countRefusals()).toBeGreaterThan(before));
  }
});

linuxTest("HTTP_HOST, PEER_HOST: the node listens on no other address", async () => {
  const { config } = await createTestBed(simulator).serve();
  for (const port of [config.httpPort, config.peerPort]) {
    const server = createServer().listen(port, "127.0.0.2");
    await expect(once(server, "listening")).resolves.toEqual([]);
    server.close();
  }
});

test("REPORTED_ETCD_VERSION: Status and /version report it", async () => {
  const cases = [
    { value: "", version: "3.7.1", storage: "3.7.0" },
    { value: "3.5.24", version: "3.5.24", storage: "3.5.0" },
  ];
  for (const { value, version, storage } of cases) {
    const node = await createTestBed(simulator).serve({ REPORTED_ETCD_VERSION: value });
    expect((await node.request("GET /version")).body).toEqual({
      etcdserver: version,
      etcdcluster: version,
      storage,
    });
    expect((await node.request("POST /v3/maintenance/status", {})).body).toMatchObject({
      version,
      storageVersion: storage,
      dbSizeQuota: expect.stringMatching(/^[1-9]\d{6,}$/),
      downgradeInfo: {},
    });
  }
});

test("a WebSocket's handshake counts towards the rate limit", async () => {
  const { serve, setClockSpeed } = createTestBed(simulator);
  const node = await serve({ RATE_LIMIT: "1" });
  setClockSpeed(0);
  await node.request("GET /status");
  const headers = { connection: "upgrade", upgrade: "websocket" };
  expect((await node.request(`GET ${livePath}`, undefined, { headers })).status).toBe(429);
});

test("an open connection is closed once its client certificate has expired", async () => {
  const limits = {
    ...httpLimits,
    checkMs: 20,
    headersMs: 600_000,
    requestMs: 600_000,
    keepAliveMs: 600_000,
  };
  const startHttp: Adapters["startHttp"] = (options) =>
    realAdapters.startHttp({ ...options, limits });
  const authority = await createAuthority();
  const { serve, stepClock } = createTestBed(simulator);
  const node = await serve(
    { TLS: "attested", CLIENT_CA: authority.certificate },
    { adapters: { startHttp } },
  );
  const identity = await authority.issue({ subject: "CN=root", endsInMs: 300_000 });
  const address = { host: "127.0.0.1", port: node.config.httpPort };
  const socket = connectTls({ ...address, ...identity, rejectUnauthorized: false });
  onTestFinished(() => void socket.destroy());
  socket.on("error", () => undefined).write("GET /status HTTP/1.1\r\nhost: node\r\n\r\n");
  await once(socket, "data");
  stepClock(400_000);
  await until(() => expect(socket.destroyed).toBe(true));
});
