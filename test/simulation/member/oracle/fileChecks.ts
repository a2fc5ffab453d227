/** Compares the members' stores with the files on their disks. */
import {
  countIndexBytes,
  parseManifest,
} from "../../../../node/src/storage/storeFiles/manifest.ts";
import { decodeValue } from "../../../../node/src/storage/storeFiles/valueReader.ts";
import { type Keyspace, visitVersions } from "../../../../node/src/store/keyspace.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { StoredVersion, sizeInFile } from "../../../../node/src/store/storedValues.ts";
import { letterAt } from "../../names.ts";
import { Violation } from "../../oracle/violation.ts";
import type { Machine } from "../cluster/machine.ts";
import { cover } from "../coverage.ts";
import { dataDirectory } from "../system/fs.ts";
import { wasteBytesMin } from "../system/install.ts";
import { fail, nowMs, outside, post } from "../system/scheduler.ts";
import { noValueIsLost } from "./copies.ts";

type Cluster = { readonly machines: readonly Machine[]; readonly calmSinceMs: number };

/** After a fault, channels must open again and members catch up, before they can supply values. */
const settleMs = 3_000;

/** When a call began, and the revision that each machine's store had then. */
export type CallStart = { readonly begunMs: number; readonly revisions: readonly number[] };

export function recordCallStart({ machines }: Cluster): CallStart {
  const revisions = machines.map(
    ({ running }) => running?.member?.replicated.read(({ data }) => data.revision) ?? 0,
  );
  return { begunMs: nowMs(), revisions };
}

/** A client was told that a value of this revision is unavailable. @throws Violation if a member could supply it */
export function checkUnavailable(cluster: Cluster, revision: number, start: CallStart): void {
  const { machines, calmSinceMs } = cluster;
  const wrong = (detail: string) =>
    new Violation(
      "a value is unavailable only if no member has it",
      `revision ${revision} ${detail}`,
    );
  cover("value unavailable");
  if (!machines.some(({ mayLackValues }) => mayLackValues)) throw wrong("was never damaged");
  if (start.begunMs < calmSinceMs + settleMs) return;
  // A member that has caught up only during the call may have been asked too early.
  const holders = machines.filter((_, index) => (start.revisions[index] ?? 0) >= revision);
  const copies = holders.flatMap((machine) =>
    listStored(machine)
      .filter(({ modRevision }) => modRevision === revision)
      .map((version) => ({ key: version.key, isIntact: isOnDisk(machine, version) })),
  );
  const byKey = [...Map.groupBy(copies, ({ key }) => key).values()];
  // The value that was missing may have been compacted since.
  const isSuspected = copies.some(({ isIntact }) => !isIntact);
  if (isSuspected && byKey.every((ofKey) => ofKey.some(({ isIntact }) => isIntact))) {
    throw wrong(
      `is intact on a disk, ${Math.round(nowMs() - calmSinceMs)} ms after the last fault`,
    );
  }
}

export type MissingValues = {
  /** A value that one member lacks although another has it, or although its disk got no damage. */
  readonly problem: string | null;
  /** Whether all copies of some value were damaged. */
  readonly isAnyLost: boolean;
};

export async function findMissingValues({ machines }: Cluster): Promise<MissingValues> {
  const intact = await Promise.all(machines.map(readIntact));
  const anywhere = new Set(intact.flatMap(({ read }) => [...read]));
  let isAnyLost = false;
  for (const { machine, kept, read } of intact) {
    for (const version of kept) {
      const { key, modRevision, valueHash, file } = version;
      if (read.has(valueHash)) continue;
      isAnyLost = true;
      const isLost = !anywhere.has(valueHash);
      // A member that has not freed a compacted version yet may be the last one to list it.
      if (
        isLost &&
        intact.every((other) => other.kept.some((each) => each.valueHash === valueHash))
      )
        for (const each of machines) requireExcuse(each, version);
      if (machine.mayLackValues && isLost) continue;
      const problem = `${letterAt(machine.site)} lacks ${key} of revision ${modRevision} in ${file.name}`;
      return { problem, isAnyLost };
    }
  }
  return { problem: null, isAnyLost };
}

/** Fails the run unless the machine never had the value, or a fault has damaged it there. */
export function requireExcuse({ copies, site }: Machine, version: StoredVersion): void {
  const { key, modRevision, valueHash, file } = version;
  if (!copies.mustHave(valueHash)) return;
  const detail = `${letterAt(site)} had ${key} of revision ${modRevision}, and it is not in ${file.name}`;
  fail(new Violation(noValueIsLost, detail));
}

type Intact = {
  readonly machine: Machine;
  readonly kept: readonly StoredVersion[];
  /** The hashes of the values that the member can read without its cache and without the others. */
  readonly read: ReadonlySet<string>;
};

function readIntact(machine: Machine): Promise<Intact> {
  const { running } = machine;
  const kept = listStored(machine);
  const read = new Set<string>();
  return new Promise((resolve) => {
    const end = () => resolve({ machine, kept, read });
    post(outside, 5_000, end);
    post(running?.process ?? outside, 0, async () => {
      await running?.member?.files.readValues(kept, ({ valueHash }) => read.add(valueHash));
      post(outside, 0, end);
    });
  });
}

/** @returns a member whose files are too large, or that has index files which its snapshot does not use; null if none */
export function findWaste({ machines }: Cluster): string | null {
  for (const machine of machines) {
    const sum = (pattern: RegExp) =>
      [...machine.disk.files].reduce(
        (all, [path, { size }]) => all + (pattern.test(path) ? size : 0),
        0,
      );
    const keptBytes = listStored(machine).reduce((all, each) => all + sizeInFile(each), 0);
    const [valueBytes, indexBytes] = [sum(/\.values$/), sum(/\.index$/)];
    const snapshot = machine.running?.member?.runner.replica().snapshot;
    const usedBytes = countIndexBytes((snapshot && parseManifest(snapshot.state))?.index ?? []);
    const name = letterAt(machine.site);
    if (valueBytes > 2 * keptBytes + wasteBytesMin) {
      return `${name} has ${valueBytes} bytes in files, for ${keptBytes} of values`;
    }
    if (indexBytes > usedBytes)
      return `${name} has ${indexBytes} bytes in index files, and uses ${usedBytes}`;
  }
  return null;
}

export function listStored({ running }: Machine): StoredVersion[] {
  return running?.member?.replicated.read(({ data }) => listVersionsInFiles(data)) ?? [];
}

export function listVersionsInFiles(data: Keyspace): StoredVersion[] {
  const stored: StoredVersion[] = [];
  finish(visitVersions(data, (each) => each instanceof StoredVersion && stored.push(each)));
  return stored;
}

export function isOnDisk({ disk }: Machine, version: StoredVersion): boolean {
  const { file, offset } = version;
  const bytes = disk.files.get(`${dataDirectory}/${file.name}`)?.bytes ?? Buffer.alloc(0);
  return decodeValue(version, bytes.subarray(offset, offset + sizeInFile(version))) !== null;
}
