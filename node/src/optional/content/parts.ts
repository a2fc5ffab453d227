/**
 * Reads files part by part, so that neither verification nor a slow reader needs more than one part in memory.
 *
 * The holder of a file may change it, even between verification and the next read. So verification records each part's
 * digest.
 */
import { createHash } from "node:crypto";
import { computeCid, fileBytesMax } from "../../services/cid.ts";

/** The size of a part, between members and to clients. */
export const partBytes = 512 * 1_024;

/** Returns up to `partBytes` bytes starting at the offset. */
export type ReadPart = (offset: number) => Promise<Uint8Array>;

export type VerifiedFile = { readonly bytes: number; readonly digests: readonly string[] };

/**
 * @param onPart gets each part as it arrives, before the whole file is verified
 * @returns how many bytes the file has
 * @throws Error if the content does not match its name; and what `readPart` throws
 */
export async function verifyFile(
  name: string,
  readPart: ReadPart,
  onPart: (part: Uint8Array) => void = () => undefined,
): Promise<number> {
  let bytes = 0;
  async function* parts(): AsyncGenerator<Uint8Array> {
    for (;;) {
      const part = await readPart(bytes);
      bytes += part.length;
      if (bytes > fileBytesMax) throw new Error(`${name} exceeds the maximum file size`);
      onPart(part);
      yield part;
      if (part.length < partBytes) return;
    }
  }
  const actualCid = await computeCid(parts());
  if (actualCid !== name)
    throw new Error(`the file stored as ${name} has a different CID: ${actualCid}`);
  return bytes;
}

/**
 * Verifies the file, and records the digest of each part.
 * @throws like `verifyFile`
 */
export async function verifyAndDigest(name: string, readPart: ReadPart): Promise<VerifiedFile> {
  const digests: string[] = [];
  const recordDigest = (part: Uint8Array): void => {
    if (part.length > 0) digests.push(sha256Hex(part));
  };
  return { bytes: await verifyFile(name, readPart, recordDigest), digests };
}

export function streamVerifiedFile(
  { digests }: VerifiedFile,
  readPart: ReadPart,
): ReadableStream<Uint8Array> {
  let partIndex = 0;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        if (partIndex === digests.length) return controller.close();
        const part = await readPart(partIndex * partBytes);
        if (sha256Hex(part) !== digests[partIndex])
          throw new Error("the file changed after it was verified");
        partIndex += 1;
        controller.enqueue(part);
      },
    },
    { highWaterMark: 0 },
  );
}

const sha256Hex = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");
