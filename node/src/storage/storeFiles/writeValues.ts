/** Writes verified values to given places in a value file, for a repair or a transfer. */
import { statSync } from "node:fs";
import type { Disk } from "../disk.ts";
import { writeInto } from "./dataFile.ts";
import { encodeValue, type ValueMasking } from "./valueMask.ts";

export type PlacedValue = {
  readonly offset: number;
  /** salt ‖ value. */
  readonly bytes: Uint8Array;
  /** Set if `bytes` is from a value file, and must be written without adding a mask. */
  readonly isVerbatim?: boolean;
};

/** Resolves once the values are durable. No other byte of the file changes. @throws the error of a write */
export type WriteValues = (path: string, values: readonly PlacedValue[]) => Promise<void>;

/** Each write waits for the device. So past the end of the file, a gap up to this size is filled with zeros. */
const gapBytesMax = 65_536;

export function createWriteValues(disk: Disk, masking: Readonly<ValueMasking>): WriteValues {
  /** Calls for one file take turns, because one call's gap may be the place of another call's value. */
  const lastWrites = new Map<string, Promise<void>>();

  return async (path, values) => {
    if (values.length === 0) return;
    const start = () => writeRuns(disk, path, values, masking.isOn);
    const written = lastWrites.get(path)?.then(start, start) ?? start();
    lastWrites.set(path, written);
    try {
      await written;
    } finally {
      if (lastWrites.get(path) === written) lastWrites.delete(path);
    }
  };
}

function writeRuns(
  disk: Disk,
  path: string,
  values: readonly PlacedValue[],
  isMasked: boolean,
): Promise<void> {
  return writeInto(disk, path, async (write) => {
    const fileBytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
    const runs: { start: number; end: number; parts: PlacedValue[] }[] = [];
    for (const value of values.toSorted((a, b) => a.offset - b.offset)) {
      const [run, end] = [runs.at(-1), value.offset + value.bytes.length];
      if (run !== undefined && value.offset - run.end <= (run.end < fileBytes ? 0 : gapBytesMax)) {
        run.end = end;
        run.parts.push(value);
      } else runs.push({ start: value.offset, end, parts: [value] });
    }
    for (const { start, end, parts } of runs)
      await write(joinParts(parts, start, end, isMasked), start);
  });
}

/** The values of one piece usually lie side by side in memory already, and need not be copied. */
function joinParts(
  parts: readonly PlacedValue[],
  start: number,
  end: number,
  isMasked: boolean,
): Uint8Array {
  const needsMask = ({ isVerbatim }: PlacedValue) => isMasked && isVerbatim !== true;
  const { buffer, byteOffset } = parts[0]?.bytes ?? new Uint8Array();
  const isInPlace = ({ bytes, offset }: PlacedValue) =>
    bytes.buffer === buffer && bytes.byteOffset - byteOffset === offset - start;
  const hasGaps = parts.reduce((sum, { bytes }) => sum + bytes.length, 0) !== end - start;
  if (!hasGaps && parts.every(isInPlace) && !parts.some(needsMask))
    return new Uint8Array(buffer, byteOffset, end - start);
  const joined = Buffer.alloc(end - start);
  for (const part of parts)
    encodeValue(part.bytes, joined.subarray(part.offset - start), needsMask(part));
  return joined;
}
