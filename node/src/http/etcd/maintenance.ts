/** etcd's maintenance calls Hash, HashKV, MoveLeader and Downgrade. */

import { setTimeout as pause } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import { toEtcdId } from "../../runtime/report/etcdId.ts";
import { compactedBefore } from "../../stateMachine/etcd/compaction.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { toKeyValue } from "../../stateMachine/etcd/keyValues.ts";
import * as schema from "../../stateMachine/etcd/maintenanceSchema.ts";
import { create, type ValueOf } from "../../stateMachine/etcd/message.ts";
import { createReadView, resolveRevision } from "../../stateMachine/etcd/range.ts";
import type { Lookup } from "../../stateMachine/etcd/rights.ts";
import { header, keyValue } from "../../stateMachine/etcd/schema.ts";
import { encode } from "../../stateMachine/etcd/wire.ts";
import { type Interval, noBytes, prefixInterval } from "../../store/bytes.ts";
import { readKeyPage } from "../../store/keyspace.ts";
import { isPrivateKey } from "../../store/privateKeys.ts";
import type { Steps } from "../../store/steps.ts";
import { type Moment, runUnlessCompacted, type Store } from "../../store/store.ts";
import { visitLoaded } from "../../store/storedValues.ts";
import type { Call } from "./context.ts";
import { type Method, method } from "./method.ts";
import { requireRoot } from "./methods.ts";

export const maintenanceMethods: Readonly<Record<string, Method>> = {
  "etcdserverpb.Maintenance/HashKV": method(
    schema.hashKVRequest,
    schema.hashKVResponse,
    async (call, { revision }) => {
      await requireRoot(call);
      return hashKeys(call, revision);
    },
  ),
  // etcd hashes its whole database, which differs between members. This hash covers only the keys, so it can be
  // compared between members.
  "etcdserverpb.Maintenance/Hash": method(schema.hashRequest, schema.hashResponse, async (call) => {
    await requireRoot(call);
    const { header, hash } = await hashKeys(call, 0);
    // Clients treat 0 as a missing hash, and 0 is the CRC of an empty store.
    return { header, hash: hash === 0 ? 1 : hash };
  }),
  "etcdserverpb.Maintenance/MoveLeader": method(
    schema.moveLeaderRequest,
    schema.moveLeaderResponse,
    async (call, { targetID }) => {
      await requireRoot(call);
      await moveLeader(call, targetID);
      return {};
    },
  ),
  "etcdserverpb.Maintenance/Downgrade": method(
    schema.downgradeRequest,
    schema.downgradeResponse,
    async (call, request) => {
      await requireRoot(call);
      return downgrade(request, call.service.etcdVersion);
    },
  ),
};

/** Members are downgraded one by one without preparation, so a downgrade is never in progress. */
function downgrade(
  { action, version }: ValueOf<typeof schema.downgradeRequest>,
  etcdVersion: string,
) {
  if (action === "CANCEL") throw new EtcdError("noDowngrade");
  const [, target] = /^(\d{1,9}\.\d{1,9})(?:\.\d{1,9})?$/.exec(version) ?? [];
  if (target === undefined) throw new EtcdError("downgradeFormat");
  const minor = Number(etcdVersion.split(".")[1]);
  // etcd accepts only the previous minor version.
  if (target !== `3.${minor - 1}`) throw new EtcdError("downgradeTarget");
  if (action === "ENABLE") throw new EtcdError("downgradeByMember");
  return { version: `3.${minor}` };
}

/** Keys hashed per step, which takes about 0.3 ms. */
const keysPerStep = 256;

/** Hashes all keys at a revision, with the same result at every member. @param requested 0 for the newest revision */
async function hashKeys({ service, signal }: Call, requested: number) {
  const resolveSnapshot = (store: Store, revisions: Moment, lookup: Lookup) => {
    const revision = resolveRevision(createReadView(store, revisions), requested);
    return {
      store,
      revision,
      compacted: compactedBefore(lookup, requested) ?? revisions.compacted,
    };
  };
  for (;;) {
    // With a linearizable read, members that are queried in turn hash the same revision. A partitioned member uses
    // its own store.
    const { store, compacted, revision } = await service.store
      .read("linearizable", resolveSnapshot, { waitsForLeader: false })
      .catch(() => service.store.read("local", resolveSnapshot));
    const steps = runUnlessCompacted(hashSteps(store, revision, signal), {
      store,
      at: { data: revision },
    });
    const hash = await clientWork.runSteps(steps);
    // After a compaction, `resolveRevision` refuses a requested revision, or takes the newest one again.
    if (hash === null) continue;
    return {
      header: create(header, { revision }),
      hash,
      compact_revision: compacted,
      hash_revision: revision,
    };
  }
}

function* hashSteps(store: Store, revision: number, signal: Call["signal"]): Steps<number> {
  let hash = 0;
  let remainingRange: Interval | null = prefixInterval(noBytes);
  while (remainingRange !== null) {
    const page = readKeyPage(store.data, remainingRange, revision, keysPerStep);
    yield* visitLoaded(page.versions, (version) => {
      // A checksum would let root test guesses of a private key.
      if (!isPrivateKey(version.key)) hash = crc32(encode(keyValue, toKeyValue(version)), hash);
      return !signal.aborted;
    });
    remainingRange = page.rest;
    yield;
    if (signal.aborted) throw new EtcdError("deadline");
  }
  return hash;
}

const pollIntervalMs = 20;

/** Transfers leadership through the contract, as a graceful shutdown does. */
async function moveLeader({ service, signal }: Call, target: bigint): Promise<void> {
  const member = service.members().find(({ wallet }) => toEtcdId(wallet) === target);
  if (service.status().role !== "leader") throw new EtcdError("notLeader");
  if (member?.role === "leader") return;
  if (member?.role !== "follower") throw new EtcdError("badTransferee");
  await service.handOver(member.wallet);
  while (service.status().leader?.wallet !== member.wallet) {
    if (signal.aborted) throw new EtcdError("transferTimeout");
    await pause(pollIntervalMs);
  }
}
