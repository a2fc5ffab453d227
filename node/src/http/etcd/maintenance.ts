/** The calls that compare members, that make another one lead, and that ask for a downgrade. */
import { setTimeout as pause } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import { idOf } from "../../runtime/report/etcdId.ts";
import { compactedBefore } from "../../stateMachine/etcd/compaction.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { keyValueOf } from "../../stateMachine/etcd/keyValues.ts";
import * as schema from "../../stateMachine/etcd/maintenanceSchema.ts";
import { create, type ValueOf } from "../../stateMachine/etcd/message.ts";
import { revisionFor } from "../../stateMachine/etcd/range.ts";
import type { Lookup } from "../../stateMachine/etcd/rights.ts";
import { header, keyValue } from "../../stateMachine/etcd/schema.ts";
import { encode } from "../../stateMachine/etcd/wire.ts";
import { type Interval, noBytes, startingWith } from "../../store/bytes.ts";
import { pageOfKeys } from "../../store/keyspace.ts";
import type { Steps } from "../../store/steps.ts";
import { type Moment, type Store, whileKept } from "../../store/store.ts";
import { visitLoaded } from "../../store/storedValues.ts";
import type { Call } from "./context.ts";
import { type Method, method } from "./method.ts";
import { asRoot, readingAt } from "./methods.ts";

export const maintenanceMethods: Readonly<Record<string, Method>> = {
  "etcdserverpb.Maintenance/HashKV": method(
    schema.hashKVRequest,
    schema.hashKVResponse,
    async (call, { revision }) => {
      await asRoot(call);
      return hashKeys(call, revision);
    },
  ),
  // etcd hashes its whole database, which differs between members. This hash can be compared.
  "etcdserverpb.Maintenance/Hash": method(schema.hashRequest, schema.hashResponse, async (call) => {
    await asRoot(call);
    const { header, hash } = await hashKeys(call, 0);
    // Clients take 0 for no answer, and that is the CRC of an empty store.
    return { header, hash: hash === 0 ? 1 : hash };
  }),
  "etcdserverpb.Maintenance/MoveLeader": method(
    schema.moveLeaderRequest,
    schema.moveLeaderResponse,
    async (call, { targetID }) => {
      await asRoot(call);
      await moveLeader(call, targetID);
      return {};
    },
  ),
  "etcdserverpb.Maintenance/Downgrade": method(
    schema.downgradeRequest,
    schema.downgradeResponse,
    async (call, request) => {
      await asRoot(call);
      return downgrade(request);
    },
  ),
};

/** The version of etcd that nodes speak, and the one before it, which is all that etcd accepts as a target. */
const versions = { own: "3.5", before: "3.4" };

/** Members go back one by one without being prepared for it, so a downgrade is never under way. */
function downgrade({ action, version }: ValueOf<typeof schema.downgradeRequest>) {
  if (action === "CANCEL") throw new EtcdError("noDowngrade");
  const [, target] = /^(\d{1,9}\.\d{1,9})(?:\.\d{1,9})?$/.exec(version) ?? [];
  if (target === undefined) throw new EtcdError("downgradeFormat");
  if (target !== versions.before) throw new EtcdError("downgradeTarget");
  if (action === "ENABLE") throw new EtcdError("downgradeByMember");
  return { version: versions.own };
}

/** Some 0.3 ms of work. */
const keysAtOnce = 256;

/** Hashes all keys at a revision, with the same result at every member. @param requested 0 for the newest revision */
async function hashKeys({ service, signal }: Call, requested: number) {
  const begin = (store: Store, at: Moment, lookup: Lookup) => {
    const revision = revisionFor(readingAt(store, at), requested);
    return { store, revision, compacted: compactedBefore(lookup, requested) ?? at.compacted };
  };
  for (;;) {
    // A linearizable read lets members that are asked in turn answer for the same revision. A member that is cut off
    // answers from its own store.
    const { store, compacted, revision } = await service.store
      .read("linearizable", begin, { waitsForLeader: false })
      .catch(() => service.store.read("local", begin));
    const steps = whileKept(hashSteps(store, revision, signal), { store, at: { data: revision } });
    const hash = await clientWork.runSteps(steps);
    // After a compaction, `begin` refuses a requested revision, or takes the newest one again.
    if (hash === null) continue;
    return { header: create(header, { revision }), hash, compact_revision: compacted };
  }
}

function* hashSteps(store: Store, revision: number, signal: Call["signal"]): Steps<number> {
  let hash = 0;
  let rest: Interval | null = startingWith(noBytes);
  while (rest !== null) {
    const page = pageOfKeys(store.data, rest, revision, keysAtOnce);
    yield* visitLoaded(page.versions, (version) => {
      hash = crc32(encode(keyValue, keyValueOf(version)), hash);
      return !signal.aborted;
    });
    rest = page.rest;
    yield;
    if (signal.aborted) throw new EtcdError("deadline");
  }
  return hash;
}

const lookMs = 20;

/** Hands over by the contract, like an orderly shutdown. */
async function moveLeader({ service, signal }: Call, target: bigint): Promise<void> {
  const member = service.members().find(({ wallet }) => idOf(wallet) === target);
  if (service.status().role !== "leader") throw new EtcdError("notLeader");
  if (member?.role === "leader") return;
  if (member?.role !== "follower") throw new EtcdError("badTransferee");
  await service.handOver(member.wallet);
  while (service.status().leader?.wallet !== member.wallet) {
    if (signal.aborted) throw new EtcdError("transferTimeout");
    await pause(lookMs);
  }
}
