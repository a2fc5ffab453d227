/**
 * Handles keep-alive and time-to-live requests at the leader, without a log entry (protocol.md 9.4).
 *
 * The leader first renews the lease on its clock, and then confirms that it still leads in the same term. Any later
 * leader therefore starts after the renewal, and gives a short lease its full TTL. For a long lease, a later leader
 * relies on the stored record. So the response also waits for a new record if the committed record does not cover the
 * renewal.
 *
 * A call about a lease that is just being granted, revoked or expired goes through the log, which orders the call
 * relative to that change.
 */

import type { Term } from "../../consensus/state/ids.ts";
import type { EtcdCommand } from "../../stateMachine/etcd/commandNames.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { encodeLeaseId } from "../../stateMachine/etcd/keyValues.ts";
import {
  isLong,
  isRenewalRecorded,
  readCheckpoint,
} from "../../stateMachine/etcd/leaseCheckpoints.ts";
import {
  isFromBeforeRecovery,
  leaseRecordKey,
  listLeaseKeysIfFew,
} from "../../stateMachine/etcd/leases.ts";
import { create } from "../../stateMachine/etcd/message.ts";
import { type Lookup, resolveRights } from "../../stateMachine/etcd/rights.ts";
import * as schema from "../../stateMachine/etcd/schema.ts";
import { decode, encodeText, MalformedError } from "../../stateMachine/etcd/wire.ts";
import type { Request } from "../../stateMachine/request.ts";
import { type Bytes, singleKey } from "../../store/bytes.ts";
import { encodeLatin1 } from "../../store/codec.ts";
import { versionAt } from "../../store/keyspace.ts";
import type { Moment, Store } from "../../store/store.ts";
import type { CommandResult } from "../api/storeAccess.ts";
import type { CallSignal, ReadIndex } from "../calls/calls.ts";
import { batched } from "../lib/batched.ts";
import { coalesce } from "../lib/coalesce.ts";
import type { LeaseClock } from "./leaseClock.ts";
import type { Replicated } from "./replicated.ts";

/** Executes a client's request at the leader. Rejects like a command or a linearizable read. */
export type Execute = (request: Request, signal?: CallSignal) => Promise<CommandResult>;

export type LeaseCallsOptions = {
  readonly clock: LeaseClock;
  readonly read: Replicated["read"];
  /** The term in which this member leads; null if it does not, or has not applied all earlier terms. */
  readonly leaderTerm: () => Term | null;
  /**
   * Resolves when a quorum has confirmed this leader after the call, and all entries committed before the call are
   * applied.
   */
  readonly confirmLeadership: () => Promise<ReadIndex>;
  /** Executes a request as a log entry. */
  readonly commit: Execute;
};

type Context = LeaseCallsOptions & {
  /** Resolves when the renewal's record is committed, which confirms the leader too. */
  readonly record: (lease: Bytes) => Promise<ReadIndex>;
};

/** All other requests go straight to `commit`. */
export function withLeaseCalls(options: LeaseCallsOptions): Execute {
  const context = {
    ...options,
    confirmLeadership: coalesce(options.confirmLeadership),
    record: createRecorder(options.commit),
  };

  async function handle(handler: typeof keepAlive, request: Request, signal?: CallSignal) {
    // A denied or malformed request goes through the log, where the command's handler returns the error.
    const result = await handler(context, request).catch((error: unknown) => {
      if (error instanceof EtcdError || error instanceof MalformedError) return null;
      throw error;
    });
    return result ?? (await options.commit(request, signal));
  }

  return (request, signal) => {
    if (request.service === "etcd/lease-keep-alive") return handle(keepAlive, request, signal);
    if (request.service === "etcd/lease-time-to-live") return handle(timeToLive, request, signal);
    return options.commit(request, signal);
  };
}

/** @returns null if the call must go through the log */
async function keepAlive(context: Context, { command }: Request): Promise<CommandResult | null> {
  const { clock, read } = context;
  const { ID } = decode(schema.leaseKeepAliveRequest, encodeLatin1(command));
  const lease = encodeLeaseId(ID);
  const leaderTerm = context.leaderTerm();
  if (leaderTerm === null) return null;
  clock.enterTerm(leaderTerm);
  const TTL = read((store, moment) => findSettledTtl(store, moment, lease));
  // Once the TTL has run out, the expiry may be half executed, which the lease's record does not show.
  if (TTL === null || clock.remaining(lease) === 0) return null;
  if (read(({ system }, _moment, lookup) => isFromBeforeRecovery(system, lookup, lease)))
    return null;
  clock.renew(lease, TTL);
  const needsRecord =
    isLong(TTL) && !read((_store, _moment, lookup) => isCovered(clock, lookup, lease));
  const { index, term } = await (needsRecord ? context.record(lease) : context.confirmLeadership());
  if (term !== leaderTerm) return null;
  const header = create(schema.header, { revision: read((_store, moment) => moment.data) });
  return { index, term, result: encodeText(schema.leaseKeepAliveResponse, { header, ID, TTL }) };
}

function isCovered(clock: LeaseClock, lookup: Lookup, lease: Bytes): boolean {
  const leaseTimeMs = clock.leaseTimeMs(readCheckpoint(lookup)?.leaseTimeMs ?? 0);
  return isRenewalRecorded(lookup, lease, leaseTimeMs);
}

/** @returns null if the call must go through the log */
async function timeToLive(
  context: Context,
  { caller, command }: Request,
): Promise<CommandResult | null> {
  const { clock, read } = context;
  const { ID, keys: isWithKeys } = decode(schema.leaseTimeToLiveRequest, encodeLatin1(command));
  const lease = encodeLeaseId(ID);
  const { index, term } = await context.confirmLeadership();
  if (term !== context.leaderTerm()) return null;
  clock.enterTerm(term);
  return read((store, moment, lookup) => {
    const grantedTTL = findSettledTtl(store, moment, lease);
    // A new leader may not have started to count the lease's time.
    const remaining = clock.remaining(lease);
    const keys = isWithKeys ? listLeaseKeysIfFew(store.system, lease, moment.system) : [];
    if (grantedTTL === null || remaining === null || keys === null) return null;
    if (isWithKeys) {
      const rights = resolveRights(lookup, caller);
      rights.requireUser();
      for (const key of keys) rights.requireRead(singleKey(key));
    }
    const header = create(schema.header, { revision: moment.data });
    const response = { header, ID, TTL: Math.floor(remaining), grantedTTL, keys };
    return { index, term, result: encodeText(schema.leaseTimeToLiveResponse, response) };
  });
}

/** The lease's TTL in seconds; null if the lease is missing or has ended, or if an uncommitted entry changes it. */
function findSettledTtl({ system }: Store, moment: Moment, lease: Bytes): number | null {
  const newest = versionAt(system, leaseRecordKey(lease), system.revision);
  if (newest === null || newest.modRevision > moment.system) return null;
  const ttl = Number(newest.value);
  return ttl > 0 ? ttl : null;
}

/** An entry with this number of renewal records takes about 3 ms to execute. */
const renewalsPerEntryMax = 256;
const recordRenewals: EtcdCommand = "etcd/lease-record-renewals";

/** The renewals of one turn of the event loop share entries. */
function createRecorder(commit: Execute): Context["record"] {
  return batched(renewalsPerEntryMax, async (leases: readonly Bytes[]) => {
    const command = leases.join("");
    const result = await commit({
      caller: null,
      service: recordRenewals,
      idempotencyKey: null,
      command,
    });
    return leases.map(() => result);
  });
}
