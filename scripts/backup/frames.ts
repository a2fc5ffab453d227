/** Splits a stream of bytes into the frames of a backup, or of its download. */
import { frameBytesMax, frameHeadBytes } from "../../node/src/runtime/backup/format.ts";

/** The content of a file is not what its format demands. The message completes the sentence "FILE is damaged: …". */
export class DamageError extends Error {
  override readonly name = "DamageError";
}

/** Disposal stops the stream. */
export type ByteReader = AsyncDisposable & {
  /** @returns fewer bytes only at the end of the stream */
  read(length: number): Promise<Buffer>;
};

export function createByteReader(chunks: AsyncIterable<Uint8Array>): ByteReader {
  const iterator = chunks[Symbol.asyncIterator]();
  let rest: Uint8Array = new Uint8Array(0);
  return {
    async read(length) {
      const pieces: Uint8Array[] = [];
      for (let missing = length; missing > 0;) {
        if (rest.length === 0) {
          const next = await iterator.next();
          if (next.done === true) break;
          rest = next.value;
        }
        const piece = rest.subarray(0, missing);
        pieces.push(piece);
        rest = rest.subarray(piece.length);
        missing -= piece.length;
      }
      const [first] = pieces;
      if (first === undefined || pieces.length > 1) return Buffer.concat(pieces);
      return Buffer.from(first.buffer, first.byteOffset, first.length);
    },
    [Symbol.asyncDispose]: async () => void (await iterator.return?.()),
  };
}

export type Frame<Kind> = { readonly kind: Kind; readonly head: Buffer; readonly content: Buffer };

/** @throws DamageError, also at the end of the stream, because every stream ends with a frame that says so */
export async function readFrame<Kind>(
  input: ByteReader,
  kinds: readonly Kind[],
): Promise<Frame<Kind>> {
  const head = await input.read(frameHeadBytes);
  if (head.length < frameHeadBytes) throw new DamageError("its end is missing");
  const [kind, length] = [kinds[head.readUInt8(0)], head.readUInt32BE(1)];
  if (kind === undefined || length > frameBytesMax) throw new DamageError("a frame is invalid");
  const content = await input.read(length);
  if (content.length < length) throw new DamageError("its end is missing");
  return { kind, head, content };
}
