/**
 * Decrypts the payload of an age file (https://age-encryption.org/v1) with Node's native cipher, which is several
 * times as fast as the library's. The library still parses and authenticates the header, and unwraps the file's key.
 */
import { createDecipheriv, createSecretKey, hkdfSync, type KeyObject } from "node:crypto";
import type { Decrypter } from "age-encryption";
import { type ByteReader, createByteReader } from "./frames.ts";

const tagBytes = 16;
const chunkBytes = 65_536 + tagBytes;
const nonceBytes = 16;
/** Enough for a hundred post-quantum recipients. */
const headerBytesMax = 262_144;

/** Yields only authenticated bytes. @throws Error if the file is changed or cut, or if no identity fits */
export async function* decryptAge(
  file: AsyncIterable<Uint8Array>,
  decrypter: Pick<Decrypter, "decryptHeader">,
): AsyncGenerator<Uint8Array, void> {
  await using input = createByteReader(file);
  const fileKey = await decrypter.decryptHeader(await readHeader(input));
  const nonce = await input.read(nonceBytes);
  const key = createSecretKey(Buffer.from(hkdfSync("sha256", fileKey, nonce, "payload", 32)));
  let chunk = await input.read(chunkBytes);
  for (let number = 0; ; number += 1) {
    const next = await input.read(chunkBytes);
    yield decryptChunk(key, chunk, number, next.length === 0);
    if (next.length === 0) return;
    chunk = next;
  }
}

/** The header ends with the line that begins with three dashes. */
async function readHeader(input: ByteReader): Promise<Buffer> {
  let [header, line] = ["", ""];
  while (header.length + line.length < headerBytesMax) {
    const character = (await input.read(1)).toString("latin1");
    if (character === "") break;
    line += character;
    if (character !== "\n") continue;
    header += line;
    if (line.startsWith("---")) return Buffer.from(header, "latin1");
    line = "";
  }
  throw new Error("its header has no end");
}

function decryptChunk(key: KeyObject, chunk: Buffer, number: number, isLast: boolean): Buffer {
  // Only the chunk of an empty file may be empty.
  if (chunk.length < tagBytes + Math.min(number, 1)) throw new Error("its last chunk is too short");
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(number, 5, 6);
  nonce.writeUInt8(Number(isLast), 11);
  const decipher = createDecipheriv("chacha20-poly1305", key, nonce, { authTagLength: tagBytes });
  decipher.setAuthTag(chunk.subarray(-tagBytes));
  const plaintext = decipher.update(chunk.subarray(0, -tagBytes));
  decipher.final();
  return plaintext;
}
