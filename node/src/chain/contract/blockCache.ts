/** The state at a block's hash never changes, so the same read at the same block needs only one request. */

/** Returns the result of an earlier or running read with this block and key, or else calls `read`. */
export type BlockCache<Value> = (
  blockHash: string,
  key: string,
  read: () => Promise<Value>,
) => Promise<Value>;

const readsMax = 256;

/** Keeps the reads of the last block that was asked for. Failed reads are not kept. */
export function createBlockCache<Value>(): BlockCache<Value> {
  let last = { blockHash: "", reads: new Map<string, Promise<Value>>() };
  return (blockHash, key, read) => {
    if (last.blockHash !== blockHash || last.reads.size > readsMax)
      last = { blockHash, reads: new Map() };
    const { reads } = last;
    const earlier = reads.get(key);
    if (earlier !== undefined) return earlier;
    const reading = read();
    reads.set(key, reading);
    reading.catch(() => reads.delete(key));
    return reading;
  };
}
