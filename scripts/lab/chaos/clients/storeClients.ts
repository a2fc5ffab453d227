/**
 * Clients of the store. Some run transactions on a few keys. Some keep leases alive for a while and then let them
 * expire.
 */
import { setTimeout as delay } from "node:timers/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import type { Random } from "../../../lib/random.ts";
import { pollUntil } from "../../../lib/wait.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import type { Lease } from "../judge/leases.ts";
import type { StoredKey, StoreHistory, StoreOperation } from "../judge/storeHistory.ts";
import { callEtcd, grant, keepAlive, txn } from "./etcd.ts";
import { drawTransaction, prefix, toTransactionResult, toTxnRequest } from "./transaction.ts";
import type { Watched, Watches } from "./watches.ts";

export type StoreEvidence = StoreHistory &
  Watched & {
    readonly leases: readonly Lease[];
    /** Why the watches may have missed something; `null`: they saw everything. */
    readonly watchGap: string | null;
  };

export type StoreClientOptions = {
  /** Where the clients connect: the nodes, or sidecars. */
  readonly nodes: readonly NodeUnderTest[];
  readonly random: Random;
  /** Pause between operations, on average. */
  readonly pauseMs: number;
  readonly nowNs: () => number;
  /** Stops the clients after their current operation. The watches keep running. */
  readonly signal: AbortSignal;
};

export type StoreClients = {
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

const leaseList = {
  path: "lease/leases",
  request: schema.leaseLeasesRequest,
  response: schema.leaseLeasesResponse,
};

type ClientState = StoreClientOptions & {
  readonly operations: StoreOperation[];
  readonly refused: Set<string>;
  readonly leases: Lease[];
};

export function startStoreClients(options: StoreClientOptions, watches: Watches): StoreClients {
  const { nodes, random } = options;
  const state: ClientState = { ...options, operations: [], refused: new Set(), leases: [] };
  const clients = [
    ...Array.from({ length: transactingCount }, (_, nth) =>
      transact(state, `t${nth}`, random.fork(nth)),
    ),
    ...Array.from({ length: leasingCount }, (_, nth) =>
      keepLeases(state, nth, random.fork(10 + nth)),
    ),
  ];
  return {
    async finish() {
      await Promise.all(clients);
      await pollUntil(() => haveLeasesExpired(nodes), settleMs);
      await pollUntil(async () => (await watches.findGap()) === null, settleMs);
      const watchGap = await watches.findGap();
      const { operations, refused, leases } = state;
      return { prefix, operations, refused, leases, ...(await watches.stop()), watchGap };
    },
  };
}

/** Reads from the first node that responds. */
async function haveLeasesExpired(nodes: readonly NodeUnderTest[]): Promise<boolean> {
  for (const node of nodes) {
    const reply = await callEtcd(node, leaseList, {});
    if (reply.outcome === "ok") return reply.response.leases.length === 0;
  }
  return false;
}

async function transact(state: ClientState, name: string, random: Random): Promise<void> {
  const { nodes, nowNs, signal, operations, refused } = state;
  let lastReadKeys: readonly StoredKey[] = [];
  for (let count = 1; !signal.aborted; count += 1) {
    const input = drawTransaction(random, `${name}-${count}`, lastReadKeys);
    const invoked = nowNs();
    const reply = await callEtcd(random.pick(nodes), txn, toTxnRequest(input));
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
    const granted = await callEtcd(random.pick(nodes), grant, { ID, TTL: ttl });
    const attached = await callEtcd(random.pick(nodes), txn, { success });
    for (
      let renewalsLeft = random.integer(0, 8);
      renewalsLeft > 0 && !signal.aborted;
      renewalsLeft -= 1
    ) {
      await delay(random.integer(100, 900));
      const renewedUntil = computeExpiryNs();
      const renewed = await callEtcd(random.pick(nodes), keepAlive, { ID });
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
