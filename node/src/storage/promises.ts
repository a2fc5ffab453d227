/**
 * The promise on the disk. Two slots are written in turn, so after an incomplete write or damage
 * the previous promise is still there. The layout is in format.ts.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import type { Promised } from "../consensus/effect.ts";
import { bootKey, term } from "../consensus/state/ids.ts";
import type { Count, Log } from "../runtime/ports.ts";
import { copyAside } from "./damagedFiles.ts";
import type { Disk, DiskFile } from "./disk.ts";
import { withStorageErrors } from "./faults.ts";
import { magics, preambleBytes, readPreamble, writePreamble } from "./format.ts";
import { isZeroFrom } from "./frame.ts";

const slotPositions = [0, 4096] as const;
const bodyBytes = 44;
const slotBytes = preambleBytes + bodyBytes + 4;

type Slot = { readonly generation: number; readonly promised: Promised };

export type PromiseFile = {
  readonly recovered: Promised | null;
  /** A slot is damaged, so `recovered` may not be the last promise that was made. */
  readonly isDamaged: boolean;
  /** Resolves once durable. After a rejection, call it again: the other slot is unchanged. */
  write(promised: Promised): Promise<void>;
  close(): Promise<void>;
};

/** @throws StorageError storage.versionUnknown, storage.unusable */
export function openPromises(options: {
  readonly directory: string;
  readonly disk: Disk;
  readonly log: Log;
  readonly count: Count;
}): PromiseFile {
  const { directory, disk, log, count } = options;
  const path = join(directory, "promises");
  const slots = readSlots(path);
  const damagedOffsets = slotPositions.filter((_, slotIndex) => slots[slotIndex] === "damaged");
  // A damaged slot stays until it is written again. One copy of it is enough.
  if (damagedOffsets.length > 0 && !existsSync(`${path}.damaged`)) copyAside(path, log);
  for (const offset of damagedOffsets) {
    count("journal_damaged_total");
    log.error(
      { file: path, offset },
      "a promise slot is damaged: using the other slot, if it holds a promise",
    );
  }
  let newest = findNewestSlot(slots);
  let file: DiskFile | null = null;

  return {
    recovered: newest?.slot.promised ?? null,
    isDamaged: damagedOffsets.length > 0,
    async write(promised) {
      file ??= await disk.open(path, "keep");
      const slot = { generation: (newest?.slot.generation ?? 0) + 1, promised };
      const slotIndex = newest?.slotIndex === 0 ? 1 : 0;
      await file.write(encodeSlot(slot), slotPositions[slotIndex]);
      newest = { slotIndex, slot };
    },
    async close() {
      await file?.close();
    },
  };
}

function readSlots(path: string): (Slot | "empty" | "damaged")[] {
  const bytes = withStorageErrors(path, () =>
    existsSync(path) ? readFileSync(path) : Buffer.alloc(0),
  );
  return slotPositions.map((position) => {
    const slot = bytes.subarray(position, position + slotBytes);
    return isZeroFrom(slot, 0) ? "empty" : (decodeSlot(slot, path) ?? "damaged");
  });
}

function findNewestSlot(
  slots: readonly (Slot | "empty" | "damaged")[],
): { slotIndex: number; slot: Slot } | null {
  let newest: { slotIndex: number; slot: Slot } | null = null;
  for (const [slotIndex, slot] of slots.entries()) {
    if (slot === "empty" || slot === "damaged") continue;
    if (newest === null || slot.generation > newest.slot.generation) newest = { slotIndex, slot };
  }
  return newest;
}

function encodeSlot({ generation, promised }: Slot): Buffer {
  const bytes = Buffer.alloc(slotBytes);
  writePreamble(bytes, magics.promises);
  bytes.writeUIntBE(generation, preambleBytes, 6);
  bytes.writeUIntBE(promised.term, preambleBytes + 6, 6);
  bytes.write(promised.leaderBootKey, preambleBytes + 12, 32, "hex");
  bytes.writeUInt32BE(slotCrc(bytes), preambleBytes + bodyBytes);
  return bytes;
}

function decodeSlot(bytes: Buffer, path: string): Slot | null {
  if (!readPreamble(bytes, magics.promises, path) || bytes.length < slotBytes) return null;
  if (bytes.readUInt32BE(preambleBytes + bodyBytes) !== slotCrc(bytes)) return null;
  return {
    generation: bytes.readUIntBE(preambleBytes, 6),
    promised: {
      term: term(bytes.readUIntBE(preambleBytes + 6, 6)),
      leaderBootKey: bootKey(bytes.toString("hex", preambleBytes + 12, preambleBytes + 44)),
    },
  };
}

function slotCrc(slot: Buffer): number {
  return crc32(slot.subarray(preambleBytes, preambleBytes + bodyBytes));
}
