/**
 * What the contract last said about each machine. Its allow-lists cannot be enumerated, so these responses are all that
 * a node knows of them while it cannot read the chain.
 */
import type { Admission, Machine, ReadAdmission } from "../attestation.ts";

export type MachineAdmission = { readonly machine: Machine; readonly admission: Admission };

export type AdmissionCache = {
  /** Calls `read`, and remembers its result. */
  readThrough(machine: Machine, read: ReadAdmission): Promise<Admission>;
  get(machine: Machine): Admission | null;
  list(): readonly MachineAdmission[];
  /** Call this when the allow-lists may have changed. */
  clear(): void;
};

export const admissionsMax = 256;

/** @param onRead called after each result that is remembered */
export function createAdmissionCache(
  initial: readonly MachineAdmission[] = [],
  onRead: () => void = () => undefined,
): AdmissionCache {
  /** In the order in which they were read. */
  let entries = new Map(initial.map((entry) => [toMachineKey(entry.machine), entry]));
  return {
    async readThrough(machine, read) {
      // If the cache is cleared during the read, the result may be out of date, and goes into the discarded map.
      const target = entries;
      const admission = await read(machine);
      target.delete(toMachineKey(machine));
      target.set(toMachineKey(machine), { machine, admission });
      const [oldest] = target.keys();
      if (target.size > admissionsMax && oldest !== undefined) target.delete(oldest);
      onRead();
      return admission;
    },
    get: (machine) => entries.get(toMachineKey(machine))?.admission ?? null,
    list: () => [...entries].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, entry]) => entry),
    clear() {
      entries = new Map();
    },
  };
}

export function toMachineKey({ composeHash, deviceId, osImageHash }: Machine): string {
  return `${composeHash} ${deviceId} ${osImageHash}`;
}
