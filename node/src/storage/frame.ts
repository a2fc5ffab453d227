/** Frames: the data that one write makes durable. The layout is in format.ts. */
import { crc32 } from "node:zlib";
import type { Entry } from "../consensus/state/entry.ts";
import { maskBlock, maskKeyBytes, unmaskBlock } from "./mask.ts";

/** `entries` replace all entries after index `after`. */
export type Run<Item> = { readonly after: number; readonly entries: readonly Item[] };
/** An entry as stored on the disk, not verified yet. */
export type StoredEntry = { readonly bytes: Uint8Array; readonly hash: Uint8Array };

/** Marker, body length, CRC. `encodeFrame` leaves space for it, and `sealFrame` fills it in. */
export const frameHeaderBytes = 12;
const runHeaderBytes = 10;
const entryHeaderBytes = 36;
const hashBytes = 32;

/** Splits runs into groups whose frames have at most `bytesMax` bytes, or hold a single entry. */
export function splitIntoFrames(
  runs: readonly Run<Entry>[],
  bytesMax: number,
): (readonly Run<Entry>[])[] {
  if (frameBytes(runs) <= bytesMax) return [runs];
  let group: Run<Entry>[] = [];
  let sizeBytes = frameHeaderBytes;
  const groups = [group];
  for (const run of runs) {
    let first = 0;
    sizeBytes += runHeaderBytes;
    for (const [index, entry] of run.entries.entries()) {
      const entryBytes = entryHeaderBytes + entry.bytes.length;
      if (sizeBytes + entryBytes > bytesMax && (index > first || group.length > 0)) {
        group.push(sliceRun(run, first, index));
        group = [];
        groups.push(group);
        first = index;
        sizeBytes = frameHeaderBytes + runHeaderBytes;
      }
      sizeBytes += entryBytes;
    }
    group.push(sliceRun(run, first, run.entries.length));
  }
  return groups;
}

function sliceRun(run: Run<Entry>, first: number, end: number): Run<Entry> {
  return { after: run.after + first, entries: run.entries.slice(first, end) };
}

function findRunsOffset(isMasked: boolean): number {
  return frameHeaderBytes + (isMasked ? maskKeyBytes : 0);
}

export function frameBytes(runs: readonly Run<Entry>[], isMasked = false): number {
  let bytes = findRunsOffset(isMasked);
  for (const { entries } of runs) {
    bytes += runHeaderBytes;
    for (const entry of entries) bytes += entryHeaderBytes + entry.bytes.length;
  }
  return bytes;
}

/**
 * Fills `target`, which must have exactly `frameBytes(runs, isMasked)` bytes, except for the frame's header.
 */
export function encodeFrame(target: Buffer, runs: readonly Run<Entry>[], isMasked = false): void {
  let offset = findRunsOffset(isMasked);
  for (const { after, entries } of runs) {
    target.writeUIntBE(after, offset, 6);
    target.writeUInt32BE(entries.length, offset + 6);
    offset += runHeaderBytes;
    for (const entry of entries) {
      target.writeUInt32BE(entry.bytes.length, offset);
      target.write(entry.hash, offset + 4, hashBytes, "hex");
      target.set(entry.bytes, offset + entryHeaderBytes);
      offset += entryHeaderBytes + entry.bytes.length;
    }
  }
  if (isMasked) maskBlock(target.subarray(frameHeaderBytes));
}

/**
 * Writes the header. It contains the segment's marker, so a frame that moves to
 * another segment is sealed again.
 */
export function sealFrame(frame: Buffer, marker: number): void {
  frame.writeUInt32BE(marker, 0);
  frame.writeUInt32BE(frame.length - frameHeaderBytes, 4);
  frame.writeUInt32BE(frameCrc(frame), 8);
}

function frameCrc(frame: Buffer): number {
  return crc32(frame.subarray(frameHeaderBytes), crc32(frame.subarray(4, 8)));
}

export type FrameFault = {
  readonly reason: string;
  readonly expectedCrc?: number;
  readonly actualCrc?: number;
};
export type FrameCheck =
  | { readonly kind: "frame"; readonly end: number }
  | { readonly kind: "end" }
  | { readonly kind: "fault"; readonly fault: FrameFault };

/** Checks whether the bytes at `offset` are a complete frame, only zeros (`end`), or something else. */
export function checkFrame(source: Buffer, offset: number, marker: number): FrameCheck {
  if (isZeroFrom(source, offset)) return { kind: "end" };
  const fault = (reason: string): FrameCheck => ({ kind: "fault", fault: { reason } });
  if (source.length - offset < frameHeaderBytes) return fault("the frame's header is incomplete");
  if (source.readUInt32BE(offset) !== marker) return fault("no frame begins here");
  const end = offset + frameHeaderBytes + source.readUInt32BE(offset + 4);
  if (end > source.length)
    return fault(`the frame should end at byte ${end}, but the file is shorter`);
  const frame = source.subarray(offset, end);
  const expectedCrc = frame.readUInt32BE(8);
  const actualCrc = frameCrc(frame);
  if (expectedCrc === actualCrc) return { kind: "frame", end };
  return {
    kind: "fault",
    fault: { reason: "the frame's CRC does not match", expectedCrc, actualCrc },
  };
}

/** Finds the first complete frame that begins after `offset`; null if there is none. */
export function findNextFrame(
  source: Buffer,
  offset: number,
  marker: number,
): { readonly at: number; readonly end: number } | null {
  const needle = Buffer.alloc(4);
  needle.writeUInt32BE(marker);
  for (let candidate = source.indexOf(needle, offset + 1); candidate >= 0;) {
    const check = checkFrame(source, candidate, marker);
    if (check.kind === "frame") return { at: candidate, end: check.end };
    candidate = source.indexOf(needle, candidate + 1);
  }
  return null;
}

/** The runs in a whole frame, as views into it; `null` when it holds something else. Unmasks it in place. */
export function readRuns(frame: Buffer, isMasked = false): Run<StoredEntry>[] | null {
  const runs: Run<StoredEntry>[] = [];
  if (isMasked) unmaskBlock(frame.subarray(frameHeaderBytes));
  let offset = findRunsOffset(isMasked);
  while (offset < frame.length) {
    if (frame.length - offset < runHeaderBytes) return null;
    const after = frame.readUIntBE(offset, 6);
    const count = frame.readUInt32BE(offset + 6);
    const entries: StoredEntry[] = [];
    offset += runHeaderBytes;
    while (entries.length < count) {
      if (frame.length - offset < entryHeaderBytes) return null;
      const end = offset + entryHeaderBytes + frame.readUInt32BE(offset);
      if (end > frame.length) return null;
      entries.push({
        hash: view(frame, offset + 4, offset + 4 + hashBytes),
        bytes: view(frame, offset + entryHeaderBytes, end),
      });
      offset = end;
    }
    runs.push({ after, entries });
  }
  return runs;
}

/** Always returns a plain Uint8Array, so that entries have the same type wherever they come from. */
function view(source: Buffer, start: number, end: number): Uint8Array {
  return new Uint8Array(source.buffer, source.byteOffset + start, end - start);
}

const zeros = Buffer.alloc(65_536);

export function isZeroFrom(source: Buffer, from: number): boolean {
  for (let offset = from; offset < source.length; offset += zeros.length) {
    const end = Math.min(offset + zeros.length, source.length);
    if (source.compare(zeros, 0, end - offset, offset, end) !== 0) return false;
  }
  return true;
}
