/**
 * Clients of the store. Some run transactions on few keys. Some hold leases for a while and let them end. One at each
 * node watches all keys, and moves on whenever its node falls silent.
 */
import { setTimeout as delay } from "node:timers/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { bytesOf } from "../../../../node/src/store/bytes.ts";
import { firstRevision } from "../../../../node/src/store/keyspace.ts";
import type { Random } from "../../../lib/random.ts";
import { becomes } from "../../../lib/wait.ts";
import type { SubjectNode } from "../../subject.ts";
import { type Changes, createChanges, eventOf, type Follower } from "../judge/changes.ts";
import type { Lease } from "../judge/leases.ts";
import type { Held, StoreHistory, StoreOperation } from "../judge/storeHistory.ts";
import { ask, listen, type Method } from "./etcd.ts";
import { answerOf, drawTransaction, prefix, requestOf } from "./transaction.ts";

export type StoreEvidence = StoreHistory &
  Pick<Changes, "wrong"> & {
    readonly leases: readonly Lease[];
    /** Why the watches may have missed something; `null`: they saw everything. */
    readonly untold: string | null;
  };

export type StoreClientOptions = {
  readonly nodes: readonly SubjectNode[];
  readonly random: Random;
  /** Pause between operations, on average. */
  readonly pauseMs: number;
  readonly nowNs: () => number;
  /** Ends the clients after their current operation; the watches go on. */
  readonly signal: AbortSignal;
};

export type StoreClients = {
  /** The last revision that all watches have seen. */
  watchedRevision(): number;
  /** Resolves once clients and leases have ended, and the watches have seen all of that. */
  settled(): Promise<StoreEvidence>;
};

const transactingCount = 3;
const leasingCount = 2;
/** Seconds. Short, so that leases end while faults go on. */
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

type Running = StoreClientOptions & {
  readonly operations: StoreOperation[];
  readonly refused: Set<string>;
  readonly leases: Lease[];
};

export function startStoreClients(options: StoreClientOptions): StoreClients {
  const { nodes, random, nowNs } = options;
  const running: Running = { ...options, operations: [], refused: new Set(), leases: [] };
  const changes = createChanges();
  const over = new AbortController();
  const followers = nodes.map(({ name }) => changes.follow(`the watch of ${name}`, firstRevision));
  const watching = followers.map((follower, node) =>
    follow({ nodes, follower, node, nowNs, signal: over.signal }),
  );
  const clients = [
    ...Array.from({ length: transactingCount }, (_, nth) =>
      transact(running, `t${nth}`, random.fork(nth)),
    ),
    ...Array.from({ length: leasingCount }, (_, nth) =>
      keepLeases(running, nth, random.fork(10 + nth)),
    ),
  ];
  return {
    watchedRevision: () => Math.min(...followers.map((follower) => follower.seen())),
    async settled() {
      await Promise.all(clients);
      let rest: Rest = { areLeasesOver: false, untold: null };
      await becomes(async () => {
        rest = await lookAtRest(nodes, followers);
        return rest.areLeasesOver && rest.untold === null;
      }, settleMs);
      over.abort();
      await Promise.all(watching);
      const { operations, refused, leases } = running;
      const { observed, wrong } = changes;
      return { prefix, operations, refused, leases, observed, wrong, untold: rest.untold };
    },
  };
}

type Rest = {
  readonly areLeasesOver: boolean;
  /** Why the watches may have missed something; `null`: they saw everything. */
  readonly untold: string | null;
};

/** Reads from the first node that answers. */
async function lookAtRest(
  nodes: readonly SubjectNode[],
  followers: readonly Follower[],
): Promise<Rest> {
  const reasons: string[] = [];
  for (const { name, url } of nodes) {
    const reply = await ask(url, leaseList, {});
    if (reply.outcome === "ok") {
      const { leases, header } = reply.answer;
      const revision = header?.revision ?? 0;
      const behind = followers.findIndex((follower) => follower.seen() < revision);
      const seen = followers[behind]?.seen();
      const untold =
        seen === undefined
          ? null
          : `the watch of ${nodes[behind]?.name} was told up to revision ${seen} of ${revision}`;
      return { areLeasesOver: leases.length === 0, untold };
    }
    reasons.push(`${name} could not be asked for the newest revision (${reply.error})`);
  }
  return { areLeasesOver: false, untold: reasons.join("; ") };
}

async function transact(running: Running, name: string, random: Random): Promise<void> {
  const { nodes, nowNs, signal, operations, refused } = running;
  let seen: readonly Held[] = [];
  for (let count = 1; !signal.aborted; count += 1) {
    const input = drawTransaction(random, `${name}-${count}`, seen);
    const invoked = nowNs();
    const reply = await ask(random.pick(nodes).url, txn, requestOf(input));
    if (reply.outcome === "ok") {
      const output = answerOf(reply.answer);
      seen = output.held;
      operations.push({ input, output, invoked, returned: nowNs() });
    } else if (reply.outcome === "failed") refused.add(input.id);
    else operations.push({ input, output: null, invoked, returned: Number.POSITIVE_INFINITY });
    await pause(running, random);
  }
}

async function keepLeases(running: Running, nth: number, random: Random): Promise<void> {
  const { nodes, nowNs, signal, leases } = running;
  for (let count = 1; !signal.aborted; count += 1) {
    const ID = BigInt(nth * 1_000_000 + count);
    const keys = ["a", "b"].map((name) => bytesOf(`chaos/lease/${ID}/${name}`));
    const success = keys.map((key) =>
      create(schema.requestOp, { request_put: create(schema.putRequest, { key, lease: ID }) }),
    );
    const fromNow = () => nowNs() + ttl * 1e9;
    let keptUntil = fromNow();
    const granted = await ask(random.pick(nodes).url, grant, { ID, TTL: ttl });
    const attached = await ask(random.pick(nodes).url, txn, { success });
    for (let left = random.integer(0, 8); left > 0 && !signal.aborted; left -= 1) {
      await delay(random.integer(100, 900));
      const until = fromNow();
      const renewed = await ask(random.pick(nodes).url, keepAlive, { ID });
      if (renewed.outcome !== "ok") continue;
      if (renewed.answer.TTL === 0) break;
      keptUntil = until;
    }
    if (granted.outcome === "ok" && attached.outcome === "ok") {
      leases.push({ name: `lease ${ID}`, keys, keptUntil });
    }
    await pause(running, random);
  }
}

async function pause({ pauseMs, signal }: Running, random: Random): Promise<void> {
  await delay(pauseMs * 2 * random.float(), undefined, { signal }).catch(() => undefined);
}

type Following = Pick<StoreClientOptions, "nodes" | "nowNs" | "signal"> & {
  readonly follower: Follower;
  readonly node: number;
};

/**
 * Watches the keys below `chaos/` and the cluster's own, from the follower's revision on, at `node` first. Nothing else
 * is written, so every revision has to come.
 */
export async function follow({ nodes, follower, node, nowNs, signal }: Following): Promise<void> {
  const wholeStore = { key: bytesOf("\0"), range_end: bytesOf("dstack-cluster/\xff") };
  for (let at = node; !signal.aborted; at += 1) {
    const start_revision = follower.seen() + 1;
    const create_request = create(schema.watchCreateRequest, { ...wholeStore, start_revision });
    const url = nodes[at % nodes.length]?.url ?? "";
    await listen({ url, silentMs, signal }, watch, { create_request }, ({ events, canceled }) => {
      follower.take(events.map(eventOf), nowNs());
      return !canceled;
    });
    await delay(20, undefined, { signal }).catch(() => undefined);
  }
}
