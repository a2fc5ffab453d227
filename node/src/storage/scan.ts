/** Finds the frames in a directory's segments, without changing anything. */
import { closeSync, openSync, readdirSync, readFileSync, readSync } from "node:fs";
import { join } from "node:path";
import { withStorageErrors } from "./faults.ts";
import {
  formatSegmentName,
  formatVersion,
  parseSegmentName,
  readSegmentHeader,
  type SegmentHeader,
  segmentHeaderBytes,
} from "./format.ts";
import {
  checkFrame,
  type FrameFault,
  findNextFrame,
  type Run,
  readRuns,
  type StoredEntry,
} from "./frame.ts";
import { mayBeTorn } from "./tornWrite.ts";

/** A frame and its position: it occupies the bytes from `at` up to `end` of its segment. */
export type ScannedFrame = {
  readonly sequence: number;
  readonly at: number;
  readonly end: number;
  readonly runs: readonly Run<StoredEntry>[];
};

/** Where the valid data ends. Nothing from the byte offset `at` on is used. */
export type Cut = {
  readonly sequence: number;
  readonly at: number;
  /** This looks like a write that was cut short: see tornWrite.ts. */
  readonly isTorn: boolean;
  readonly fault: FrameFault;
};

export type Scan = { readonly frames: readonly ScannedFrame[]; readonly cut: Cut | null };

/** Lets a scan skip damage to entries that the snapshot has replaced. */
export type SnapshotCoverage = {
  /** The snapshot's index. */
  readonly index: number;
  readonly onSkipped?: (path: string, offset: number) => void;
};

export function segmentPath(directory: string, sequence: number): string {
  return join(directory, formatSegmentName(sequence));
}

/** Ascending. */
export function listSegments(directory: string): number[] {
  const sequences = readdirSync(directory).map(parseSegmentName);
  return sequences.filter((sequence) => sequence !== null).sort((a, b) => a - b);
}

/** @throws StorageError storage.versionUnknown, storage.unusable */
export function readHeader(
  directory: string,
  sequence: number,
  version = formatVersion,
): SegmentHeader | null {
  const path = segmentPath(directory, sequence);
  const bytes = Buffer.alloc(segmentHeaderBytes);
  withStorageErrors(path, () => {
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
  {
    version = formatVersion,
    covered,
  }: { readonly version?: number; readonly covered?: SnapshotCoverage },
): Scan {
  const frames: ScannedFrame[] = [];
  for (const [position, sequence] of sequences.entries()) {
    const cut = (fault: FrameFault, offset = 0, isTorn = false): Scan => {
      return { frames, cut: { sequence, at: offset, isTorn, fault } };
    };
    const expected = firstSequence + position;
    if (sequence !== expected) return cut({ reason: `segment ${expected} is missing before it` });
    const header = readHeader(directory, sequence, version);
    if (header === null) return cut({ reason: "the segment's header is damaged" });

    const next = sequences[position + 1];
    const end = next === undefined ? undefined : readHeader(directory, next, version)?.previousEnd;
    const path = segmentPath(directory, sequence);
    const bytes = withStorageErrors(path, () => readFileSync(path));
    const isCovered = covered !== undefined && endsBy(frames.at(-1)?.runs, covered.index);
    const scanned = scanFrames(bytes.subarray(0, end), header, isCovered ? covered.index : null);
    for (const offset of scanned.skipped) covered?.onSkipped?.(path, offset);
    // Push one by one: as arguments of one call, the frames of a long
    // segment would overflow the stack.
    for (const frame of scanned.frames) frames.push(frame);
    if (scanned.fault !== null) {
      const isTorn = next === undefined && mayBeTorn(bytes, scanned.end, header.marker);
      return cut(scanned.fault, scanned.end, isTorn);
    }
    if (end !== undefined && scanned.end < end) {
      return cut({ reason: `frames should end at byte ${end}` }, scanned.end);
    }
  }
  return { frames, cut: null };
}

function scanFrames(
  source: Buffer,
  { sequence, marker, isMasked }: SegmentHeader,
  coveredIndex: number | null,
): { frames: ScannedFrame[]; skipped: number[]; end: number; fault: FrameFault | null } {
  const spans: Span[] = [];
  const skipped: number[] = [];
  let end = segmentHeaderBytes;
  let check = checkFrame(source, end, marker);
  for (;;) {
    const span =
      check.kind === "frame"
        ? { at: end, end: check.end }
        : findFrameAfterDamage(source, { before: spans.at(-1), marker, isMasked, coveredIndex });
    if (span === null) break;
    if (span.at !== end) skipped.push(end);
    spans.push(span);
    end = span.end;
    check = checkFrame(source, end, marker);
  }

  // Entries are views into this buffer and may live long. Copy the used part, so that they do not keep the trailing
  // zeros in memory.
  const usedBytes = Buffer.from(new Uint8Array(source.subarray(0, end)).buffer);
  const frames: ScannedFrame[] = [];
  for (const span of spans) {
    const runs = readRuns(usedBytes.subarray(span.at, span.end), isMasked);
    if (runs === null) {
      const fault = { reason: "the frame does not contain valid runs of entries" };
      return { frames, skipped, end: span.at, fault };
    }
    frames.push({ sequence, ...span, runs });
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
function findFrameAfterDamage(
  source: Buffer,
  {
    before,
    marker,
    isMasked,
    coveredIndex,
  }: { before: Span | undefined; marker: number; isMasked: boolean; coveredIndex: number | null },
): Span | null {
  // Read a copy, so that the source stays masked.
  const readSpanRuns = (span?: Span | null) =>
    (span && readRuns(Buffer.from(source.subarray(span.at, span.end)), isMasked)) ?? [];
  if (coveredIndex === null || !endsBy(readSpanRuns(before), coveredIndex)) return null;
  const next = findNextFrame(source, before?.end ?? segmentHeaderBytes, marker);
  const [first] = readSpanRuns(next);
  return first !== undefined && first.after <= coveredIndex ? next : null;
}

function endsBy(runs: readonly Run<StoredEntry>[] | undefined, index: number): boolean {
  return (runs ?? []).every(({ after, entries }) => after + entries.length <= index);
}
