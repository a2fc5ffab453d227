/**
 * Clients of the Lock and Election services. Like etcd's own clients, they keep a lease alive while they wait, and ask
 * again with the same lease if a call is lost.
 */
import { setTimeout as delay } from "node:timers/promises";
import * as concurrency from "../../../../node/src/stateMachine/etcd/concurrencySchema.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { type Bytes, toBytes } from "../../../../node/src/store/bytes.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import type { Tenure } from "../judge/lockHistory.ts";
import { callEtcd, grant, keepAlive, txn } from "./etcd.ts";
import type { StoreClientOptions } from "./storeClients.ts";

export type LockClientOptions = StoreClientOptions & {
  /** Resolves once the cluster has recovered from the current fault, or at once if there is none. */
  readonly recovered: () => Promise<void>;
};

/** A lock that a client has got. */
type Held = { readonly key: Bytes; release(node: NodeUnderTest): Promise<unknown> };
type Request = { readonly name: Bytes; readonly lease: bigint };
/** @returns `null` if the call failed, or its response was lost */
type Acquire = (node: NodeUnderTest, request: Request, timeoutMs: number) => Promise<Held | null>;

type Client = LockClientOptions & {
  readonly queue: string;
  readonly acquire: Acquire;
  readonly tenures: Tenure[];
};

const queues: readonly (readonly [name: string, acquire: Acquire])[] = [
  ["chaos/locks/a", acquireLock],
  ["chaos/locks/b", acquireLock],
  ["chaos/elections/a", winElection],
  ["chaos/elections/b", winElection],
];
const clientsPerQueue = 3;
/** In seconds. Most leases outlast a fault. */
const ttl = 10;
const renewEveryMs = 1_000;
const retryMs = 100;
/** Some calls give up on a frozen member by themselves, and the others wait until a sidecar closes their connection. */
const waitTimeoutsMs = [4_000, 15_000];
const holdMs = { min: 100, max: 600 } as const;
const attemptsMax = 5;
/** Above the ids of the store clients' leases. */
const leaseIdsPerClient = 100_000_000;

const lock = {
  path: "lock/lock",
  request: concurrency.lockRequest,
  response: concurrency.lockResponse,
};
const unlock = {
  path: "lock/unlock",
  request: concurrency.unlockRequest,
  response: concurrency.unlockResponse,
};
const campaign = {
  path: "election/campaign",
  request: concurrency.campaignRequest,
  response: concurrency.campaignResponse,
};
const resign = {
  path: "election/resign",
  request: concurrency.resignRequest,
  response: concurrency.resignResponse,
};
const revoke = {
  path: "lease/revoke",
  request: schema.leaseRevokeRequest,
  response: schema.leaseRevokeResponse,
};

/** @returns the tenures, once all clients have stopped */
export async function runLockClients(options: LockClientOptions): Promise<readonly Tenure[]> {
  const tenures: Tenure[] = [];
  const contenders = queues.flatMap((queue) =>
    Array.from({ length: clientsPerQueue }, () => queue),
  );
  const clients = contenders.map(async ([queue, acquire], nth) => {
    const client = { ...options, random: options.random.fork(nth), queue, acquire, tenures };
    // Each tenure has a new lease. Otherwise a delayed release would end the client's next tenure, by its own fault.
    for (let id = (nth + 1) * leaseIdsPerClient; !options.signal.aborted; id += 1)
      await runSession(client, BigInt(id));
  });
  await Promise.all(clients);
  return tenures;
}

async function runSession(client: Client, lease: bigint): Promise<void> {
  const { nodes, random } = client;
  const granted = await callEtcd(random.pick(nodes), grant, { ID: lease, TTL: ttl });
  if (granted.outcome !== "ok") return delay(retryMs);
  const session = new AbortController();
  const renewing = keepRenewing(client, lease, session);
  await takeTurn(client, lease, AbortSignal.any([client.signal, session.signal]));
  session.abort();
  // If the release was lost, this frees the lock.
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    if ((await callEtcd(random.pick(nodes), revoke, { ID: lease })).outcome === "ok") break;
    await delay(retryMs);
  }
  await renewing;
}

/** Ends the session if the lease has expired. A renewal that hangs does not delay the next one. */
async function keepRenewing(
  { nodes, random }: Client,
  lease: bigint,
  session: AbortController,
): Promise<void> {
  const { signal } = session;
  while (await delay(renewEveryMs, true, { signal }).catch(() => false)) {
    void callEtcd(random.pick(nodes), keepAlive, { ID: lease }).then((renewed) => {
      if (renewed.outcome === "ok" && renewed.response.TTL <= 0) session.abort();
    });
  }
}

async function takeTurn(client: Client, lease: bigint, signal: AbortSignal): Promise<void> {
  const { nodes, random, queue, nowNs } = client;
  const request = { name: toBytes(queue), lease };
  let recovered: Promise<void> = Promise.resolve();
  for (let attempts = 1; !signal.aborted; attempts += 1) {
    const held = await client.acquire(random.pick(nodes), request, random.pick(waitTimeoutsMs));
    if (held === null) {
      if (attempts === 1) recovered = client.recovered();
      await delay(retryMs);
      continue;
    }
    const acquired = nowNs();
    // The member of a lost call may act on that call when it returns, so keep the lock until then.
    await recovered;
    await delay(random.integer(holdMs.min, holdMs.max));
    const proof = await prove(client, lease, held.key);
    if (proof !== null)
      client.tenures.push({ queue, lease: lease.toString(16), attempts, acquired, ...proof });
    await held.release(random.pick(nodes));
    return;
  }
}

/** Writes under the lease, and reads the client's key in the queue. @returns `null` if no attempt succeeded */
async function prove(
  { nodes, random, nowNs }: Client,
  lease: bigint,
  key: Bytes,
): Promise<Pick<Tenure, "proved" | "hadKey"> | null> {
  const put = create(schema.putRequest, { key: toBytes(`chaos/holders/${lease}`), lease });
  const success = [
    create(schema.requestOp, { request_put: put }),
    create(schema.requestOp, { request_range: create(schema.rangeRequest, { key }) }),
  ];
  for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
    const proved = nowNs();
    const reply = await callEtcd(random.pick(nodes), txn, { success });
    if (reply.outcome === "ok")
      return { proved, hadKey: reply.response.responses[1]?.response_range?.count === 1 };
    await delay(retryMs);
  }
  return null;
}

async function acquireLock(node: NodeUnderTest, request: Request, timeoutMs: number) {
  const reply = await callEtcd(node, lock, request, timeoutMs);
  if (reply.outcome !== "ok") return null;
  const { key } = reply.response;
  return { key, release: (at: NodeUnderTest) => callEtcd(at, unlock, { key }) };
}

async function winElection(node: NodeUnderTest, request: Request, timeoutMs: number) {
  const value = toBytes(`candidate-${request.lease}.`);
  const reply = await callEtcd(node, campaign, { ...request, value }, timeoutMs);
  const leader = reply.outcome === "ok" ? reply.response.leader : null;
  if (leader === null) return null;
  return { key: leader.key, release: (at: NodeUnderTest) => callEtcd(at, resign, { leader }) };
}
