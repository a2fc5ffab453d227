/**
 * Decides which admissions a node keeps (protocol.md, section 14). An admission stays, with its age, until a later read
 * replaces or contradicts it. A read that fails changes nothing. These functions are pure.
 */
import type { Admission, Machine } from "../attestation.ts";
import type { ReadTime } from "./chainProgress.ts";

export type KnownAdmission = ReadTime & {
  readonly machine: Machine;
  readonly admission: Admission;
  /** A later read contradicts it. It is neither used nor stated, and only names a machine to read again. */
  readonly isOutdated?: true;
};

/** @returns the admissions with `read` as the last, unless a later read of its machine is known */
export function recordAdmission(
  known: readonly KnownAdmission[],
  read: KnownAdmission,
): readonly KnownAdmission[] {
  const isReplaced = ({ machine }: KnownAdmission) => isSameMachine(machine, read.machine);
  // What the members confirm never overrules what this node has read itself.
  const isLater = ({ readAtMs }: KnownAdmission) => read.isStored || readAtMs > read.readAtMs;
  const later = known.filter(isLater);
  if (later.some(isReplaced)) return known;
  const others = known
    .filter((entry) => !isReplaced(entry))
    .map((entry) => (!isLater(entry) && contradicts(read, entry) ? markOutdated(entry) : entry));
  return [...others, later.some((entry) => contradicts(entry, read)) ? markOutdated(read) : read];
}

/** Whether no single state of the contract gives both admissions. */
export function contradicts(a: KnownAdmission, b: KnownAdmission): boolean {
  const differs = (part: keyof Machine, verdict: keyof Admission) =>
    a.machine[part] === b.machine[part] && a.admission[verdict] !== b.admission[verdict];
  return (
    differs("composeHash", "composeHashAllowed") ||
    differs("deviceId", "deviceAllowed") ||
    differs("osImageHash", "osImageAllowed") ||
    !haveSameRules(a.admission, b.admission)
  );
}

export function isSameMachine(a: Machine, b: Machine): boolean {
  return (
    a.deviceId === b.deviceId && a.composeHash === b.composeHash && a.osImageHash === b.osImageHash
  );
}

/** Compares the parts that are the same for all machines. */
function haveSameRules(a: Admission, b: Admission): boolean {
  return (
    a.appId === b.appId &&
    a.kmsRoot === b.kmsRoot &&
    a.laterKmsRoots.join() === b.laterKmsRoots.join() &&
    a.kmsGeneration === b.kmsGeneration &&
    a.appEpochs?.oldest === b.appEpochs?.oldest &&
    a.appEpochs?.current === b.appEpochs?.current &&
    a.osImagesRestricted === b.osImagesRestricted &&
    a.tcbUpToDateRequired === b.tcbUpToDateRequired
  );
}

function markOutdated(entry: KnownAdmission): KnownAdmission {
  return { ...entry, isOutdated: true };
}
