/** The same random calls to this cluster and to etcd must get the same responses. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { findEtcd, startEtcd } from "../../../scripts/lab/bench/etcd.ts";
import type { BenchSystem } from "../../../scripts/lab/bench/subject.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import { startCluster } from "../../../scripts/local/launch.ts";
import { main as store } from "../../../scripts/store/main.ts";
import { leaderSeenBy } from "../../support/clients.ts";
import { seed } from "../../support/seed.ts";
import { anyCall, type Call } from "./calls.ts";

const callCount = 600;
let dataDir: string;
let cluster: Cluster;
let etcd: BenchSystem | null = null;

/** In Debian the package is `etcd-server`. */
function etcdProgram(): string | null {
  const { PATH: path } = process.env;
  try {
    return findEtcd(path);
  } catch {
    return null;
  }
}

beforeAll(async () => {
  const program = etcdProgram();
  if (program === null) return;
  dataDir = await mkdtemp(join(tmpdir(), "dstack-etcd-"));
  const basePort = await findBasePort(3);
  cluster = await startCluster({ dataDir: join(dataDir, "ours"), nodeCount: 3, basePort });
  etcd = await startEtcd(program, join(dataDir, "etcd"), { withProxy: false });
});

afterAll(async () => {
  await etcd?.stop();
  await cluster?.stop();
  if (dataDir !== undefined) await rm(dataDir, { recursive: true, force: true });
});

/** Fields that differ between clusters. */
const identities = new Set(["cluster_id", "member_id", "raft_term"]);
const normalize = (text: string): unknown =>
  JSON.parse(text, (key, value: unknown) => {
    if (identities.has(key)) return undefined;
    if (key === "") return withoutRepeatedError(value as Record<string, unknown>);
    // etcd sorts leases by the time of their end.
    return key === "leases" ? (value as { ID: string }[]).map(({ ID }) => ID).sort() : value;
  });

/** This cluster and etcd 3.4 repeat an error's `message` as `error`. Debian's build of etcd 3.5 does not. */
function withoutRepeatedError(body: Readonly<Record<string, unknown>>): unknown {
  const { error, ...rest } = body;
  const { message } = rest;
  return error === message ? rest : body;
}

async function post(url: string, [path, body]: Call) {
  const response = await fetch(`${url}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  // etcd 3.4 responds to a failed precondition with 412, and later versions with 400.
  const status = response.status === 412 ? 400 : response.status;
  return { status, answer: normalize(await response.text()) };
}

test.skipIf(etcdProgram() === null)("every response equals etcd's", async () => {
  const leader = await leaderSeenBy(cluster.nodes[0]?.url ?? "");
  const theirs = new URL(etcd?.write(await etcd.leader()).url ?? "").origin;
  // Comes last, because such a lease ends after two seconds: earlier, each cluster would end it between other calls.
  const shortLease: Call = ["lease/grant", { ID: "77", TTL: "-1" }];
  const calls = [...(await fc.sample(anyCall, { numRuns: callCount, seed })), shortLease];
  for (const [at, call] of calls.entries()) {
    const [our, their] = [await post(leader, call), await post(theirs, call)];
    expect(our, `seed ${seed}, call ${at}: ${JSON.stringify(call)}`).toEqual(their);
  }
});

test.skipIf(etcdProgram() === null)("keys move from an etcd into this cluster", async () => {
  const theirs = new URL(etcd?.write(await etcd.leader()).url ?? "").origin;
  const ours = cluster.nodes[1]?.url ?? "";
  const file = join(dataDir, "keys.jsonl");
  const key = Buffer.from("moved/\xff").toString("base64");
  await post(theirs, ["kv/put", { key, value: key }]);
  const sourceArgs = (url: string) => ["--url", url, "--prefix", "moved/"];
  expect(await store(["save", file, ...sourceArgs(theirs)])).toMatchObject({
    document: { keys: 1 },
  });
  expect(await store(["restore", file, "--url", ours])).toMatchObject({ document: { put: 1 } });
  const [their, our] = [
    await post(theirs, ["kv/range", { key }]),
    await post(ours, ["kv/range", { key }]),
  ];
  expect(getValue(our)).toBe(key);
  expect(getValue(their)).toBe(key);
});

function getValue({ answer }: { readonly answer: unknown }): string | undefined {
  return (answer as { kvs?: readonly { value: string }[] }).kvs?.[0]?.value;
}
