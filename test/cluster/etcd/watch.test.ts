import { expect, test } from "vitest";
import { create } from "../../../node/src/stateMachine/etcd/message.ts";
import {
  compare,
  putRequest,
  requestOp,
  txnRequest,
  txnResponse,
} from "../../../node/src/stateMachine/etcd/schema.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { firstRevision } from "../../../node/src/store/keyspace.ts";
import { callEtcd } from "../../../scripts/lab/chaos/clients/etcd.ts";
import { watchWithFailover } from "../../../scripts/lab/chaos/clients/watches.ts";
import { createChanges } from "../../../scripts/lab/chaos/judge/changes.ts";
import { encodeValue } from "../../../scripts/lab/chaos/largeValues.ts";
import { pollUntil } from "../../../scripts/lib/wait.ts";
import { leaderPosition, useCluster } from "../../support/cluster.ts";

const patience = { timeout: 60_000, interval: 50 };
/** The maximum in one transaction, including the key that counts the batches. */
const changesAtOnce = 128;
const changeCount = 100_000;
const batchCount = Math.ceil(changeCount / changesAtOnce);

const cluster = useCluster();

const txn = { path: "kv/txn", request: txnRequest, response: txnResponse };
const counted = toBytes("batch");

/** Writes batch `nth` once, at any member that accepts it. The guard fails if the batch was already written. */
async function write(nth: number): Promise<void> {
  const keys = Array.from({ length: changesAtOnce - 1 }, (_, at) => toBytes(`chaos/${at}`));
  // Every second batch has values that are kept in files.
  const value = toBytes(encodeValue(String(nth)));
  const success = [counted, ...keys].map((key) =>
    create(requestOp, { request_put: create(putRequest, { key, value }) }),
  );
  const guard = create(compare, { target: "VERSION", key: counted, version: nth - 1 });
  let at = nth;
  const isWritten = await pollUntil(async () => {
    at += 1;
    const url = cluster.nodes[at % cluster.nodes.length]?.url ?? "";
    const { outcome } = await callEtcd({ url }, txn, { compare: [guard], success });
    return outcome === "ok";
  }, patience.timeout);
  expect(isWritten, `batch ${nth}`).toBe(true);
}

async function killAndRestart(position: number): Promise<void> {
  await cluster.kill(position, "SIGKILL");
  await cluster.restart(position);
}

test("100,000 changes reach each watch once and in order, despite leader and member failures", async () => {
  const { nodes } = cluster;
  const changes = createChanges();
  const over = new AbortController();
  const followers = nodes.map(({ name }) => changes.follow(`the watch of ${name}`, firstRevision));
  const watching = followers.map((follower, node) =>
    watchWithFailover({
      nodes,
      follower,
      node,
      nowNs: () => performance.now(),
      signal: over.signal,
    }),
  );
  const leaders: number[] = [];
  const loseLeader = async () => {
    const leader = await leaderPosition(cluster);
    leaders.push(leader);
    await killAndRestart(leader);
  };
  /** The others notice only its silence. When it continues, another one leads. */
  const pauseLeader = async () => {
    const leader = await leaderPosition(cluster);
    leaders.push(leader);
    await cluster.kill(leader, "SIGSTOP");
    setTimeout(() => void cluster.kill(leader, "SIGCONT"), 3_000);
  };
  const loseFollower = async () =>
    killAndRestart(((await leaderPosition(cluster)) + 1) % nodes.length);
  const events = [loseLeader, loseFollower, pauseLeader, loseLeader];
  const every = Math.floor(batchCount / (events.length + 1));
  for (let nth = 1; nth <= batchCount; nth += 1) {
    await write(nth);
    if (nth % every !== 0) continue;
    await events[nth / every - 1]?.();
  }
  const last = firstRevision + batchCount;
  await expect
    .poll(() => followers.map((follower) => follower.lastRevision()), patience)
    .toEqual(nodes.map(() => last));
  over.abort();
  await Promise.all(watching);

  expect(leaders).toHaveLength(3);
  expect(changes.violations).toEqual([]);
  const received = [...changes.observed.values()].flatMap((each) => each.changes);
  expect(received.map(({ value }) => Number(value))).toEqual(
    Array.from(
      { length: batchCount * changesAtOnce },
      (_, at) => 1 + Math.floor(at / changesAtOnce),
    ),
  );
});
