/** Finds the frames in a directory's segments, without changing anything. */
import { closeSync, openSync, readdirSync, readFileSync, readSync } from "node:fs";
import { join } from "node:path";
import { orUnusable } from "./faults.ts";
import {
  formatVersion,
  nameOfSegment,
  readSegmentHeader,
  type SegmentHeader,
  segmentHeaderBytes,
  sequenceOf,
} from "./format.ts";
import {
  checkFrame,
  type FrameFault,
  findFrameBehind,
  type Run,
  readRuns,
  type StoredEntry,
} from "./frame.ts";
import { mayBeTorn } from "./tornWrite.ts";

/** A frame and its position. */
export type Placed = {
  readonly sequence: number;
  readonly at: number;
  readonly end: number;
  readonly runs: readonly Run<StoredEntry>[];
};

/** Where the valid data ends. Nothing from `at` on is used. */
export type Cut = {
  readonly sequence: number;
  readonly at: number;
  /** This looks like a write that was cut short: see tornWrite.ts. */
  readonly torn: boolean;
  readonly fault: FrameFault;
};

export type Scan = { readonly frames: readonly Placed[]; readonly cut: Cut | null };

/** Lets a scan pass over damage to entries that the snapshot has replaced. */
export type Covered = {
  /** The snapshot's index. */
  readonly index: number;
  readonly onSkipped?: (path: string, at: number) => void;
};

export function pathOfSegment(directory: string, sequence: number): string {
  return join(directory, nameOfSegment(sequence));
}

/** Ascending. */
export function sequencesIn(directory: string): number[] {
  const found = readdirSync(directory).map(sequenceOf);
  return found.filter((sequence) => sequence !== null).sort((a, b) => a - b);
}

/** @throws StorageError storage.versionUnknown, storage.unusable */
export function readHeaderOf(
  directory: string,
  sequence: number,
  version = formatVersion,
): SegmentHeader | null {
  const path = pathOfSegment(directory, sequence);
  const bytes = Buffer.alloc(segmentHeaderBytes);
  orUnusable(path, () => {
    const descriptor = openSync(path, "r");
    try {
      readSync(descriptor, bytes);
    } finally {
      closeSync(descriptor);
    }
  });
  const header = readSegmentHeader(bytes, path, version);
  return header?.sequence === sequence ? header : null;
}

/**
 * Reads frames in order until a frame or segment is missing or not valid.
 *
 * @param sequences ascending
 * @param firstSequence the segment with which the log begins
 */
export function scanSegments(
  directory: string,
  sequences: readonly number[],
  firstSequence: number,
  { version = formatVersion, covered }: { readonly version?: number; readonly covered?: Covered },
): Scan {
  const frames: Placed[] = [];
  for (const [position, sequence] of sequences.entries()) {
    const cut = (fault: FrameFault, at = 0, torn = false): Scan => {
      return { frames, cut: { sequence, at, torn, fault } };
    };
    const expected = firstSequence + position;
    if (sequence !== expected) return cut({ reason: `segment ${expected} is missing before it` });
    const header = readHeaderOf(directory, sequence, version);
    if (header === null) return cut({ reason: "the segment's header is damaged" });

    const next = sequences[position + 1];
    const end =
      next === undefined ? undefined : readHeaderOf(directory, next, version)?.previousEnd;
    const path = pathOfSegment(directory, sequence);
    const bytes = orUnusable(path, () => readFileSync(path));
    const isCovered = covered !== undefined && endsBy(frames.at(-1)?.runs, covered.index);
    const found = framesIn(bytes.subarray(0, end), header, isCovered ? covered.index : null);
    for (const at of found.skipped) covered?.onSkipped?.(path, at);
    // Push one by one: as arguments of one call, the frames of a long
    // segment would overflow the stack.
    for (const frame of found.frames) frames.push(frame);
    if (found.fault !== null) {
      const torn = next === undefined && mayBeTorn(bytes, found.end, header.marker);
      return cut(found.fault, found.end, torn);
    }
    if (end !== undefined && found.end < end) {
      return cut({ reason: `frames should reach to ${end}` }, found.end);
    }
  }
  return { frames, cut: null };
}

function framesIn(
  source: Buffer,
  { sequence, marker }: SegmentHeader,
  coveredIndex: number | null,
): { frames: Placed[]; skipped: number[]; end: number; fault: FrameFault | null } {
  const places: Span[] = [];
  const skipped: number[] = [];
  let end = segmentHeaderBytes;
  let check = checkFrame(source, end, marker);
  for (;;) {
    const place =
      check.kind === "frame"
        ? { at: end, end: check.end }
        : findRestart(source, { before: places.at(-1), marker, coveredIndex });
    if (place === null) break;
    if (place.at !== end) skipped.push(end);
    places.push(place);
    end = place.end;
    check = checkFrame(source, end, marker);
  }

  // Entries are views and may live long. Views of a copy do not keep the zeros in memory.
  const used = Buffer.from(new Uint8Array(source.subarray(0, end)).buffer);
  const frames: Placed[] = [];
  for (const place of places) {
    const runs = readRuns(used.subarray(place.at, place.end));
    if (runs === null) {
      const fault = { reason: "the frame holds no runs of entries" };
      return { frames, skipped, end: place.at, fault };
    }
    frames.push({ sequence, ...place, runs });
  }
  return { frames, skipped, end, fault: check.kind === "fault" ? check.fault : null };
}

type Span = { readonly at: number; readonly end: number };

/**
 * Finds the next frame after damage, if the snapshot covers the entries on both sides of the damage. That frame replaces
 * everything after the snapshot's last entry, so the damaged bytes held nothing that is still needed.
 *
 * @param before the segment's last frame before the damage
 */
function findRestart(
  source: Buffer,
  {
    before,
    marker,
    coveredIndex,
  }: { before: Span | undefined; marker: number; coveredIndex: number | null },
): Span | null {
  const runsIn = (span?: Span | null) =>
    (span && readRuns(source.subarray(span.at, span.end))) ?? [];
  if (coveredIndex === null || !endsBy(runsIn(before), coveredIndex)) return null;
  const next = findFrameBehind(source, before?.end ?? segmentHeaderBytes, marker);
  const [first] = runsIn(next);
  return first !== undefined && first.after <= coveredIndex ? next : null;
}

function endsBy(runs: readonly Run<StoredEntry>[] | undefined, index: number): boolean {
  return (runs ?? []).every(({ after, entries }) => after + entries.length <= index);
}
