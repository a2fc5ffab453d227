/**
 * One member's files on disk, by CID. Callers must verify what they read, because the host may have changed the files.
 *
 * Files are masked like the store's (storage/mask.ts), so that ZFS cannot compress them. `CID.masked` has a random key,
 * and then the content under that key's AES-128-CTR stream. A file named `CID` alone has no mask.
 */
import { createCipheriv, randomBytes } from "node:crypto";
import { type FileHandle, open, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { writeDurably } from "../../lib/durableFile.ts";
import { makeFolder } from "../../lib/folder.ts";
import { listFiles } from "../../lib/folderSize.ts";
import { cid as cidSchema } from "../../services/cid.ts";
import { partBytes } from "./parts.ts";

/** Every function throws an Error if the store itself is not available. */
export type FileStore = {
  has(cid: string): Promise<boolean>;
  /** Returns up to `partBytes` bytes starting at the offset, unverified; null if this member does not have the file. */
  readPart(cid: string, offset: number): Promise<Uint8Array | null>;
  write(cid: string, parts: readonly Uint8Array[]): Promise<void>;
  delete(cid: string): Promise<void>;
  /** The names of the files that get a mask if they are written again. */
  listUnmasked(): Promise<readonly string[]>;
};

export const maskedSuffix = ".masked";
const keyBytes = 16;
const cipherBlockBytes = 16;

/** @param isMasking false while a member of 0.7.0 may still have to read the folder */
export function createDiskFileStore(folder: string, isMasking: () => boolean): FileStore {
  /** @throws Error if the name is not a CID, wherever it came from */
  const unmaskedPath = (cid: string) => join(folder, cidSchema.parse(cid));
  const maskedPath = (cid: string) => unmaskedPath(cid) + maskedSuffix;
  const exists = async (path: string) => (await nullIfMissing(stat(path))) !== null;
  // Readers try the unmasked file first, because it is deleted only after the masked one is complete.
  return {
    has: async (cid) => (await exists(unmaskedPath(cid))) || exists(maskedPath(cid)),
    readPart: async (cid, offset) =>
      (await readUnmaskedPart(unmaskedPath(cid), offset)) ??
      readMaskedPart(maskedPath(cid), offset),
    async write(cid, parts) {
      const options = { createdFolders: await makeFolder(folder) };
      if (!isMasking()) return await writeDurably(unmaskedPath(cid), parts, options);
      await writeDurably(maskedPath(cid), maskParts(parts), options);
      await rm(unmaskedPath(cid), { force: true });
    },
    async delete(cid) {
      for (const path of [unmaskedPath(cid), maskedPath(cid)]) await rm(path, { force: true });
    },
    listUnmasked: async () =>
      isMasking() ? (await listFiles(folder)).filter((name) => !name.endsWith(maskedSuffix)) : [],
  };
}

function* maskParts(parts: readonly Uint8Array[]): Generator<Uint8Array> {
  const key = randomBytes(keyBytes);
  const mask = openMask(key, 0);
  yield key;
  for (const part of parts) yield mask.update(part);
}

async function readUnmaskedPart(path: string, offset: number): Promise<Uint8Array | null> {
  await using file = await nullIfMissing(open(path));
  return file && (await readPartAt(file, offset));
}

async function readMaskedPart(path: string, offset: number): Promise<Uint8Array | null> {
  await using file = await nullIfMissing(open(path));
  if (file === null) return null;
  const { buffer: key } = await file.read(Buffer.alloc(keyBytes), 0, keyBytes, 0);
  return openMask(key, offset).update(await readPartAt(file, keyBytes + offset));
}

async function readPartAt(file: FileHandle, position: number): Promise<Uint8Array> {
  // Allocate without zeroing, because zeroing on the main thread would take longer than the read itself takes on an
  // I/O thread.
  const part = Buffer.allocUnsafeSlow(partBytes);
  const { bytesRead } = await file.read(part, 0, partBytes, position);
  return part.subarray(0, bytesRead);
}

/** @returns a cipher that masks or unmasks the content from `offset` on */
export function openMask(key: Uint8Array, offset: number) {
  const counter = Buffer.alloc(cipherBlockBytes);
  counter.writeBigUInt64BE(BigInt(Math.floor(offset / cipherBlockBytes)), 8);
  const cipher = createCipheriv("aes-128-ctr", key, counter);
  cipher.update(Buffer.alloc(offset % cipherBlockBytes));
  return cipher;
}

function nullIfMissing<Value>(reading: Promise<Value>): Promise<Value | null> {
  return reading.catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return null;
    throw error;
  });
}
