/** Names files by their content, like `ipfs add --cid-version=1`. So any gateway and any IPFS node can check them. */
import { setImmediate as others } from "node:timers/promises";
import { z } from "../framework/service.ts";

/** A CID is also the file's name on disk, so the pattern must rule out path traversal. */
export const cid = z.string().regex(/^baf[a-z2-7]{40,100}$/, "expected a CID of version 1: baf…");

export const fileBytesMax = 64 * 1_048_576;

/** Kubo's defaults. CIDs depend on them. */
export const chunkSize = 262_144;
export const maxChildrenPerNode = 174;

/**
 * @param content whole, or in pieces of any size
 * @returns "bafk…" for a file of one block, "bafy…" for a larger one
 */
export async function computeCid(
  content: Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<string> {
  // Imported lazily, because the importer loads about a hundred modules that a node without files never needs.
  const { importByteStream } = await import("ipfs-unixfs-importer");
  const { balanced } = await import("ipfs-unixfs-importer/layout");
  const discardingBlockstore = { put: async (cid: never) => cid };
  const pieces = content instanceof Uint8Array ? [content] : content;
  const { cid } = await importByteStream(asAsync(pieces), discardingBlockstore, {
    cidVersion: 1,
    rawLeaves: true,
    chunker: splitIntoBlocks,
    // One block at a time, because all blocks share one buffer, and hashing a dozen blocks without yielding would take
    // several milliseconds.
    blockWriteConcurrency: 1,
    layout: balanced({ maxChildrenPerNode }),
  });
  return cid.toString();
}

async function* asAsync(pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>) {
  yield* pieces;
}

/**
 * Splits a file into blocks, which are hashed one by one. It yields to the event loop after each block, because hashing
 * 64 MiB without a break would stall a leader's heartbeats for a third of a second.
 *
 * @returns views of one shared buffer, each valid until the next block is requested. Allocating a new buffer would cost
 * more than hashing it
 */
async function* splitIntoBlocks(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const block = new Uint8Array(chunkSize);
  let [filledBytes, blockCount] = [0, 0];
  for await (const piece of pieces) {
    for (let offset = 0; offset < piece.length;) {
      const slice = piece.subarray(offset, offset + chunkSize - filledBytes);
      block.set(slice, filledBytes);
      offset += slice.length;
      filledBytes += slice.length;
      if (filledBytes < chunkSize) continue;
      yield block;
      [filledBytes, blockCount] = [0, blockCount + 1];
      await others();
    }
  }
  // An empty file has one empty block.
  if (filledBytes > 0 || blockCount === 0) yield block.subarray(0, filledBytes);
  await others();
}
