/** Names files by their content, like `ipfs add --cid-version=1`. So any gateway and any IPFS node can check them. */
import { setImmediate as others } from "node:timers/promises";
import { z } from "../../framework/service.ts";

/** Also a file's name on disk, so it must not lead to another folder. */
export const cid = z.string().regex(/^baf[a-z2-7]{40,100}$/, "expected a CID of version 1: baf…");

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
  // Imported lazily: about a hundred modules, which a node without files never needs.
  const { importByteStream } = await import("ipfs-unixfs-importer");
  const { balanced } = await import("ipfs-unixfs-importer/layout");
  const discardingBlockstore = { put: async (cid: never) => cid };
  const pieces = content instanceof Uint8Array ? [content] : content;
  const { cid } = await importByteStream(asAsync(pieces), discardingBlockstore, {
    cidVersion: 1,
    rawLeaves: true,
    chunker: splitIntoBlocks,
    // Blocks reuse their memory, and a dozen hashes in one go would take some milliseconds.
    blockWriteConcurrency: 1,
    layout: balanced({ maxChildrenPerNode }),
  });
  return cid.toString();
}

async function* asAsync(pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>) {
  yield* pieces;
}

/**
 * Cuts a file into blocks, which are hashed one by one. Others have their turn after each: 64 MiB in one go
 * would take a third of a second, in which a leader would be silent.
 *
 * @returns views of the same memory, valid until the next one. New memory would cost more than the hash
 */
async function* splitIntoBlocks(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const block = new Uint8Array(chunkSize);
  let [filled, count] = [0, 0];
  for await (const piece of pieces) {
    for (let at = 0; at < piece.length; ) {
      const taken = piece.subarray(at, at + chunkSize - filled);
      block.set(taken, filled);
      at += taken.length;
      filled += taken.length;
      if (filled < chunkSize) continue;
      yield block;
      [filled, count] = [0, count + 1];
      await others();
    }
  }
  // An empty file has one empty block.
  if (filled > 0 || count === 0) yield block.subarray(0, filled);
  await others();
}
