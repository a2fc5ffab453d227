/**
 * Clients of the store: transactions, leases that are kept alive for a while, and watches that continue at another
 * member if theirs is gone.
 */

import { collectEvents } from "../../../node/src/http/etcd/watchEvents.ts";
import type { EtcdCommand } from "../../../node/src/stateMachine/etcd/commandNames.ts";
import { create, type Message } from "../../../node/src/stateMachine/etcd/message.ts";
import type { ReadView } from "../../../node/src/stateMachine/etcd/range.ts";
import { allRights } from "../../../node/src/stateMachine/etcd/rights.ts";
import * as schema from "../../../node/src/stateMachine/etcd/schema.ts";
import { createReadExecutor, txn } from "../../../node/src/stateMachine/etcd/txn.ts";
import { decode, encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { encodeRequest } from "../../../node/src/stateMachine/request.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { firstRevision } from "../../../node/src/store/keyspace.ts";
import { finish } from "../../../node/src/store/steps.ts";
import {
  drawTransaction,
  prefix,
  toTransactionResult,
  toTxnRequest,
} from "../../../scripts/lab/chaos/clients/transaction.ts";
import {
  type Changes,
  createChanges,
  type Event,
  toEvent,
} from "../../../scripts/lab/chaos/judge/changes.ts";
import { findLeaseViolations, type Lease } from "../../../scripts/lab/chaos/judge/leases.ts";
import {
  type TransactionResult as Answered,
  findStoreViolations,
  type StoredKey,
  type Transaction,
} from "../../../scripts/lab/chaos/judge/storeHistory.ts";
import { Violation } from "../oracle/violation.ts";
import type { Process } from "../process/process.ts";
import { hasMadeUpLog } from "../world/host.ts";
import { every, type World } from "../world/world.ts";
import { type Client, createClient, type NextCall } from "./client.ts";
import { listCallableSites, type ServiceAdapter, submitTo } from "./gateway.ts";
import { createEventCounter, createSharedClientOptions } from "./sharedOptions.ts";

export type StoreClients = {
  readonly clients: readonly Client[];
  /** To be called when no call is in progress. @throws Violation */
  judge(): void;
};

const watchCount = 2;
const watchInvariant = "a watch tells each revision once, in order, and whole";

export function createStoreClients(world: World): StoreClients {
  const { storeClientCount } = world.scenario;
  if (storeClientCount === 0) return { clients: [], judge: () => undefined };
  const changes = createChanges();
  for (let nth = 0; nth < watchCount; nth += 1) startWatch(world, changes, nth);
  const moment = createEventCounter(0);
  const transacting = Array.from({ length: storeClientCount }, (_, nth) =>
    createTransactionClient(world, nth, moment),
  );
  const leases: Lease[] = [];
  const leasing = createLeaseClient(world, leases, moment);
  return {
    clients: [...transacting, leasing],
    judge() {
      checkKeptHistory(world, changes);
      const refused = new Set(transacting.flatMap((client) => client.refusedKeys()));
      const operations = transacting.flatMap((client) => client.history());
      const violations = findStoreViolations({
        prefix,
        operations,
        refused,
        observed: changes.observed,
      });
      expectNone("client histories are linearizable", violations);
      // The last leader took office long before this, and restarted each lease with its full time.
      const endedBy = world.queue.nowMs() - 50 * world.scenario.heartbeatMs;
      expectNone(
        "leases keep their time, and end at once",
        findLeaseViolations(leases, changes, endedBy),
      );
    },
  };
}

function expectNone(invariant: string, violations: readonly string[]): void {
  if (violations[0] !== undefined) throw new Violation(invariant, violations[0]);
}

/** Encodes one call of etcd's API for the leader. */
function encodeCall<Request>(
  service: EtcdCommand,
  of: Message<Request>,
  request: Partial<Request>,
  idempotencyKey: string | null,
): Uint8Array {
  const command = Buffer.from(encode(of, create(of, request))).toString("latin1");
  return encodeRequest({ caller: "client", service, idempotencyKey, command });
}

const decodeResult = <Response>(of: Message<Response>, result: string): Response =>
  decode(of, Buffer.from(result, "latin1"));

const transactions: ServiceAdapter<Transaction, Answered> = {
  request: (input, key) =>
    key === null ? null : encodeCall("etcd/txn", schema.txnRequest, toTxnRequest(input), key),
  output: (_input, result) => toTransactionResult(decodeResult(schema.txnResponse, result)),
  read({ applied }, input) {
    return applied.read(({ data }, at) => {
      const reading: ReadView = {
        data,
        revision: at.data,
        compacted: at.compacted,
        findErased: () => 0,
      };
      const response = finish(txn(createReadExecutor(reading, allRights), toTxnRequest(input)));
      const header = create(schema.header, { revision: at.data });
      return toTransactionResult({ ...response, header });
    });
  },
};

function createTransactionClient(
  world: World,
  nth: number,
  moment: () => number,
): Client<Transaction, Answered> {
  const random = world.random.fork(200 + nth);
  let seen: readonly StoredKey[] = [];
  return createClient<Transaction, Answered>({
    ...createSharedClientOptions(world),
    random,
    moment,
    draw(call) {
      const input = drawTransaction(random, `store${nth}-${call}`, seen);
      return { input, key: input.puts.length === 0 ? null : input.id };
    },
    submit: submitTo(world, transactions),
    answered(input, response) {
      if (response.kind === "refused")
        throw new Violation("a transaction is never refused", input.id);
      seen = response.value.held;
      if (input.puts.length > 0) world.oracle.acknowledged(response.index, response.term);
    },
  });
}

type LeaseCall = {
  readonly kind: "grant" | "attach" | "keep-alive";
  readonly id: bigint;
  readonly ttl: number;
};

/** Seconds left for the lease; 0 if it is gone. */
type Ttl = number;

const listLeaseKeys = ({ id }: LeaseCall) =>
  ["a", "b"].map((name) => toBytes(`lease/${id}/${name}`));

const leaseAdapter: ServiceAdapter<LeaseCall, Ttl> = {
  request(call, key) {
    const { kind, id: ID, ttl: TTL } = call;
    if (kind === "grant") {
      return encodeCall("etcd/lease-grant", schema.leaseGrantRequest, { ID, TTL }, key);
    }
    if (kind === "keep-alive") {
      return encodeCall("etcd/lease-keep-alive", schema.leaseKeepAliveRequest, { ID }, key);
    }
    const success = listLeaseKeys(call).map((name) =>
      create(schema.requestOp, {
        request_put: create(schema.putRequest, { key: name, lease: ID }),
      }),
    );
    return encodeCall("etcd/txn", schema.txnRequest, { success }, key);
  },
  output: ({ kind, ttl }, result) =>
    kind === "keep-alive" ? decodeResult(schema.leaseKeepAliveResponse, result).TTL : ttl,
  read: () => {
    throw new Error("a lease is not asked for at a follower");
  },
};

/** Grants a lease, attaches keys to it, keeps it alive for a while, and lets it expire. */
function createLeaseClient(world: World, leases: Lease[], moment: () => number): Client {
  const { queue, scenario } = world;
  const random = world.random.fork(300);
  const ttl = Math.ceil((40 * scenario.heartbeatMs) / 1_000);
  let current: LeaseCall | null = null;
  let requestedMs = 0;
  let keptUntil = 0;
  let renewals = 0;

  function next(call: number): LeaseCall {
    if (current === null) return { kind: "grant", id: BigInt(call), ttl };
    return { ...current, kind: current.kind === "grant" ? "attach" : "keep-alive" };
  }

  function releaseLease(held: LeaseCall): void {
    leases.push({ name: `lease ${held.id}`, keys: listLeaseKeys(held), keptUntil });
    current = null;
  }

  return createClient<LeaseCall, Ttl>({
    ...createSharedClientOptions(world),
    // Renews the lease before it expires, unless nobody responds.
    thinkMs: () => ttl * 300,
    random,
    moment,
    draw(call): NextCall<LeaseCall> {
      const input = next(call);
      requestedMs = queue.nowMs();
      return { input, key: input.kind === "keep-alive" ? null : `lease-${input.kind}-${call}` };
    },
    submit: submitTo(world, leaseAdapter),
    answered(input, response) {
      if (response.kind === "refused") {
        // The lease expired before keys were attached to it.
        current = null;
        return;
      }
      if (response.value === 0) {
        releaseLease(input);
        return;
      }
      if (input.kind !== "attach") keptUntil = requestedMs + ttl * 1_000;
      if (input.kind === "attach") renewals = random.integer(0, 8);
      if (input.kind === "keep-alive") renewals -= 1;
      current = input;
      if (input.kind !== "grant" && renewals <= 0) releaseLease(input);
    },
  });
}

const wholeStore = {
  options: create(schema.watchCreateRequest, {}),
  intervals: [{ from: toBytes(""), to: null }],
};

/** Watches all keys: polls its member for new events twice per heartbeat. */
function startWatch(world: World, changes: Changes, nth: number): void {
  const { queue, hosts, scenario, calm } = world;
  const random = world.random.fork(400 + nth);
  const follower = changes.follow(`watch ${nth}`, firstRevision);
  let at: Process | undefined;
  every(world, scenario.heartbeatMs / 2, () => {
    if (at?.alive() !== true || random.chance(0.05)) {
      at = hosts[random.pick(listCallableSites(world))]?.processes.at(-1);
    }
    if (at === undefined || at.paused() || !isReal(world, at)) return true;
    const events = readNextEvents(at, follower.lastRevision());
    // Losing events also breaks the connection.
    if (!calm.now && random.chance(0.05)) at = undefined;
    else follower.addEvents(events, queue.nowMs());
    expectNone(watchInvariant, changes.violations);
    return true;
  });
}

/** Checks the history that each member has kept, across any number of snapshots. */
function checkKeptHistory({ hosts, queue }: World, changes: Changes): void {
  for (const process of hosts.flatMap(({ processes }) => processes)) {
    const follower = changes.follow(process.name, firstRevision);
    for (;;) {
      const events = readNextEvents(process, follower.lastRevision());
      if (events.length === 0) break;
      follower.addEvents(events, queue.nowMs());
    }
  }
  expectNone(watchInvariant, changes.violations);
}

function readNextEvents({ applied }: Process, seen: number): readonly Event[] {
  return applied.read((store, at) =>
    (
      finish(
        collectEvents(
          { ...wholeStore, readRevision: seen },
          { data: store.data, revision: at.data },
        ),
      )?.events ?? []
    ).map(toEvent),
  );
}

function isReal({ hosts }: World, { site, disk, replica }: Process): boolean {
  const host = hosts[site];
  return host !== undefined && !hasMadeUpLog(host, disk, replica());
}
