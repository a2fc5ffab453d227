/**
 * Distinguishes a torn write from damage at the end of the log.
 *
 * A torn write was never acknowledged, and may be dropped. A damaged frame may have been acknowledged. Both fail their
 * CRC, but a frame was certainly written completely if the next write had begun. It was almost certainly written
 * completely if only one bit is wrong, since a torn write lacks whole sectors. Any other damage to the last frame is
 * treated as a torn write.
 */
import { checkFrame, findNextFrame, frameHeaderBytes, isZeroFrom } from "./frame.ts";

/** True if the invalid frame at `frameStart` in the last segment may be a write that was cut short. */
export function mayBeTorn(source: Buffer, frameStart: number, marker: number): boolean {
  if (source.length - frameStart < frameHeaderBytes) return true;
  if (
    findNextFrame(source, frameStart, marker) !== null ||
    hasNextFrameBegun(source, frameStart, marker)
  )
    return false;
  const flippedOffset =
    findFlipInHeader(source, frameStart, marker) ?? findFlipInBody(source, frameStart, marker);
  // If only zeros follow, the write may have stopped just before a last byte with a single bit set.
  return flippedOffset === null || isZeroFrom(source, flippedOffset);
}

function hasNextFrameBegun(source: Buffer, frameStart: number, marker: number): boolean {
  const next = frameEnd(source, frameStart);
  if (next + 4 > source.length) return false;
  return source.readUInt32BE(frameStart) === marker && source.readUInt32BE(next) === marker;
}

/**
 * @returns the offset of the header byte in which flipping one bit makes the frame valid; null if there is no such byte
 */
function findFlipInHeader(source: Buffer, frameStart: number, marker: number): number | null {
  const trial = Buffer.from(source.subarray(frameStart));
  for (let offset = 0; offset < frameHeaderBytes; offset += 1) {
    const byte = trial.readUInt8(offset);
    for (let bit = 0; bit < 8; bit += 1) {
      trial.writeUInt8(byte ^ (1 << bit), offset);
      if (checkFrame(trial, 0, marker).kind === "frame") return frameStart + offset;
    }
    trial.writeUInt8(byte, offset);
  }
  return null;
}

const crcPolynomial = 0xedb88320;

/**
 * A CRC is linear: how a flipped bit changes it depends only on the bit's distance from the end. So one pass over the
 * distances finds the bit, without computing the CRC again.
 *
 * @returns the offset of that bit's byte; null if no single bit explains the CRC
 */
function findFlipInBody(source: Buffer, frameStart: number, marker: number): number | null {
  const check = checkFrame(source, frameStart, marker);
  if (check.kind !== "fault") return null;
  const { expectedCrc, actualCrc } = check.fault;
  if (expectedCrc === undefined || actualCrc === undefined) return null;
  const difference = expectedCrc ^ actualCrc;
  let change = 1;
  for (
    let offset = frameEnd(source, frameStart) - 1;
    offset >= frameStart + frameHeaderBytes;
    offset -= 1
  ) {
    for (let bit = 0; bit < 8; bit += 1) {
      change = (change >>> 1) ^ (change & 1 ? crcPolynomial : 0);
      if (change === difference) return offset;
    }
  }
  return null;
}

function frameEnd(source: Buffer, frameStart: number): number {
  return frameStart + frameHeaderBytes + source.readUInt32BE(frameStart + 4);
}
