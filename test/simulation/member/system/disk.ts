/**
 * One directory on a simulated disk, with a page cache.
 *
 * A change is visible at once, and durable later: when it is synced, or after five seconds. A power failure undoes
 * changes that are not durable, the latest first, separately for the directory's names and for each file. A write that
 * it interrupts reaches some of its sectors.
 */
import { cover } from "../coverage.ts";
import { nowMs, type Process, random } from "./scheduler.ts";

export type File = {
  /** The path under which it was created. */
  readonly path: string;
  readonly ino: number;
  /** Replaced or overwritten by each change. Longer than `size`, and zero behind it. */
  bytes: Buffer;
  size: number;
  /** Where the last whole write began. */
  lastWriteAt: number;
  readonly changes: Change[];
};

type Change = {
  readonly begunMs: number;
  durableMs: number;
  readonly undo: () => void;
  /** Repeats a part of the change after it was undone. */
  readonly tear?: () => void;
};

const sectorBytes = 512;
const writeBackMs = 5_000;

export class VirtualDisk {
  readonly files = new Map<string, File>();
  /** The time that a synced write takes, on average. */
  writeMs: number;
  /** The time that a read of the store's files takes, on average. */
  readMs: number;
  /** The room for this directory. */
  capacityBytes = Number.POSITIVE_INFINITY;
  /** The room that other directories take. */
  foreignBytes = 0;
  /** When its process last found it nearly full. */
  nearlyFullMs = Number.NEGATIVE_INFINITY;
  /** When its member last saw that its capacity is limited. */
  smallMs = Number.NEGATIVE_INFINITY;
  /** The share of reads of the store's files that fail with EIO. */
  readFailureShare = 0;
  hasFailedReads = false;
  /** Called as a write begins. */
  onWrite: ((path: string) => void) | null = null;
  /** Each write fails with EIO, and may have reached some of its sectors. */
  isFailing = false;
  #lastIno = 0;
  readonly #nameChanges: Change[] = [];

  constructor({ writeMs, readMs }: { readonly writeMs: number; readonly readMs: number }) {
    this.readMs = readMs;
    this.writeMs = writeMs;
  }

  drawWriteMs(): number {
    return this.writeMs * (0.5 + random().float());
  }

  usedBytes(): number {
    let used = 0;
    for (const { size } of this.files.values()) used += size;
    return used;
  }

  /** Whether no power failure can change the file's content. */
  isDurable(path: string): boolean {
    return this.files.get(path)?.changes.every(({ durableMs }) => durableMs <= nowMs()) ?? false;
  }

  /** Whether less is free than an eighth of the disk and the index. */
  isNearlyFull(): boolean {
    let neededBytes = this.usedBytes() + (this.capacityBytes + this.foreignBytes) / 8;
    for (const [path, { size }] of this.files) if (path.endsWith(".index")) neededBytes += size;
    return this.capacityBytes < Number.POSITIVE_INFINITY && neededBytes > this.capacityBytes;
  }

  /** @returns the time that a read of this file takes @throws EIO */
  beginRead({ path }: File): number {
    if (!/\.(values|index)$/.test(path)) return 0;
    if (this.readFailureShare > 0 && random().chance(this.readFailureShare)) {
      this.hasFailedReads = true;
      cover("failed read");
      throw systemError("EIO", "read");
    }
    return this.readMs * (0.5 + random().float());
  }

  create(path: string): File {
    this.#lastIno += 1;
    const file = {
      path,
      ino: this.#lastIno,
      bytes: Buffer.alloc(0),
      size: 0,
      lastWriteAt: 0,
      changes: [],
    };
    this.link({ [path]: file });
    return file;
  }

  /** Changes names in one step. Null removes a name. */
  link(names: Readonly<Record<string, File | null>>): void {
    const before = Object.keys(names).map((path) => [path, this.files.get(path) ?? null] as const);
    const apply = (pairs: readonly (readonly [string, File | null])[]) => {
      for (const [path, file] of pairs) {
        if (file === null) this.files.delete(path);
        else this.files.set(path, file);
      }
    };
    apply(Object.entries(names));
    record(this.#nameChanges, { undo: () => apply(before) });
  }

  /** @returns the number of bytes written, which is less than requested near the end of a full disk */
  write(file: File, data: Uint8Array, position: number): number {
    this.onWrite?.(file.path);
    const freeBytes = Math.max(0, this.capacityBytes - this.usedBytes());
    const length = Math.min(data.length, Math.max(0, file.size + freeBytes - position));
    if (length === 0 && data.length > 0) throw systemError("ENOSPC", "write");
    const bytes = Buffer.from(data.subarray(0, length));
    const { size, lastWriteAt } = file;
    reserve(file, position + length);
    const overwritten = Buffer.from(file.bytes.subarray(position, position + length));
    const tear = () => writeSomeSectors(file, bytes, position);
    if (this.isFailing) tear();
    else {
      file.bytes.set(bytes, position);
      file.size = Math.max(size, position + length);
      file.lastWriteAt = position;
    }
    const undo = () => {
      file.bytes.set(overwritten, position);
      Object.assign(file, { size, lastWriteAt });
    };
    record(file.changes, { undo, tear });
    if (this.isFailing) throw systemError("EIO", "write");
    return length;
  }

  truncate(file: File, size: number): void {
    const before = { bytes: file.bytes, size: file.size };
    file.bytes = Buffer.alloc(Math.max(size, before.bytes.length));
    before.bytes.copy(file.bytes, 0, 0, size);
    file.size = size;
    record(file.changes, { undo: () => Object.assign(file, before) });
  }

  /** Makes a file's changes durable, or those of the directory. @returns the time that this takes */
  sync(file: File | null): number {
    const durationMs = this.drawWriteMs();
    for (const change of file?.changes ?? this.#nameChanges) {
      change.durableMs = Math.min(change.durableMs, nowMs() + durationMs);
    }
    return durationMs;
  }

  /** Call this when the process that used the disk has ended. Without a power failure, the page cache stays. */
  crash(isPowerFailure: boolean): void {
    const files = new Set(this.files.values());
    loseLatest(this.#nameChanges, isPowerFailure);
    for (const file of this.files.values()) files.add(file);
    for (const { changes } of files) loseLatest(changes, isPowerFailure);
  }
}

export function systemError(code: string, syscall: string, path?: string): Error {
  return Object.assign(new Error(`${code}: ${syscall} ${path ?? ""}`), { code, syscall, path });
}

function record(changes: Change[], change: Pick<Change, "undo" | "tear">): void {
  const begunMs = nowMs();
  // A blocked process is ahead of the time at which it may be killed, so durable changes are kept for a while.
  while (changes[0] !== undefined && changes[0].durableMs < begunMs - 60_000) changes.shift();
  changes.push({ ...change, begunMs, durableMs: begunMs + writeBackMs });
}

function loseLatest(changes: Change[], isPowerFailure: boolean): void {
  const crashMs = nowMs();
  while ((changes.at(-1)?.begunMs ?? 0) > crashMs) changes.pop()?.undo();
  if (!isPowerFailure) return;
  const unsynced = changes.filter(({ durableMs }) => durableMs > crashMs);
  const lost = unsynced.slice(random().integer(0, unsynced.length));
  for (const change of lost.toReversed()) change.undo();
  lost[0]?.tear?.();
  changes.length = 0;
}

function writeSomeSectors(file: File, bytes: Buffer, position: number): void {
  if (file.path.endsWith(".values")) cover("torn values");
  if (file.path.endsWith(".index")) cover("torn index");
  const end = position + bytes.length;
  for (let from = position; from < end;) {
    const to = Math.min(end, (Math.floor(from / sectorBytes) + 1) * sectorBytes);
    if (random().chance(0.5)) {
      bytes.copy(file.bytes, from, from - position, to - position);
      file.size = Math.max(file.size, to);
    }
    from = to;
  }
}

function reserve(file: File, length: number): void {
  if (length <= file.bytes.length) return;
  const larger = Buffer.alloc(Math.max(length, 2 * file.bytes.length));
  file.bytes.copy(larger);
  file.bytes = larger;
}

/** The disk of each process that has one. */
export const mountedDisks = new WeakMap<Process, VirtualDisk>();
