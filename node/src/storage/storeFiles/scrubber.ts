/**
 * Checks this member's files in the background, so that damage is repaired while other members still have their copies.
 *
 * A slow round reads the manifest, the index and all values, and is repeated for as long as the node runs. After a start, and when
 * damage is found, nothing is known about the rest of the disk. The value files then count as unchecked, and a fast
 * round checks them first.
 */
import { setTimeout as pause } from "node:timers/promises";
import { runInTurns } from "../../runtime/lib/runInTurns.ts";
import type { Count, Log } from "../../runtime/ports.ts";
import { filterRetained, type Keyspace } from "../../store/keyspace.ts";
import { type Steps, waitFor } from "../../store/steps.ts";
import { type StoredVersion, sizeInFile } from "../../store/storedValues.ts";
import { isSystemError } from "../faults.ts";
import { batchesInFileOrder, groupByFile } from "./cleaning.ts";
import { FileReader } from "./dataFile.ts";
import { listPieces, type Manifest } from "./manifest.ts";
import { matchesPiece } from "./readIndex.ts";
import type { Retention } from "./retention.ts";
import type { ValueFiles } from "./valueFiles.ts";
import type { OpenValueFile } from "./valueReader.ts";
import type { PlacedValue, WriteValues } from "./writeValues.ts";

export type Scrubber = {
  /** Starts the round that is due, if any. */
  run(data: Keyspace): void;
  /** Marks the value files as unchecked. @param suspects files with damage, which are checked first */
  requestCheck(suspects?: readonly OpenValueFile[]): void;
  /** Like `requestCheck`, for values that may never have reached this disk. */
  requestFetch(isAwaited: Scrubber["isAwaited"], files?: readonly OpenValueFile[]): void;
  /** Whether this value's absence is no sign of damage. That ends once all files are checked. */
  isAwaited(version: StoredVersion): boolean;
  /**
   * Call this when the store is replaced.
   * @param missingCount the number of values that did not arrive, if all others have just been verified; otherwise null
   */
  reset(missingCount: number | null): void;
  /** Ends the round, because the store is about to be replaced or the node stops. */
  cancel(): void;
  uncheckedBytes(): number;
  /** The time since the last round ended, or since the start if none has. */
  ageMs(): number;
};

export type ScrubberOptions = {
  readonly directory: string;
  readonly values: ValueFiles;
  readonly writeValues: WriteValues;
  readonly retention: Pick<Retention, "inUse">;
  /** The values that could not be repaired. They are retried elsewhere. */
  readonly unavailable: ReadonlySet<StoredVersion>;
  readonly lastManifest: () => Manifest | null;
  /** Checks the file that holds the manifest, and has it written again if necessary. */
  readonly checkManifest: () => void;
  readonly onIndexDamaged: (name: string) => void;
  readonly log: Pick<Log, "debug" | "warn">;
  readonly count: Count;
};

const fastBytesPerMs = 100_000;
const slowBytesPerMs = 4_000;
const betweenRoundsMs = 60_000;
/** Listing the values of some files takes a pass over all keys, and keeps those values' records in memory. */
const filesAtOnce = 8;

type Round = ScrubberOptions & {
  readonly data: Keyspace;
  readonly bytesPerMs: number;
  /** The files that are left, with the number of bytes that are left in each. */
  readonly remaining: Map<OpenValueFile, number>;
};

export function createScrubber(options: ScrubberOptions): Scrubber {
  const { values, retention, log } = options;
  const unchecked = new Map<OpenValueFile, number>();
  const listFiles = () => [...retention.inUse()].flatMap((name) => values.find(name) ?? []);
  let running: Steps<void> | null = null;
  let awaited: Scrubber["isAwaited"][] = [];
  let endedMs = performance.now();

  function* checkSlowly(data: Keyspace): Steps<void> {
    options.checkManifest();
    yield* checkIndex(options);
    const remaining = new Map(listFiles().map((file) => [file, file.bytes]));
    yield* checkValues({ ...options, data, remaining, bytesPerMs: slowBytesPerMs });
  }

  function markChecked(): void {
    running = null;
    unchecked.clear();
    awaited = [];
    endedMs = performance.now();
  }

  function requestCheck(suspects: readonly OpenValueFile[] = []): void {
    const isFirst = unchecked.size === 0;
    if (isFirst) running = null;
    for (const file of isFirst ? [...suspects, ...listFiles()] : suspects) {
      if (unchecked.has(file)) continue;
      // If the current file has been deleted, whatever is appended to it is lost too.
      values.appender.endFile();
      unchecked.set(file, file.bytes);
    }
  }

  return {
    run(data) {
      const isDue = unchecked.size > 0 || performance.now() - endedMs >= betweenRoundsMs;
      if (running !== null || !isDue) return;
      const steps =
        unchecked.size === 0
          ? checkSlowly(data)
          : checkValues({ ...options, data, remaining: unchecked, bytesPerMs: fastBytesPerMs });
      running = steps;
      function onDone(): void {
        if (running !== steps) return;
        markChecked();
        log.debug({}, "finished checking all values on the disk");
      }
      runInTurns(steps, onDone, { isWanted: () => running === steps });
    },
    requestCheck,
    requestFetch(isAwaited, files) {
      awaited.push(isAwaited);
      requestCheck(files);
    },
    isAwaited: (version) => awaited.some((isAwaited) => isAwaited(version)),
    reset(missingCount) {
      markChecked();
      if (missingCount === 0) return;
      if (missingCount !== null) awaited.push(() => true);
      requestCheck();
    },
    cancel() {
      running = null;
    },
    uncheckedBytes: () => [...unchecked.values()].reduce((sum, bytes) => sum + bytes, 0),
    ageMs: () => performance.now() - endedMs,
  };
}

function* checkValues(round: Round): Steps<void> {
  const { data, remaining } = round;
  while (remaining.size > 0) {
    const files = [...remaining.keys()].slice(0, filesAtOnce);
    const byFile = yield* groupByFile(data, files);
    for (const file of files) {
      if (file.content.isDetached()) yield* writeAgain(file, round);
      yield* checkFile(file, byFile.get(file)?.versions ?? [], round);
      byFile.delete(file);
      remaining.delete(file);
    }
  }
}

function* checkFile(file: OpenValueFile, versions: StoredVersion[], round: Round): Steps<void> {
  const { data, values, unavailable, remaining, bytesPerMs, count } = round;
  for (const batch of batchesInFileOrder(versions)) {
    const due = filterRetained(data, batch).filter(
      (version) => version.file === file && !unavailable.has(version),
    );
    const [first] = due;
    if (first === undefined) continue;
    remaining.set(file, file.bytes - first.offset);
    yield* waitFor(values.reader.readWithRepair(due, () => undefined));
    const bytes = due.reduce((sum, version) => sum + sizeInFile(version), 0);
    count("store_checked_bytes_total", undefined, bytes);
    yield sleep(bytes / bytesPerMs);
  }
}

/** A deleted file stays readable while it is open. That may be the only copy, so it is saved before it is closed. */
function* writeAgain(file: OpenValueFile, round: Round): Steps<void> {
  const { data, values, writeValues, log, count } = round;
  const { path } = file.content;
  log.warn({ file: path }, "a value file has been deleted or replaced: writing it again");
  values.appender.endFile();
  yield* waitFor(values.appender.flush());
  const versions = (yield* groupByFile(data, [file])).get(file)?.versions ?? [];
  try {
    for (const batch of batchesInFileOrder(versions)) {
      const intact: PlacedValue[] = [];
      yield* waitFor(
        values.reader.readLocal(batch, ({ file: current, offset }, bytes) => {
          if (current === file) intact.push({ offset, bytes: Buffer.from(bytes) });
        }),
      );
      if (file.isDeleted) return;
      count("values_damaged_total", undefined, intact.length);
      yield* waitFor(writeValues(path, intact));
      count("values_repaired_total", undefined, intact.length);
    }
    file.content.close();
  } catch (error) {
    if (!isSystemError(error)) throw error;
    log.warn({ file: path, error }, "could not write the file: the next check tries again");
  }
}

function* checkIndex(options: ScrubberOptions): Steps<void> {
  const { directory, lastManifest, onIndexDamaged, count } = options;
  for (const file of lastManifest()?.index ?? []) {
    const content = new FileReader(directory, file.name);
    for (const piece of listPieces(file)) {
      const read = content.read(piece.offset, piece.length).finally(() => content.close());
      // A file may also fail because a newer index has replaced it, which `onIndexDamaged` ignores.
      if (!matchesPiece(piece, yield* waitFor(read))) return onIndexDamaged(file.name);
      count("store_checked_bytes_total", undefined, piece.length);
      yield sleep(piece.length / slowBytesPerMs);
    }
  }
}

function sleep(ms: number): Promise<undefined> {
  return pause(ms, undefined, { ref: false });
}
