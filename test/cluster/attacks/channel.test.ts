/** Nodes with their own TLS keys, and a host between clients and the third node. */

import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { connect as connectPlain } from "node:net";
import { text } from "node:stream/consumers";
import { connect } from "node:tls";
import { afterAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { createTlsIdentity } from "../../../node/src/transport/identity.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { get } from "../../../scripts/clusterAccess/request.ts";
import { formatPin } from "../../../scripts/verify/channel.ts";
import { type Document, type Member, run } from "../../scripts/verify/run.ts";
import { increment as incrementAt } from "../../support/clients.ts";
import { useCluster } from "../../support/cluster.ts";
import { program } from "../../support/commandLine.ts";
import { patienceMs } from "../../support/patience.ts";
import { startClientProxy } from "./clientProxy.ts";
import { patience } from "./kit/patience.ts";

const basePort = await findBasePort(3);
const third = { host: "127.0.0.1", port: basePort + 2 };
const allConnections = Number.POSITIVE_INFINITY;
const hostIdentity = await createTlsIdentity(third.host);
const proxy = await startClientProxy(third.port, hostIdentity);
afterAll(() => proxy.stop());
const cluster = useCluster({
  basePort,
  tls: true,
  nodeEnvironment: { CHECKPOINT_MS: "500" },
  adaptNode: (number, command) =>
    number === 3 ? { ...command, env: { ...command.env, ENDPOINT: proxy.url } } : command,
});
beforeEach(() => proxy.behave({ relayed: allConnections, change: (answer) => answer }));

async function verify(): Promise<Document> {
  const { code, output } = await run(
    "--data-dir",
    cluster.layout.dataDir,
    "--root",
    "dev",
    "--json",
  );
  const document = JSON.parse(output) as Document;
  expect(code).toBe(document.verified ? 0 : 1);
  return document;
}
const findProxiedMember = ({ members }: Document): Member =>
  members.find(({ endpoint }) => endpoint === proxy.url) ?? expect.unreachable();

/** The pin that `dstack-cluster verify` gives clients of the third member. */
const fetchPin = async (): Promise<string> =>
  findProxiedMember(await verify()).pin ?? expect.unreachable();

/** Like a client that pins: sends nothing before it has checked the server's key. */
async function increment(pin: string): Promise<string> {
  const port = Number(new URL(proxy.url).port);
  const socket = connect({ port, host: third.host, rejectUnauthorized: false });
  await once(socket, "secureConnect");
  const key = socket.getPeerX509Certificate()?.publicKey ?? expect.unreachable();
  const actualPin = formatPin(hash("sha256", key.export({ type: "spki", format: "der" })));
  if (actualPin !== pin) {
    socket.destroy();
    throw new Error(`${actualPin} is not the pinned key`);
  }
  socket.write("POST /increment HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n");
  return await text(socket);
}

async function counter(url = `https://${third.host}:${third.port}`): Promise<number> {
  const response = await get(`${url}/counter?consistency=linearizable`, patienceMs);
  return (JSON.parse(response.text) as { readonly value: number }).value;
}

test("attestation and TLS key pinning succeed behind a proxy that only forwards bytes", async () => {
  const document = await verify();
  expect(document.verified).toBe(true);
  const pins = new Set(document.members.map(({ pin }) => pin));
  expect([...pins]).toEqual(Array(3).fill(expect.stringMatching(/^sha256\/\/[\w+/]{43}=$/)));
  expect(await increment(await fetchPin())).toMatch(/^HTTP\/1.1 200 .*"value":\d+/s);
});

test("a host that terminates TLS can fool an unpinned client, and verify detects it", async () => {
  const pin = await fetchPin();
  const value = await counter();
  const change = (answer: string) => answer.replace(/"value":\d+/, '"value":666');
  proxy.behave({ relayed: 0, change });
  expect(await counter(proxy.url)).toBe(666);

  const document = await verify();
  expect(document.verified).toBe(false);
  for (const member of document.members) {
    const failures = member.findings.filter(({ result }) => result === "failed");
    if (member.endpoint !== proxy.url) expect(failures).toEqual([]);
    else {
      expect(failures).toMatchObject([{ check: "TLS key", expected: pin }]);
      expect(failures[0]?.actual).toContain(formatPin(hostIdentity.tlsKey));
      expect(member.pin).toBeNull();
    }
  }
  expect(await counter()).toBe(value);
});

test("a host that forwards the first responses and then terminates TLS is detected", async () => {
  const pin = await fetchPin();
  proxy.behave({ relayed: 2, change: (answer) => answer });
  const { findings } = findProxiedMember(await verify());
  const failures = findings.filter(({ result }) => result === "failed");
  expect(failures).toMatchObject([{ check: "TLS key", expected: pin }]);
});

test("a client that pins the TLS key sends nothing to a host that terminates TLS", async () => {
  const pin = await fetchPin();
  const value = await counter();
  proxy.behave({ relayed: 0, change: (answer) => answer });
  const readCount = proxy.read.length;
  await expect(increment(pin)).rejects.toThrow(
    `${formatPin(hostIdentity.tlsKey)} is not the pinned key`,
  );
  expect(proxy.read).toHaveLength(readCount);
  expect(await counter()).toBe(value);
});

test("a recorded request cannot be replayed", async () => {
  expect(await increment(await fetchPin())).toMatch(/^HTTP\/1.1 200 /);
  const recording = proxy.recorded().at(-1) ?? expect.unreachable();
  const value = await counter();
  const refused = async (): Promise<number> => {
    const { text: metrics } = await get(`https://${third.host}:${third.port}/metrics`, patienceMs);
    const [, count] = /^.*connections_dropped_total{reason="handshake"} (\d+)/m.exec(metrics) ?? [];
    return Number(count ?? 0);
  };
  const before = await refused();
  for (let time = 1; time <= 3; time += 1) {
    const socket = connectPlain(third);
    socket.on("error", () => undefined);
    socket.resume();
    socket.write(recording);
    await new Promise((resolve) => socket.once("close", resolve));
  }
  await expect.poll(refused, patience).toBe(before + 3);
  expect(await counter()).toBe(value);
});

test("`connect` bypasses a host that terminates TLS, even after members get new keys", async () => {
  const port = basePort + 900;
  const options = ["--root", "dev", "--data-dir", cluster.layout.dataDir, "--port", `${port}`];
  const tunnel = spawn(process.execPath, [program, "connect", ...options]);
  onTestFinished(() => void tunnel.kill());
  await once(tunnel.stdout, "data");
  proxy.behave({ relayed: 0, change: () => "a lie" });
  // Enough calls to reach each member, including the one behind that host.
  const incrementAll = async () => {
    for (let at = 0; at < 3; at += 1) await incrementAt(`http://${third.host}:${port}`);
  };
  await incrementAll();
  await cluster.kill(0, "SIGKILL");
  await cluster.restart(0);
  await cluster.waitUntilServing(90_000);
  await incrementAll();
  expect(proxy.read.filter((request) => request.startsWith("POST"))).toEqual([]);
});
