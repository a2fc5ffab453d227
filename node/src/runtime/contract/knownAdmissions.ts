/**
 * Decides which admissions a node keeps (protocol.md, section 14). An admission stays, with its age, until a later read
 * replaces or contradicts it. A read that fails changes nothing. These functions are pure.
 */
import { isDeepStrictEqual } from "node:util";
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
  const isSameMachine = ({ machine }: KnownAdmission) => isDeepStrictEqual(machine, read.machine);
  // What the members confirm never overrules what this node has read itself.
  const isLater = ({ readAtMs }: KnownAdmission) => read.isStored || readAtMs > read.readAtMs;
  const later = known.filter(isLater);
  if (later.some(isSameMachine)) return known;
  const others = known
    .filter((entry) => !isSameMachine(entry))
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
    !isDeepStrictEqual(toCommonRules(a.admission), toCommonRules(b.admission))
  );
}

/** The part that is the same for all machines. */
function toCommonRules(admission: Admission): Admission {
  return { ...admission, composeHashAllowed: true, deviceAllowed: true, osImageAllowed: true };
}

function markOutdated(entry: KnownAdmission): KnownAdmission {
  return { ...entry, isOutdated: true };
}
