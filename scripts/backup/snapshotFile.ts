/**
 * Opens the file of `etcdctl snapshot save` for reads at any position. Such a file is a multiple of 512 bytes, followed
 * by the SHA-256 of those bytes.
 */
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { copyStream, type Input, type SeekableInput } from "../store/input.ts";
import { createByteReader, DamageError } from "./frames.ts";

export type SnapshotFile = {
  /** Without the checksum. */
  readonly bytes: number;
  /** The database in an etcd's data directory has none. */
  readonly hasChecksum: boolean;
  readonly ticket: string;
  /** @throws DamageError if the bytes are not in the file, or have changed since it was opened */
  readAt(position: number, length: number): Buffer;
};

const sectorBytes = 512;
const checksumBytes = 32;
/** The unit in which a later read is compared with the first one. */
const blockBytes = 4_096;
const blocksAtOnce = 256;

/**
 * Decrypted bytes can be read only in order, so they are copied as those of a pipe are.
 * @throws DamageError
 */
export async function withSnapshotFile<Result>(
  input: Input,
  use: (file: SnapshotFile) => Promise<Result>,
): Promise<Result> {
  const { readAt } = input;
  if (readAt !== undefined) return await use(await checkFile({ ...input, readAt }));
  await using copy = await copyStream(input.read());
  return await use(await checkFile(copy));
}

async function checkFile(input: SeekableInput): Promise<SnapshotFile> {
  const { bytes, checksum, hash, blockSums } = await hashFile(input);
  if (checksum.length !== 0 && checksum.length !== checksumBytes)
    throw new DamageError("its end is missing, or it has bytes after its end");
  if (checksum.length > 0 && !hash.copy().digest().equals(checksum))
    throw new DamageError("its checksum is wrong");
  return {
    bytes,
    hasChecksum: checksum.length > 0,
    // The plain hash of a file is often stored where others can read it.
    ticket: hash.update("restore ticket").digest("hex"),
    readAt(position, length) {
      if (position + length > bytes) throw new DamageError("its end is missing");
      const start = position - (position % blockBytes);
      const end = Math.min(Math.ceil((position + length) / blockBytes) * blockBytes, bytes);
      const blocks = input.readAt(start, end - start);
      for (let offset = 0; offset < end - start; offset += blockBytes) {
        const sum = crc32(blocks.subarray(offset, offset + blockBytes));
        if (sum !== blockSums[(start + offset) / blockBytes])
          throw new DamageError("it changed while it was read");
      }
      return blocks.subarray(position - start, position - start + length);
    },
  };
}

/** The checksum is whatever follows the last whole sector. */
async function hashFile(input: Input) {
  const reader = createByteReader(input.read());
  const hash = createHash("sha256");
  const blockSums: number[] = [];
  for (let bytes = 0; ;) {
    const chunk = await reader.read(blocksAtOnce * blockBytes);
    const sectors = chunk.subarray(0, chunk.length - (chunk.length % sectorBytes));
    hash.update(sectors);
    bytes += sectors.length;
    for (let offset = 0; offset < sectors.length; offset += blockBytes)
      blockSums.push(crc32(sectors.subarray(offset, offset + blockBytes)));
    if (chunk.length < blocksAtOnce * blockBytes)
      return { bytes, checksum: chunk.subarray(sectors.length), hash, blockSums };
  }
}
