/** Selects the records that a backup must seal, and encodes them as frames (format.ts). */
import type { AnyService } from "../../framework/anyService.ts";
import { declareProtection } from "../../framework/protection.ts";
import { recordKinds } from "../../stateMachine/backup/stagedBatches.ts";
import { leaseRecordKey } from "../../stateMachine/etcd/leases.ts";
import { isPrivateOutcome } from "../../stateMachine/idempotency.ts";
import { mergeProtection } from "../../stateMachine/owners/protection.ts";
import { protectionKey } from "../../stateMachine/owners/protectionRecord.ts";
import {
  dutyPrefixes,
  findOwner,
  findServiceName,
  parsePrivateOwner,
} from "../../stateMachine/owners/rowKinds.ts";
import { parseOwnerKey } from "../../stateMachine/private/privateLeases.ts";
import type { Bytes } from "../../store/bytes.ts";
import { copyWritten, writeCharacters, writeNumber, writer } from "../../store/codec.ts";
import { memorySize } from "../../store/keyspace.ts";
import { isPrivateRecord, privateStateKey } from "../../store/privateKeys.ts";
import { writeRecord } from "../../store/snapshot.ts";
import { hashPrivateRecord } from "../../store/stateHash.ts";
import type { Sha256 } from "../../store/stateTree.ts";
import type { Steps } from "../../store/steps.ts";
import type { Version } from "../../store/version.ts";
import { type SpaceName, spaces } from "../../store/writes.ts";
import { clientWork } from "../lib/clientWork.ts";
import { encodeFrame, frameKinds } from "./format.ts";
import type { Sealer } from "./privateSeal.ts";

type Records = Readonly<Record<SpaceName, readonly Version[]>>;

export type PrivateRecords = Records & {
  /** What they count towards the memory quota. */
  readonly memoryBytes: number;
};

/** Records per step, which takes about 0.2 ms. */
const selectedAtOnce = 1_000;
const encodedAtOnce = 32;
/** Encrypting this much takes a few milliseconds. A larger record gets a frame of its own. */
const frameBytes = 262_144;

/**
 * The timers, effects and stored responses of a service with private tables may repeat its rows, so they are sealed too.
 * So are the leases of apps, which must not outlive their keys in a restore without private state.
 * @returns both parts in their original order
 */
export function* selectPrivateRecords(
  all: Records,
  services: readonly AnyService[],
): Steps<{ readonly open: Records; readonly sealed: PrivateRecords }> {
  const open = { data: [] as Version[], system: [] as Version[] };
  const sealed = { data: [] as Version[], system: [] as Version[], memoryBytes: 0 };
  if (!all.system.some(({ key }) => key === privateStateKey)) return { open: all, sealed };
  const isPrivateDuty = yield* createDutyFilter(all, services);
  const leases = all.system.flatMap(({ key }) => parseOwnerKey(key) ?? []);
  const leaseKeys = new Set(leases.map(leaseRecordKey));
  const isRelated = (record: Version) =>
    leaseKeys.has(record.key) || isPrivateOutcome(record) || isPrivateDuty(record);
  const isSealed = (space: SpaceName, record: Version) =>
    isPrivateRecord(space, record.key) || (space === "system" && isRelated(record));
  for (const space of spaces) {
    for (const [index, record] of all[space].entries()) {
      if (isSealed(space, record)) {
        sealed[space].push(record);
        sealed.memoryBytes += memorySize(record);
      } else open[space].push(record);
      if (index % selectedAtOnce === 0) yield;
    }
  }
  return { open, sealed };
}

/** A timer or an effect stays open only if its service is known to have no private tables. */
function* createDutyFilter(
  { data, system }: Records,
  services: readonly AnyService[],
): Steps<(record: Version) => boolean> {
  const namesWithPrivateKeys = new Set<string>();
  for (const [index, { key }] of data.entries()) {
    const name = findServiceName(parsePrivateOwner(key));
    if (name !== null) namesWithPrivateKeys.add(name);
    if (index % selectedAtOnce === 0) yield;
  }
  const duties = new Map<Bytes, Bytes | null>();
  for (const [index, { key, value }] of system.entries()) {
    if (dutyPrefixes.some((prefix) => key.startsWith(prefix))) duties.set(key, value);
    if (index % selectedAtOnce === 0) yield;
  }
  const stored = system.find(({ key }) => key === protectionKey)?.value ?? null;
  const known = mergeProtection(stored, declareProtection(services), namesWithPrivateKeys);
  return (record) => {
    if (!duties.has(record.key)) return false;
    const name = findServiceName(findOwner("system", record, (key) => duties.get(key) ?? null));
    return name !== null && known.get(name)?.isPrivate !== false;
  };
}

/** Yields the `sealed` frames, and the `leaves` of the records whose names are secret. */
export async function* writePrivateRecords(
  records: Records,
  { encrypt }: Sealer,
  sha256: Sha256,
): AsyncGenerator<Uint8Array, void> {
  for (const space of ["system", "data"] as const) {
    for (let start = 0; start < records[space].length;) {
      const steps = encodeRecords(space, records[space], start, sha256);
      const { count, plaintext, leaves } = await clientWork.runSteps(steps);
      const head = Buffer.alloc(4);
      head.writeUInt32BE(count);
      yield encodeFrame(frameKinds, "sealed", Buffer.concat([head, await encrypt(plaintext)]));
      yield encodeFrame(frameKinds, "leaves", leaves);
      start += count;
    }
  }
}

/** Encodes as many records from `start` on as fit into one frame. */
function* encodeRecords(
  space: SpaceName,
  records: readonly Version[],
  start: number,
  sha256: Sha256,
): Steps<{ readonly count: number; readonly plaintext: Uint8Array; readonly leaves: Uint8Array }> {
  const [plaintext, leaves] = [writer(), writer()];
  let count = 0;
  for (let record = records[start]; record !== undefined; record = records[start + count]) {
    if (count > 0 && plaintext.length + memorySize(record) > frameBytes) break;
    writeNumber(plaintext, recordKinds.indexOf(space), 1);
    writeRecord(plaintext, record);
    if (isPrivateRecord(space, record.key)) {
      const { nameHash, recordHash } = hashPrivateRecord(record, sha256);
      writeCharacters(leaves, nameHash + recordHash);
    }
    count += 1;
    if (count % encodedAtOnce === 0) yield;
  }
  return { count, plaintext: copyWritten(plaintext), leaves: copyWritten(leaves) };
}
