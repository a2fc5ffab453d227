/**
 * Decides which blocks are settled, and which of the newer ones are worth reading one by one. A block is settled once
 * the endpoint can be assumed to have its logs. That is a matter of time, not of the number of blocks after it.
 */
import { findBlockByAge } from "../../lib/blockSearch.ts";
import { fetchHeader, type ReadPlan, type Rpc } from "./logs.ts";
import type { Block } from "./tables.ts";

export type KnownBlocks = {
  /** The newest block. */
  readonly head: Block;
  /** A block that this member has known for long enough that the endpoint has its logs and all older logs. */
  readonly settled?: Block | undefined;
};

/**
 * A block is also settled once its timestamp is this far behind the head's. That matters after a start, and if the
 * chain's clock was changed. It is longer than the wait by the member's own clock, because an endpoint that is catching
 * up gets blocks faster than their timestamps suggest.
 */
const settledSeconds = 60;
/**
 * To report its position, a member reads up to `few` blocks one by one. If there are more, it reports the settled block
 * instead. Until it knows a settled block by its own clock, it reads up to `max`.
 */
const individualReads = { few: 2, max: 64 } as const;
/** To get events sooner, blocks are read one by one only if they are this far apart. Otherwise they settle first. */
const slowBlockSeconds = 2;

/**
 * @param span.last the last block to read
 * @param span.wantedBlock a block to report even without events; 0 if there is none
 */
export async function planReading(
  rpc: Rpc,
  { head, settled: known }: KnownBlocks,
  span: { readonly last: Block; readonly wantedBlock: number; readonly cursor: Block },
): Promise<ReadPlan> {
  const { last, wantedBlock, cursor } = span;
  const to = last.block;
  const isOld = ({ timestamp }: Block) => head.timestamp - timestamp >= settledSeconds;
  if (isOld(last)) return { to, settled: to, requiredBlock: 0 };
  // A reorganization may have just replaced the settled block, and the logs of the new block may still be missing.
  const isFresh =
    known !== undefined &&
    !isOld(known) &&
    (await fetchHeader(rpc, known.block))?.hash === known.hash;
  const settled = isFresh ? known : isOld(cursor) ? await findSettledByAge(rpc, head) : null;
  const start = settled !== null && settled.block > cursor.block ? settled : cursor;
  const { few, max } = individualReads;
  const slowBlocks = (last.timestamp - start.timestamp) / slowBlockSeconds;
  return {
    to,
    settled: settled?.block ?? 0,
    requiredBlock: wantedBlock - start.block <= (isFresh ? few : max) ? wantedBlock : 0,
    mayReadOneByOne: to - start.block <= Math.min(max, few + slowBlocks),
  };
}

function findSettledByAge(rpc: Rpc, head: Block): Promise<Block | null> {
  const withTime = (block: Block) => ({
    ...block,
    number: BigInt(block.block),
    timestampMs: 1_000 * block.timestamp,
  });
  return findBlockByAge(withTime(head), 1_000 * settledSeconds, async (number) => {
    const header = await fetchHeader(rpc, Number(number));
    return header === null ? null : withTime(header);
  });
}
