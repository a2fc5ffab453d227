/**
 * A client that reads many keys at an old revision, and meanwhile compacts the store past that revision.
 *
 * It writes a fixed set of keys, which nobody deletes. In each round it overwrites some of them, so that the compaction
 * discards their old versions. A read of many ranges in one transaction takes a node many event loop turns.
 */
import { setTimeout as delay } from "node:timers/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { prefixInterval, toBytes } from "../../../../node/src/store/bytes.ts";
import type { Random } from "../../../lib/random.ts";
import { pollUntil } from "../../../lib/wait.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import type { LongRead } from "../judge/longReads.ts";
import { callEtcd, txn } from "./etcd.ts";

export type LongReadClient = {
  /** Reads and compacts, round after round, until `signal` is aborted. It then still tries to finish one round. */
  run(random: Random, signal: AbortSignal): Promise<void>;
  readonly reads: readonly LongRead[];
};

export type LongReadOptions = {
  /** Where the client reads and writes: the nodes, or sidecars. */
  readonly nodes: readonly NodeUnderTest[];
  /** Where it compacts. A compaction through a sidecar changes nothing. */
  readonly members: readonly NodeUnderTest[];
  /**
   * The last revision that all watches have seen. The watches still need the later revisions, so those must not be
   * compacted.
   */
  readonly watchedRevision: () => number;
};

const prefix = "chaos/long/";
/** The maximum number of operations in one transaction. */
const operationsMax = 128;
const blockCount = 16;
const keyCount = blockCount * operationsMax;
/** The minimum number of tries to complete a round. On a slow machine, the writes of the first tries may time out. */
const triesMin = 4;
const retryMs = 20;
const watchedWithinMs = 10_000;

const range = { path: "kv/range", request: schema.rangeRequest, response: schema.rangeResponse };
const compact = {
  path: "kv/compaction",
  request: schema.compactionRequest,
  response: schema.compactionResponse,
};

type ClientState = LongReadOptions & {
  readonly reads: LongRead[];
  readonly random: Random;
};

export function createLongReadClient(options: LongReadOptions): LongReadClient {
  const reads: LongRead[] = [];
  const unwritten = new Set(Array.from({ length: blockCount }, (_, block) => block));
  return {
    reads,
    async run(random, signal) {
      const state = { ...options, reads, random };
      const readsBefore = reads.length;
      const needsRound = (tries: number) => reads.length === readsBefore && tries < triesMin;
      for (let tries = 0; !signal.aborted || needsRound(tries); tries += 1) {
        const writes = [...unwritten].map(async (block) => {
          if ((await putBlock(state, block)) !== null) unwritten.delete(block);
        });
        await Promise.all(writes);
        if (unwritten.size === 0) await runRound(state);
      }
    },
  };
}

async function runRound(state: ClientState): Promise<void> {
  const { nodes, members, random, watchedRevision } = state;
  const block = random.integer(0, blockCount - 1);
  const oldRevision = await putBlock(state, block);
  const overwriteRevision = await putBlock(state, block);
  if (oldRevision === null || overwriteRevision === null) return;
  // The changes at the compaction revision itself are kept for watches, so compact one revision further.
  const revision = overwriteRevision + 1;
  if (!(await pollUntil(() => watchedRevision() >= revision, watchedWithinMs))) return;

  let isCompacted = false;
  const readers = nodes.flatMap((node) =>
    [countKeys, listKeys].map(async (read) => {
      while (!isCompacted) {
        const result = await read(node, oldRevision);
        state.reads.push({ node: node.name, revision: oldRevision, keyCount, ...result });
        if ("error" in result) return;
      }
    }),
  );
  await delay(random.integer(0, 50));
  await callEtcd(random.pick(members), compact, { revision });
  isCompacted = true;
  await Promise.all(readers);
}

/** @returns the revision of the write; null if it was not acknowledged */
async function putBlock({ nodes, random }: ClientState, block: number): Promise<number | null> {
  const success = Array.from({ length: operationsMax }, (_, position) => {
    const key = toBytes(`${prefix}${block}/${position}`);
    return create(schema.requestOp, { request_put: create(schema.putRequest, { key }) });
  });
  const reply = await callEtcd(random.pick(nodes), txn, { success });
  if (reply.outcome === "ok") return reply.response.header?.revision ?? null;
  await delay(retryMs);
  return null;
}

type CountResult = { readonly counts: readonly number[] } | { readonly error: string };

function allKeysAt(revision: number): Partial<schema.RangeRequest> {
  const { from, to } = prefixInterval(toBytes(prefix));
  return { key: from, range_end: to ?? toBytes("\0"), revision };
}

async function countKeys(node: NodeUnderTest, revision: number): Promise<CountResult> {
  const request_range = create(schema.rangeRequest, { ...allKeysAt(revision), count_only: true });
  const success = Array.from({ length: operationsMax }, () =>
    create(schema.requestOp, { request_range }),
  );
  const reply = await callEtcd(node, txn, { success });
  if (reply.outcome !== "ok") return { error: reply.error };
  return { counts: reply.response.responses.map((each) => each.response_range?.count ?? 0) };
}

async function listKeys(node: NodeUnderTest, revision: number): Promise<CountResult> {
  const reply = await callEtcd(node, range, allKeysAt(revision));
  if (reply.outcome !== "ok") return { error: reply.error };
  const { count, kvs } = reply.response;
  return { counts: [count, kvs.filter(({ mod_revision }) => mod_revision <= revision).length] };
}
