/**
 * Keeps value files for clients that are still reading a long response or a backup, within limits of bytes and time.
 *
 * A hold pins the files in which its values are when it begins, and no later ones. Cleaning may move such a value to a
 * newer file, where it may be compacted. Before that file is deleted, the version is pointed back at its pinned copy.
 * So one hold never keeps more than the files that the store had at one time, however much is written.
 *
 * A client whose hold was ended can go on reading. It gets an error only when it reaches a value that is gone.
 */
import { runInTurns } from "../../runtime/lib/runInTurns.ts";
import type { Steps } from "../../store/steps.ts";
import { StoredVersion, type ValueHold } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { getOpenFile, type OpenValueFile, sizeOnDisk } from "./valueReader.ts";

/** Beyond the files of the largest hold, all holds together may keep this many bytes that the store does not use. */
const extraBytesMax = 134_217_728;
/** A hold lasts this long, plus the time that its values take at `bytesPerMsMin`. */
const baseMs = 600_000;
const bytesPerMsMin = 100;
const timerMsMax = 2 ** 31 - 1;
const versionsPerStep = 2_000;

export type ClientHoldsOptions = {
  readonly inUse: ReadonlySet<string>;
  /** Keeps every file that a version may refer to, until the returned function is called. */
  readonly holdAll: () => () => void;
  readonly onRelease: () => void;
};

type Hold = {
  /** The versions that were in each pinned file, with their offsets there. */
  readonly pins: Map<OpenValueFile, { versions: StoredVersion[]; offsets: number[] }>;
  readonly releaseAll: () => void;
  isBackup: boolean;
  timer?: NodeJS.Timeout;
};

export class ClientHolds {
  readonly #options: ClientHoldsOptions;
  /** Oldest first. */
  readonly #holds = new Set<Hold>();
  readonly #pinCounts = new Map<OpenValueFile, number>();
  /** Files that must stay until no held version points at them, in the order of the sweeps that will see to that. */
  #sweeping = new Set<string>();
  #unswept = new Set<string>();

  constructor(options: ClientHoldsOptions) {
    this.#options = options;
  }

  readonly open = (): ValueHold => {
    const hold: Hold = { pins: new Map(), releaseAll: this.#options.holdAll(), isBackup: false };
    this.#holds.add(hold);
    return {
      narrow: (lists, purpose) => {
        hold.isBackup = purpose === "backup";
        return this.#narrow(hold, lists);
      },
      release: () => this.#end(hold),
    };
  };

  listFiles(): string[] {
    const pinned = [...this.#pinCounts.keys()].map(({ name }) => name);
    return [...pinned, ...this.#sweeping, ...this.#unswept];
  }

  /** Call this when the store no longer uses a file. */
  noteRetired(name: string): void {
    if (this.#holds.size > 0) this.#scheduleSweep(name);
  }

  /** Ends holds until the files that only clients need take at most `bytesMax`: the oldest first, and backups last. */
  shrinkTo(bytesMax: number): void {
    const isRetired = ({ name }: OpenValueFile) => !this.#options.inUse.has(name);
    for (const hold of [...this.#holds].sort((a, b) => Number(a.isBackup) - Number(b.isBackup))) {
      if (sumSizes([...this.#pinCounts.keys()].filter(isRetired)) <= bytesMax) return;
      if ([...hold.pins.keys()].some(isRetired)) this.#end(hold);
    }
  }

  *#narrow(hold: Hold, lists: readonly (readonly Version[])[]): Steps<void> {
    let bytes = 0;
    for (const list of lists) {
      for (const [index, version] of list.entries()) {
        if ((index + 1) % versionsPerStep === 0) yield;
        if (!this.#holds.has(hold)) return;
        if (!(version instanceof StoredVersion)) continue;
        this.#pin(hold, version);
        bytes += version.valueBytes;
      }
    }
    const durationMs = Math.min(baseMs + bytes / bytesPerMsMin, timerMsMax);
    hold.timer = setTimeout(() => this.#end(hold), durationMs).unref();
    hold.releaseAll();
  }

  #pin({ pins }: Hold, version: StoredVersion): void {
    const file = getOpenFile(version);
    const pin = pins.get(file) ?? { versions: [], offsets: [] };
    pin.offsets.push(version.offset);
    if (pin.versions.push(version) > 1) return;
    pins.set(file, pin);
    this.#pinCounts.set(file, (this.#pinCounts.get(file) ?? 0) + 1);
  }

  #end(hold: Hold): void {
    if (!this.#holds.delete(hold)) return;
    clearTimeout(hold.timer);
    for (const file of hold.pins.keys()) {
      const count = (this.#pinCounts.get(file) ?? 0) - 1;
      if (count > 0) this.#pinCounts.set(file, count);
      else this.#pinCounts.delete(file);
      if (count === 0 && !this.#options.inUse.has(file.name)) this.#scheduleSweep(file.name);
    }
    hold.pins.clear();
    hold.releaseAll();
  }

  #scheduleSweep(name: string): void {
    const isIdle = this.#sweeping.size + this.#unswept.size === 0;
    this.#unswept.add(name);
    // Not at once, because a new store may take over a file that was just retired with the old one.
    if (isIdle) setImmediate(() => runInTurns(this.#sweep(), () => undefined));
  }

  *#sweep(): Steps<void> {
    while (this.#unswept.size > 0) {
      const sizes = [...this.#holds].map(({ pins }) => sumSizes([...pins.keys()]));
      this.shrinkTo(sizes.reduce((a, b) => Math.max(a, b), 0) + extraBytesMax);
      [this.#sweeping, this.#unswept] = [this.#unswept, new Set()];
      for (const hold of [...this.#holds]) yield* this.#returnToPins(hold);
      this.#sweeping.clear();
      this.#options.onRelease();
    }
  }

  *#returnToPins(hold: Hold): Steps<void> {
    for (const [file, { versions, offsets }] of hold.pins) {
      for (const [index, version] of versions.entries()) {
        if (index % versionsPerStep === 0) yield;
        if (!this.#holds.has(hold)) return;
        const current = getOpenFile(version);
        if (this.#pinCounts.has(current) || this.#options.inUse.has(current.name)) continue;
        version.file = file;
        version.offset = offsets[index] ?? 0;
      }
    }
  }
}

function sumSizes(files: readonly OpenValueFile[]): number {
  return files.reduce((sum, file) => sum + sizeOnDisk(file), 0);
}
