/**
 * One real node, and malicious clients: too many, too slow, half-closed, or never reading.
 *
 * The node always answers `/status`, its memory stays bounded, and it releases its file descriptors once they are
 * gone.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { httpLimits } from "../../../node/src/http/server.ts";
import { createBootIdentity, tlsOptions } from "../../../node/src/transport/identity.ts";
import { findBasePort, getNodePorts } from "../../../scripts/clusterAccess/ports.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import { startCluster } from "../../../scripts/local/launch.ts";
import { type Counter, getJson, increment, startLoad } from "../../support/clients.ts";
import { type Behaviour, holdConnections, readOpenFilesLimit } from "./clients.ts";
import { type WatchedNode, watchNode } from "./node.ts";

const mebibyte = 1_048_576;

let cluster: Cluster;
let dataDir: string;
let url: string;
let node: WatchedNode;
let ports: { readonly http: number; readonly peer: number };

beforeAll(async () => {
  dataDir = await mkdtemp(join(tmpdir(), "dstack-cluster-"));
  const basePort = await findBasePort(1);
  cluster = await startCluster({ dataDir, nodeCount: 1, basePort });
  const only = cluster.nodes[0] ?? expect.fail();
  url = only.url;
  ports = getNodePorts(basePort, 1);
  node = watchNode(url, only.pid() ?? expect.fail());
});
afterAll(async () => {
  node?.end();
  await cluster?.stop();
  await rm(dataDir, { recursive: true, force: true });
});

const memory = () => node.metric("process_resident_memory_bytes");
const dropped = (reason: string) =>
  node.metric("http_connections_dropped_total", `reason="${reason}"`);

const soon = { timeout: 60_000, interval: 100 };
const later = { timeout: 60_000, interval: 250 };

/** Runs `act` while polling `/status`. The node must answer, and its memory may grow by `bytesMax` at most. */
async function whileServing(
  what: string,
  bytesMax: number,
  act: () => Promise<void>,
): Promise<void> {
  const before = { files: node.files(), bytes: await memory() };
  const probe = node.probe();
  await act();
  const seen = await probe.stop();
  const { files } = before;
  if (files !== null) await expect.poll(() => node.files(), soon).toBeLessThanOrEqual(files + 5);
  process.stdout.write(
    `${what}: /status answered ${seen.answers} times, in ${seen.tookMsMax.toFixed(0)} ms at most; ` +
      `memory ${inMebibytes(before.bytes)} before, ${inMebibytes(seen.bytesMax)} at most, ` +
      `${inMebibytes(await memory())} after\n`,
  );
  expect(seen.answers).toBeGreaterThan(0);
  expect(seen.bytesMax).toBeLessThan(before.bytes + bytesMax);
}

const inMebibytes = (bytes: number): string => `${(bytes / mebibyte).toFixed(0)} MiB`;

/** The cheapest request, after which the node counts the connection as a client's. */
const cheapRequest = "OPTIONS / HTTP/1.1\r\nhost: node\r\n\r\n";

/** Memory of one idle connection, without the kernel's part. Measured: 12 KiB. */
const idleBytesMax = 32 * 1_024;

/** Includes the connections that are accepted beyond the 10,000. */
const heldMax = httpLimits.connectionsMax;
/**
 * Responses that nobody reads, each held as text and as bytes to be sent; the same again for memory that the garbage
 * collector has not freed yet; and the share of about 3,000 connections.
 */
const hostileBytesMax = 4 * httpLimits.unsentBytesMax + 3_000 * idleBytesMax;

test("the node holds 10,000 idle connections, and evicts some above its limit", async () => {
  const room = readOpenFilesLimit() - 1_000;
  const wanted = Math.min(10_000, room);
  if (wanted < 10_000)
    process.stdout.write(`only ${wanted} idle connections: the limit of open files\n`);
  await whileServing(`${wanted} idle connections`, heldMax * idleBytesMax, async () => {
    const idle = [await holdConnections(ports.http, wanted, { says: cheapRequest })];
    const open = () => idle.reduce((total, clients) => total + clients.open(), 0);
    // On a slow machine, the first connections are closed as idle before the last are open.
    while (open() < wanted) {
      idle.push(await holdConnections(ports.http, wanted - open(), { says: cheapRequest }));
    }
    expect((await increment(url)).value).toBeGreaterThan(0);

    const over = httpLimits.connectionsMax - wanted + 200;
    if (wanted + over <= room) {
      const others = await holdConnections(ports.http, over, { says: cheapRequest });
      await expect.poll(() => dropped("idle"), soon).toBeGreaterThan(0);
      // Idle connections are closed before anybody is refused.
      await expect.poll(open, soon).toBeLessThan(wanted);
      expect((await increment(url)).value).toBeGreaterThan(0);
      others.end();
    }
    for (const clients of idle) clients.end();
  });
}, 180_000);

test("clients that connect and disconnect leak no file descriptors or memory", async () => {
  const wave = async () => {
    const clients = await holdConnections(ports.http, 1_500, { says: cheapRequest });
    clients.end();
    await expect.poll(() => node.files(), soon).toBeLessThan(200);
    return await memory();
  };
  const first = await wave();
  await wave();
  expect(await wave()).toBeLessThan(first + 32 * mebibyte);
}, 180_000);

const records = 1_000;
const head = "GET /status HTTP/1.1\r\nhost: node\r\n";
const post = "POST /increment HTTP/1.1\r\nhost: node\r\ncontent-type: application/json\r\n";
const log = `GET /log?from=1&limit=${records} HTTP/1.1\r\nhost: node\r\n\r\n`;
const handshake = Uint8Array.from([22, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3]);

/** This side can see that it was disconnected only if it reads. */
const slow: readonly Behaviour[] = [
  {},
  { dribbles: `${head}x: ${"y".repeat(1_000)}` },
  { says: head.slice(0, 20), halfCloses: true },
  { halfCloses: true },
  { says: head, reads: false },
  { says: `${post}content-length: 1000\r\n\r\n{"by":`, dribbles: " ", reads: false },
  { says: `${post}transfer-encoding: chunked\r\n\r\n5\r\n{`, reads: false },
];
const nonReading: readonly (readonly [count: number, Behaviour])[] = [
  [50, { says: log.repeat(500), reads: false }],
  [50, { says: log.repeat(httpLimits.pipelinedMax), reads: false }],
  [200, { says: log, reads: false }],
];
const unknownPeers: readonly Behaviour[] = [
  {},
  { dribbles: handshake },
  { halfCloses: true },
  { says: "GET / HTTP/1.1\r\n\r\n", reads: false },
];

test("the node survives slow, half-open and non-reading clients at the same time", async () => {
  await growLog(records);
  await whileServing("hostile clients", hostileBytesMax, async () => {
    const { value } = await getJson<Counter>(`${url}/counter`);
    const rejectedBefore = await node.metric("peer_rejected_total");
    const atHttp = await Promise.all(slow.map((each) => holdConnections(ports.http, 300, each)));
    const heldNonReading = await Promise.all(
      nonReading.map(([count, each]) => holdConnections(ports.http, count, each)),
    );
    const atPeers = await Promise.all(
      unknownPeers.map((each) => holdConnections(ports.peer, 200, each)),
    );
    const identity = await createBootIdentity();
    const silentSockets = Array.from({ length: 50 }, () =>
      connectTls({ ...tlsOptions(identity), port: ports.peer, host: "127.0.0.1" }).on(
        "error",
        () => {},
      ),
    );

    // All except those that disconnected by themselves.
    await expect
      .poll(() => node.metric("peer_rejected_total"), later)
      .toBeGreaterThanOrEqual(rejectedBefore + 600);
    await expect.poll(() => dropped("ahead"), later).toBeGreaterThanOrEqual(50);
    const reading = [...atHttp.slice(0, 4), ...atPeers.slice(0, 3)];
    for (const clients of reading) await expect.poll(() => clients.open(), later).toBe(0);
    expect(atHttp[1]?.heard()).toMatch(/^HTTP\/1.1 408 /);

    for (const clients of [...atHttp, ...heldNonReading, ...atPeers]) clients.end();
    for (const socket of silentSockets) socket.destroy();
    expect((await getJson<Counter>(`${url}/counter`)).value).toBe(value);
    expect((await increment(url)).value).toBe(value + 1);
  });
}, 180_000);

/** Adds entries, so that reading the log takes some effort. */
async function growLog(entries: number): Promise<void> {
  const load = startLoad([url], 50);
  await expect.poll(() => load.acknowledged(), later).toBeGreaterThanOrEqual(entries);
  await load.stop();
}
