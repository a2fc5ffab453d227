/**
 * Clients of the store. Some run transactions on a few keys. Some keep leases alive for a while and then let them
 * expire. One watcher per node watches all keys, and fails over to the next node whenever its node stops responding.
 */
import { setTimeout as delay } from "node:timers/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { firstRevision } from "../../../../node/src/store/keyspace.ts";
import type { Random } from "../../../lib/random.ts";
import { pollUntil } from "../../../lib/wait.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import { type Changes, createChanges, toEvent, type WatchCursor } from "../judge/changes.ts";
import type { Lease } from "../judge/leases.ts";
import type { StoredKey, StoreHistory, StoreOperation } from "../judge/storeHistory.ts";
import { callEtcd, type Method, streamEtcd } from "./etcd.ts";
import { drawTransaction, prefix, toTransactionResult, toTxnRequest } from "./transaction.ts";

export type StoreEvidence = StoreHistory &
  Pick<Changes, "violations"> & {
    readonly leases: readonly Lease[];
    /** Why the watches may have missed something; `null`: they saw everything. */
    readonly watchGap: string | null;
  };

export type StoreClientOptions = {
  readonly nodes: readonly NodeUnderTest[];
  readonly random: Random;
  /** Pause between operations, on average. */
  readonly pauseMs: number;
  readonly nowNs: () => number;
  /** Stops the clients after their current operation. The watches keep running. */
  readonly signal: AbortSignal;
};

export type StoreClients = {
  /** The last revision that all watches have seen. */
  watchedRevision(): number;
  /**
   * Resolves once the clients have stopped, their leases have expired, and the watches have seen all resulting events.
   */
  finish(): Promise<StoreEvidence>;
};

const transactingCount = 3;
const leasingCount = 2;
/** The lease TTL in seconds. It is short, so that leases expire while faults are active. */
const ttl = 3;
const settleMs = 30_000;
const silentMs = 1_500;

const txn: Method<schema.TxnRequest, schema.TxnResponse> = {
  path: "kv/txn",
  request: schema.txnRequest,
  response: schema.txnResponse,
};
const grant = {
  path: "lease/grant",
  request: schema.leaseGrantRequest,
  response: schema.leaseGrantResponse,
};
const keepAlive = {
  path: "lease/keepalive",
  request: schema.leaseKeepAliveRequest,
  response: schema.leaseKeepAliveResponse,
};
const leaseList = {
  path: "lease/leases",
  request: schema.leaseLeasesRequest,
  response: schema.leaseLeasesResponse,
};
const watch = { path: "watch", request: schema.watchRequest, response: schema.watchResponse };

type ClientState = StoreClientOptions & {
  readonly operations: StoreOperation[];
  readonly refused: Set<string>;
  readonly leases: Lease[];
};

export function startStoreClients(options: StoreClientOptions): StoreClients {
  const { nodes, random, nowNs } = options;
  const state: ClientState = { ...options, operations: [], refused: new Set(), leases: [] };
  const changes = createChanges();
  const stopping = new AbortController();
  const cursors = nodes.map(({ name }) => changes.follow(`the watch of ${name}`, firstRevision));
  const watching = cursors.map((cursor, node) =>
    watchWithFailover({ nodes, follower: cursor, node, nowNs, signal: stopping.signal }),
  );
  const clients = [
    ...Array.from({ length: transactingCount }, (_, nth) =>
      transact(state, `t${nth}`, random.fork(nth)),
    ),
    ...Array.from({ length: leasingCount }, (_, nth) =>
      keepLeases(state, nth, random.fork(10 + nth)),
    ),
  ];
  return {
    watchedRevision: () => Math.min(...cursors.map((cursor) => cursor.lastRevision())),
    async finish() {
      await Promise.all(clients);
      let finalCheck: FinalCheck = { haveLeasesExpired: false, watchGap: null };
      await pollUntil(async () => {
        finalCheck = await checkFinalState(nodes, cursors);
        return finalCheck.haveLeasesExpired && finalCheck.watchGap === null;
      }, settleMs);
      stopping.abort();
      await Promise.all(watching);
      const { operations, refused, leases } = state;
      const { observed, violations } = changes;
      return {
        prefix,
        operations,
        refused,
        leases,
        observed,
        violations,
        watchGap: finalCheck.watchGap,
      };
    },
  };
}

type FinalCheck = {
  readonly haveLeasesExpired: boolean;
  /** Why the watches may have missed something; `null`: they saw everything. */
  readonly watchGap: string | null;
};

/** Reads from the first node that responds. */
async function checkFinalState(
  nodes: readonly NodeUnderTest[],
  cursors: readonly WatchCursor[],
): Promise<FinalCheck> {
  const reasons: string[] = [];
  for (const { name, url } of nodes) {
    const reply = await callEtcd(url, leaseList, {});
    if (reply.outcome === "ok") {
      const { leases, header } = reply.response;
      const revision = header?.revision ?? 0;
      const laggingIndex = cursors.findIndex((cursor) => cursor.lastRevision() < revision);
      const laggingRevision = cursors[laggingIndex]?.lastRevision();
      const watchGap =
        laggingRevision === undefined
          ? null
          : `the watch of ${nodes[laggingIndex]?.name} received events up to revision ${laggingRevision} of ${revision}`;
      return { haveLeasesExpired: leases.length === 0, watchGap };
    }
    reasons.push(`${name} did not report its latest revision (${reply.error})`);
  }
  return { haveLeasesExpired: false, watchGap: reasons.join("; ") };
}

async function transact(state: ClientState, name: string, random: Random): Promise<void> {
  const { nodes, nowNs, signal, operations, refused } = state;
  let lastReadKeys: readonly StoredKey[] = [];
  for (let count = 1; !signal.aborted; count += 1) {
    const input = drawTransaction(random, `${name}-${count}`, lastReadKeys);
    const invoked = nowNs();
    const reply = await callEtcd(random.pick(nodes).url, txn, toTxnRequest(input));
    if (reply.outcome === "ok") {
      const output = toTransactionResult(reply.response);
      lastReadKeys = output.held;
      operations.push({ input, output, invoked, returned: nowNs() });
    } else if (reply.outcome === "failed") refused.add(input.id);
    else operations.push({ input, output: null, invoked, returned: Number.POSITIVE_INFINITY });
    await pause(state, random);
  }
}

async function keepLeases(state: ClientState, nth: number, random: Random): Promise<void> {
  const { nodes, nowNs, signal, leases } = state;
  for (let count = 1; !signal.aborted; count += 1) {
    const ID = BigInt(nth * 1_000_000 + count);
    const keys = ["a", "b"].map((name) => toBytes(`chaos/lease/${ID}/${name}`));
    const success = keys.map((key) =>
      create(schema.requestOp, { request_put: create(schema.putRequest, { key, lease: ID }) }),
    );
    const computeExpiryNs = () => nowNs() + ttl * 1e9;
    let keptUntil = computeExpiryNs();
    const granted = await callEtcd(random.pick(nodes).url, grant, { ID, TTL: ttl });
    const attached = await callEtcd(random.pick(nodes).url, txn, { success });
    for (
      let renewalsLeft = random.integer(0, 8);
      renewalsLeft > 0 && !signal.aborted;
      renewalsLeft -= 1
    ) {
      await delay(random.integer(100, 900));
      const renewedUntil = computeExpiryNs();
      const renewed = await callEtcd(random.pick(nodes).url, keepAlive, { ID });
      if (renewed.outcome !== "ok") continue;
      if (renewed.response.TTL === 0) break;
      keptUntil = renewedUntil;
    }
    if (granted.outcome === "ok" && attached.outcome === "ok") {
      leases.push({ name: `lease ${ID}`, keys, keptUntil });
    }
    await pause(state, random);
  }
}

async function pause({ pauseMs, signal }: ClientState, random: Random): Promise<void> {
  await delay(pauseMs * 2 * random.float(), undefined, { signal }).catch(() => undefined);
}

type WatchOptions = Pick<StoreClientOptions, "nodes" | "nowNs" | "signal"> & {
  /** The watch's cursor, not a Raft follower. */
  readonly follower: WatchCursor;
  readonly node: number;
};

/**
 * Watches the keys below `chaos/` and the cluster's internal keys, from the last revision that `cursor` has seen. It
 * starts at `node`, and fails over to the next node when the stream ends. No other keys are written, so the watch must
 * receive every revision.
 */
export async function watchWithFailover({
  nodes,
  follower,
  node,
  nowNs,
  signal,
}: WatchOptions): Promise<void> {
  const wholeStore = { key: toBytes("\0"), range_end: toBytes("dstack-cluster/\xff") };
  for (let nodeIndex = node; !signal.aborted; nodeIndex += 1) {
    const start_revision = follower.lastRevision() + 1;
    const create_request = create(schema.watchCreateRequest, { ...wholeStore, start_revision });
    const url = nodes[nodeIndex % nodes.length]?.url ?? "";
    await streamEtcd(
      { url, silentMs, signal },
      watch,
      { create_request },
      ({ events, canceled }) => {
        follower.addEvents(events.map(toEvent), nowNs());
        return !canceled;
      },
    );
    await delay(20, undefined, { signal }).catch(() => undefined);
  }
}
