/** Damage to the files on a machine's disk. */
import { letterAt } from "../names.ts";
import type { Machine } from "./cluster/machine.ts";
import type { File } from "./system/disk.ts";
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
  machine.hasUnseenDamage = machine.running !== null;
  note(() => `a bit flips in byte ${at} of ${path} at ${letterAt(machine.site)}`);
}

/** Flips bits in some files of values, truncates them or deletes them. The disk must not get marked for this. */
export function damageValues(machine: Machine): void {
  const share = random().pick([0.2, 0.5, 1]);
  for (const [path, file] of listFiles(machine, ".values")) {
    if (!random().chance(share)) continue;
    const kind = random().pick(["flipped", "flipped", "truncated", "deleted"] as const);
    if (kind === "deleted") machine.disk.files.delete(path);
    else if (kind === "truncated") {
      file.size = random().integer(0, file.size - 1);
      file.bytes.fill(0, file.size);
    } else for (let count = 0; count < 5; count += 1) flipBit(file, file.size);
    machine.mayLackValues = true;
    machine.hasUnseenDamage = machine.running !== null;
    note(() => `${path} at ${letterAt(machine.site)} is ${kind}`);
  }
}

/** The member then has to fetch everything. Its disk is marked, unlike one that is emptied as a whole. */
export function deleteStoreFiles(machine: Machine): void {
  for (const [path] of [...listFiles(machine, ".values"), ...listFiles(machine, ".index")]) {
    machine.disk.files.delete(path);
    machine.isDamaged = true;
  }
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
