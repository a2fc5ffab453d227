/** `logs` against members in the production shape, whose service puts its private rows into every error. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createTlsIdentity } from "../../node/src/transport/identity.ts";
import { get, post } from "../../scripts/clusterAccess/request.ts";
import { useCluster } from "../support/cluster.ts";
import { program, tryCli } from "../support/commandLine.ts";
import { patienceMs } from "../support/patience.ts";

const mark = "Zq7-private-mark";
const patience = { timeout: patienceMs };
const cluster = useCluster({
  production: true,
  nodeEnvironment: { SERVICES: resolve("test/cluster/programs/safe.ts"), LOG_LEVEL: "debug" },
});
const url = () => cluster.nodes[0]?.url ?? "";
const toArgs = (...more: string[]) => [
  "logs",
  ...more,
  "--data-dir",
  cluster.layout.dataDir,
  "--root",
  "dev",
];
const logs = (...more: string[]) => tryCli(toArgs(...more));

test("root reads the services' failures, but no private row, password or token", async () => {
  const plant = () => post(`${url()}/safe/items`, { id: mark, content: mark }, patienceMs);
  await expect.poll(plant, patience).toMatchObject({ status: 200 });
  await post(`${url()}/safe/failure`, {}, patienceMs);
  await get(`${url()}/safe/failure`, patienceMs);
  const password = cluster.rootPassword;
  const login = await post(`${url()}/v3/auth/authenticate`, { name: "root", password }, patienceMs);
  const read = (node: { url: string }) =>
    post(`${node.url}/@cluster/logs`, { password }, patienceMs);
  const text = (await Promise.all(cluster.nodes.map(read))).map((each) => each.text).join();
  expect(text).toContain("a service failed");
  for (const secret of [mark, password, JSON.parse(login.text).token])
    expect(text).not.toContain(secret);
});

test("--tail and --json work for a member's URL and for a local node's name", async () => {
  for (const member of [url(), "node1"]) {
    const { stdout } = await logs(member, "--tail", "2", "--json");
    const line = { node: "node1", msg: expect.any(String) };
    expect(JSON.parse(stdout)).toMatchObject({ lines: [line, line] });
  }
  expect(await logs("node9")).toMatchObject({ code: 2 });
});

test("the route refuses a wrong password, and a body without one", async () => {
  const read = (body: object) => post(`${url()}/@cluster/logs`, body, patienceMs);
  expect([(await read({ password: "" })).status, (await read({})).status]).toEqual([401, 400]);
});

test.each([
  ["a proxy that terminates TLS", 200, "an intermediary terminates TLS"],
  ["a server without the route", 404, "cannot be verified: status 404"],
])("%s gets no password", async (_name, status, message) => {
  const { text } = await get(`${url()}/@cluster/logs/attestation`, patienceMs);
  const { certificate: cert, privateKey } = await createTlsIdentity("localhost");
  const key = privateKey.export({ type: "pkcs8", format: "pem" });
  const methods = new Set<unknown>();
  const server = createServer({ cert, key }, ({ method }, response) => {
    methods.add(method);
    response.writeHead(status).end(text);
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const other = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const args = toArgs(other, "--contract", cluster.deployment.contract, "--rpc", cluster.rpcUrl);
  expect((await tryCli(args, { ETCDCTL_PASSWORD: "unsent" })).stderr).toContain(message);
  expect([...methods]).toEqual(["GET"]);
});

test("--follow continues with the next process of a member that has no quorum", async () => {
  const child = spawn(process.execPath, [program, ...toArgs(url(), "--follow", "--raw")]);
  onTestFinished(() => void child.kill());
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (piece) => {
      output += piece;
    });
  const countPids = () => new Set(output.match(/"pid":\d+/g)).size;
  await expect.poll(countPids, patience).toBe(1);
  for (const position of [0, 1, 2]) await cluster.kill(position, "SIGKILL");
  await cluster.restart(0);
  await expect.poll(() => countPids() === 2 || output.slice(-500), patience).toBe(true);
});
