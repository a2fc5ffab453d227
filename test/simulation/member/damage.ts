/** Damage to the files on a machine's disk. */
import { sizeInFile } from "../../../node/src/store/storedValues.ts";
import { letterAt } from "../names.ts";
import type { Machine } from "./cluster/machine.ts";
import { listStored } from "./oracle/fileChecks.ts";
import type { File } from "./system/disk.ts";
import { dataDirectory } from "./system/fs.ts";
import { note, random } from "./system/scheduler.ts";

/** Spares the last write of each file: damage there cannot always be told from a write that was cut short. */
export function flipJournalBit(machine: Machine): void {
  const files = [...machine.disk.files].filter(
    ([path, { size, lastWriteAt }]) =>
      !/\.(damaged|values)/.test(path) && Math.min(size, lastWriteAt) > 0,
  );
  if (files.length === 0) return;
  const [path, file] = random().pick(files);
  const at = flipBit(file, Math.min(file.size, file.lastWriteAt));
  machine.isDamaged = true;
  note(() => `a bit flips in byte ${at} of ${path} at ${letterAt(machine.site)}`);
}

export function flipIndexBit(machine: Machine): void {
  const files = listFiles(machine, ".index");
  if (files.length === 0) return;
  const [path, file] = random().pick(files);
  const at = flipBit(file, file.size);
  machine.isDamaged = true;
  machine.hadDamagedIndex = true;
  note(() => `a bit flips in byte ${at} of ${path} at ${letterAt(machine.site)}`);
}

/** Flips bits in some files of values, or zeroes, truncates or deletes them. The disk must not get marked for this. */
export function damageValues(machine: Machine): void {
  const share = random().pick([0.2, 0.5, 1]);
  for (const [path, file] of listFiles(machine, ".values")) {
    if (!random().chance(share)) continue;
    const kind = random().pick(["flipped", "flipped", "zeroed", "truncated", "deleted"] as const);
    changeValues(machine, file, () => {
      if (kind === "deleted") {
        machine.disk.files.delete(path);
        machine.copies.noteDeletion(file);
      } else if (kind === "truncated") {
        file.size = random().integer(0, file.size - 1);
        file.bytes.fill(0, file.size);
      } else if (kind === "zeroed") file.bytes.fill(0);
      else for (let count = 0; count < 5; count += 1) flipBit(file, file.size);
    });
    note(() => `${path} at ${letterAt(machine.site)} is ${kind}`);
  }
}

/** Zeroes each value at all running members but one, which is a different one from value to value. */
export function damageAllButOneCopy(machines: readonly Machine[]): void {
  for (const machine of machines) {
    const doomed = listStored(machine).filter(
      ({ valueHash }) => valueHash.charCodeAt(0) % machines.length !== machine.site,
    );
    for (const [name, versions] of Map.groupBy(doomed, ({ file }) => file.name)) {
      const file = machine.disk.files.get(`${dataDirectory}/${name}`);
      if (file === undefined) continue;
      changeValues(machine, file, () => {
        for (const version of versions)
          file.bytes.subarray(version.offset, version.offset + sizeInFile(version)).fill(0);
      });
    }
    note(() => `${doomed.length} values at ${letterAt(machine.site)} are zeroed`);
  }
}

function changeValues(machine: Machine, file: File, change: () => void): void {
  const before = Buffer.from(file.bytes);
  change();
  machine.copies.noteDamage(before, Buffer.from(file.bytes));
  machine.mayLackValues = true;
}

/** The member then has to fetch everything. Its disk is marked, unlike one that is emptied as a whole. */
export function deleteStoreFiles(machine: Machine): void {
  for (const [path] of [...listFiles(machine, ".values"), ...listFiles(machine, ".index")]) {
    machine.disk.files.delete(path);
    machine.isDamaged = true;
  }
  machine.copies.forgetAll();
  note(() => `the store's files at ${letterAt(machine.site)} are deleted`);
}

function listFiles({ disk }: Machine, ending: string): [string, File][] {
  return [...disk.files].filter(([path, { size }]) => path.endsWith(ending) && size > 0);
}

/** @returns the byte's position */
function flipBit({ bytes }: File, end: number): number {
  const at = random().integer(0, end - 1);
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random().integer(0, 7)), at);
  return at;
}
