/**
 * How one member reads the chain for a source. It returns what it saw after the cursor, or that the chain has gone
 * back. Nothing that matters is stored between two polls, so a restart loses nothing.
 */
import {
  createLogCache,
  fetchHeader,
  type LogCache,
  type LogFilter,
  type ReadPlan,
  type Rpc,
  readLogs,
  rememberEmpty,
} from "./logs.ts";
import type { Gone } from "./quorum.ts";
import { type LogReport, recentBlocks } from "./seals.ts";
import type { Block, ReadPosition } from "./tables.ts";

export type FollowedSource = LogFilter & {
  readonly version: number;
  /** Confirmed blocks, the newest first: the cursor's, and older ones. */
  readonly marks: Iterable<Block>;
  readonly startBlock: number;
  /** Blocks that other members have reported for this cursor, the oldest first. */
  readonly told: readonly number[];
  /** Without events, its position is reported after so many seconds of the chain. */
  readonly idleSeconds: number;
};

/** Far from the chain's end, members report the same blocks: multiples of this number. */
const stride = 100_000;
const othersMax = 16;

export type Head = {
  /** The newest block. */
  readonly head: Block;
  /** How many blocks one needs to be confirmed, including itself. */
  readonly confirmations: number;
  /** A block that this member has known for so long that its logs, and all older ones, are there. */
  readonly settled?: Block | undefined;
};

/** After a start, logs of blocks older than this count as there. */
const settledBlocks = 64;
/**
 * To report how far the chain is, so many blocks are read one by one. If there are more, the settled one is reported,
 * unless it is older than this: after a start, or where the chain's clock was set.
 */
const fewBlocks = 2;
const freshSeconds = 120;
/** Reading so many ranges again costs no more than to check that there is still nothing in them. */
const rangesCheap = 4;

export async function readSource(
  rpc: Rpc,
  { head, confirmations, settled }: Head,
  followed: FollowedSource,
  memory: LogCache = createLogCache(),
): Promise<{ readonly seen: LogReport } | { readonly gone: Gone } | null> {
  const { source, version, cursor, startBlock } = followed;
  const top = head.block - confirmations + 1;
  const next = Math.min(top, (Math.floor(Math.max(0, cursor.block) / stride) + 1) * stride);
  const empty = next < top ? await findLastBlockWithoutCode(rpc, followed, top) : 0;
  const to = Math.max(empty, next);
  // Read first, and again at the end. If both are the same, everything in between belongs to one chain.
  const last = to === head.block ? head : await fetchHeader(rpc, Math.max(0, to));
  const back = await findForkPoint(rpc, top, followed);
  if (last === null) return null;
  if (back !== null) return { gone: { source, version, back: Math.max(back, startBlock - 1) } };
  const first = cursor.upTo === undefined ? cursor.block + 1 : cursor.block;
  if (top < first) return null;

  const isDue = ({ timestamp }: Block) => timestamp - cursor.timestamp > followed.idleSeconds;
  const awaited = followed.told.filter((block) => block >= first && block <= to);
  const isWanted = isDue(last) || awaited.length > 0;
  const reading = await planReading(rpc, { head, settled }, { last, isWanted, cursor });
  const { logs, end, upTo, hash } =
    empty > next ? { logs: [], end: to } : await readLogs(rpc, followed, reading, memory);
  if (end < first) return null;
  const others = awaited.filter((block) => block <= end);
  const hasNews = logs.length > 0 || others.length > 0 || (end === to && to < top);
  const isCheap = end - cursor.block <= rangesCheap * memory.size.blocks();
  if (!hasNews && !isDue(last) && isCheap) return null;
  // Members see different heads. So they report the blocks with events, which they have in common, and those that
  // others have already reported.
  const events = logs.map(({ block }) => block).filter((block) => block > end - recentBlocks);
  const numbers = new Set([...others.slice(-othersMax), ...events, end]);
  const inOrder = [...numbers].sort((a, b) => a - b);
  const found = await Promise.all(inOrder.map((number) => fetchHeader(rpc, number)));
  const blocks = found.filter((one) => one !== null).map(toPosition);
  const newest = blocks.at(-1);
  if (blocks.length < found.length || newest === undefined) return null;

  const hashes = new Map(blocks.map((one) => [one.block, one.hash]));
  const isConsistent = logs.every(
    (one) => (hashes.get(one.block) ?? one.blockHash) === one.blockHash,
  );
  const again = await fetchHeader(rpc, to);
  if (again?.hash !== last.hash || !isConsistent || newest.hash !== (hash ?? newest.hash))
    return null;
  if (logs.length === 0 && upTo === undefined) rememberEmpty(followed, newest, memory);
  if (!hasNews && !isDue(newest)) return null;
  if (upTo !== undefined) blocks.splice(-1, 1, { ...newest, upTo });
  return { seen: { source, version, blocks, logs: [...logs] } };
}

/** @param isWanted whether to report `last` even without events */
async function planReading(
  rpc: Rpc,
  { head, settled }: Pick<Head, "head" | "settled">,
  { last, isWanted, cursor }: { last: Block; isWanted: boolean; cursor: ReadPosition },
): Promise<ReadPlan> {
  const to = last.block;
  // Another block may have taken its place a moment ago, and its logs may be missing.
  const isStillOnChain =
    settled !== undefined && (await fetchHeader(rpc, settled.block))?.hash === settled.hash;
  const old = Math.max(isStillOnChain ? settled.block : 0, head.block - settledBlocks);
  const isFresh = isStillOnChain && last.timestamp - settled.timestamp <= freshSeconds;
  const isFew = to - Math.max(old, cursor.block) <= fewBlocks;
  return { to, settled: old, wanted: isWanted && (isFew || !isFresh) ? to : 0 };
}

function toPosition({ block, hash, timestamp }: Block): ReadPosition {
  return { block, hash, timestamp };
}

/**
 * Skips the blocks from before the contract existed. They may be many millions, and have none of its events.
 *
 * @returns the last multiple of `stride` at which it had no code; a lower one if the endpoint keeps no old state
 */
async function findLastBlockWithoutCode(
  rpc: Rpc,
  { address, cursor }: FollowedSource,
  top: number,
) {
  let [without, having] = [
    Math.floor(Math.max(0, cursor.block) / stride),
    Math.floor(top / stride) + 1,
  ];
  while (having - without > 1) {
    const middle = Math.floor((without + having) / 2);
    const block = `0x${(middle * stride).toString(16)}`;
    const code = await rpc("eth_getCode", [address, block]).catch(() => null);
    if (code === "0x") without = middle;
    else having = middle;
  }
  return without * stride;
}

/**
 * @returns the newest mark that is still on the chain, if a newer one was replaced; null if all marks are still there,
 * as far as the chain goes: a shorter one may only lag
 * @throws Error if the endpoint lacks a block that is older than its newest
 */
async function findForkPoint(
  rpc: Rpc,
  top: number,
  { marks }: FollowedSource,
): Promise<number | null> {
  let isForked = false;
  for (const { block, hash } of marks) {
    if (block > top) continue;
    const found = await fetchHeader(rpc, block);
    if (found === null) throw new Error(`the endpoint knows newer blocks, and not ${block}`);
    if (found.hash === hash) return isForked ? block : null;
    isForked = true;
  }
  return isForked ? -1 : null;
}
