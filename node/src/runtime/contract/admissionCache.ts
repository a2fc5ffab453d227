/**
 * What the contract last said about each machine. Its allow-lists cannot be enumerated, so these responses are all that
 * a node knows of them while it cannot read the chain.
 */

import { ClusterError } from "../../errors.ts";
import type { Admission, Machine, ReadAdmission } from "../attestation.ts";
import { measureAgeMs } from "./chainProgress.ts";
import {
  contradicts,
  isSameMachine,
  type KnownAdmission,
  recordAdmission,
} from "./knownAdmissions.ts";

export type MachineAdmission = { readonly machine: Machine; readonly admission: Admission };

export type AdmissionCache = {
  /** Calls `read`, and remembers its result. */
  readThrough(machine: Machine, read: ReadAdmission, ageMsMax?: number): Promise<Admission>;
  /** Reads all known machines again. A machine whose read fails keeps its admission, and the age of that. */
  refresh(read: ReadAdmission, ageMsMax?: number): Promise<void>;
  /** Adds admissions from the disk that the members have confirmed, for machines that are not known yet. */
  adopt(confirmed: readonly MachineAdmission[], readAtMs: number): void;
  get(machine: Machine): KnownAdmission | null;
  list(): readonly MachineAdmission[];
  /** The age of the oldest admission in `list`. */
  ageMs(): number;
  /** Grows whenever a read contradicts a remembered admission. */
  version(): number;
};

export const admissionsMax = 256;

/**
 * @param onRead called after results were remembered
 * @param viewLagMs how old the endpoints' newest block was at the last read of the view
 */
export function createAdmissionCache(
  onRead: () => void = () => undefined,
  clockMs: () => number = () => performance.now(),
  viewLagMs: () => number = () => 0,
): AdmissionCache {
  let known: readonly KnownAdmission[] = [];
  let version = 0;
  const listUsable = () => known.filter(({ isOutdated }) => !isOutdated);

  function record(entry: KnownAdmission): void {
    known = recordAdmission(known, entry).slice(-admissionsMax);
  }

  async function readAndRecord(
    machine: Machine,
    read: ReadAdmission,
    ageMsMax?: number,
  ): Promise<Admission> {
    let readAtMs = clockMs();
    const lagMs = viewLagMs();
    const admission = await read(machine, ageMsMax, (startedMs) => {
      readAtMs = startedMs;
    });
    const entry = { machine, admission, readAtMs, lagMs };
    const isChange = (other: KnownAdmission) =>
      (!other.isOutdated || isSameMachine(other.machine, machine)) && contradicts(entry, other);
    if (known.some(isChange)) version += 1;
    record(entry);
    return entry.admission;
  }

  return {
    async readThrough(machine, read, ageMsMax) {
      const admission = await readAndRecord(machine, read, ageMsMax);
      onRead();
      return admission;
    },
    async refresh(read, ageMsMax) {
      await Promise.all(
        known.map(({ machine }) => readAndRecord(machine, read, ageMsMax).catch(ignoreOutage)),
      );
      onRead();
    },
    adopt(confirmed, readAtMs) {
      for (const entry of confirmed) record({ ...entry, readAtMs, isStored: true });
    },
    get: (machine) => listUsable().find((entry) => isSameMachine(entry.machine, machine)) ?? null,
    list: () =>
      listUsable()
        .map(({ machine, admission }) => ({ machine, admission }))
        .sort((a, b) => (toMachineKey(a.machine) < toMachineKey(b.machine) ? -1 : 1)),
    ageMs: () => Math.max(0, ...listUsable().map((entry) => measureAgeMs(entry, clockMs()))),
    version: () => version,
  };
}

function ignoreOutage(error: unknown): void {
  if (!(error instanceof ClusterError)) throw error;
}

export function toMachineKey({ composeHash, deviceId, osImageHash }: Machine): string {
  return `${composeHash} ${deviceId} ${osImageHash}`;
}
