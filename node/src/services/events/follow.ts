/**
 * Reads the chain for one source at one member. The result is either what the member saw after the cursor, or a report
 * of a chain reorganization. No essential state is kept between polls, so a restart loses nothing.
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
import type { ReorgReport } from "./quorum.ts";
import { type LogReport, recentBlocks } from "./seals.ts";
import type { Block, ReadPosition } from "./tables.ts";

export type FollowedSource = LogFilter & {
  readonly version: number;
  /**
   * Previously confirmed blocks, newest first, starting with the cursor's block. They are used to detect
   * reorganizations.
   */
  readonly confirmedBlocks: Iterable<Block>;
  readonly startBlock: number;
  /** Blocks that other members have reported for this cursor, the oldest first. */
  readonly reportedBlocks: readonly number[];
  /** If there are no events, the position is reported after this many seconds of chain time. */
  readonly idleSeconds: number;
};

/** While far behind the head, members report multiples of this block number, so that their reports match. */
const blockStride = 100_000;
const peerBlocksMax = 16;

export type Head = {
  /** The newest block. */
  readonly head: Block;
  /** How many confirmations a block needs, counting the block itself. */
  readonly confirmations: number;
  /** A block that this member has known for long enough that the endpoint has its logs and all older logs. */
  readonly settled?: Block | undefined;
};

/** Until a settled block is known after a start, logs are assumed to be available this many blocks behind the head. */
const settledBlocks = 64;
/**
 * To report its position, a member reads up to this many blocks individually. If there are more, it reports the settled
 * block instead, unless that block is older than `freshSeconds`. That happens after a start, or if the chain's clock
 * was changed.
 */
const individualReadsMax = 2;
const freshSeconds = 120;
/** Reading up to this many ranges again costs no more than checking that they are still empty. */
const cheapRangesMax = 4;

export async function readSource(
  rpc: Rpc,
  { head, confirmations, settled }: Head,
  followed: FollowedSource,
  logCache: LogCache = createLogCache(),
): Promise<{ readonly logReport: LogReport } | { readonly reorgReport: ReorgReport } | null> {
  const { source, version, cursor, startBlock } = followed;
  const lastConfirmedBlock = head.block - confirmations + 1;
  const nextStrideEnd = Math.min(
    lastConfirmedBlock,
    (Math.floor(Math.max(0, cursor.block) / blockStride) + 1) * blockStride,
  );
  const lastBlockWithoutCode =
    nextStrideEnd < lastConfirmedBlock
      ? await findLastBlockWithoutCode(rpc, followed, lastConfirmedBlock)
      : 0;
  const to = Math.max(lastBlockWithoutCode, nextStrideEnd);
  // This header is fetched now, and again at the end. If both hashes match, everything read in between belongs to the
  // same fork.
  const lastHeader = to === head.block ? head : await fetchHeader(rpc, Math.max(0, to));
  const forkPoint = await findForkPoint(rpc, lastConfirmedBlock, followed);
  if (lastHeader === null) return null;
  if (forkPoint !== null)
    return { reorgReport: { source, version, back: Math.max(forkPoint, startBlock - 1) } };
  const firstBlock = cursor.upTo === undefined ? cursor.block + 1 : cursor.block;
  if (lastConfirmedBlock < firstBlock) return null;

  const isPositionReportDue = ({ timestamp }: Block) =>
    timestamp - cursor.timestamp > followed.idleSeconds;
  const peerReportedBlocks = followed.reportedBlocks.filter(
    (block) => block >= firstBlock && block <= to,
  );
  const isWanted = isPositionReportDue(lastHeader) || peerReportedBlocks.length > 0;
  const readPlan = await planReading(
    rpc,
    { head, settled },
    { last: lastHeader, isWanted, cursor },
  );
  const { logs, end, upTo, hash } =
    lastBlockWithoutCode > nextStrideEnd
      ? { logs: [], end: to }
      : await readLogs(rpc, followed, readPlan, logCache);
  if (end < firstBlock) return null;
  const peerBlocks = peerReportedBlocks.filter((block) => block <= end);
  const hasUpdates =
    logs.length > 0 || peerBlocks.length > 0 || (end === to && to < lastConfirmedBlock);
  const isCheapToReread = end - cursor.block <= cheapRangesMax * logCache.size.blocks();
  if (!hasUpdates && !isPositionReportDue(lastHeader) && isCheapToReread) return null;
  // Members see different heads. So each member reports the blocks with events, which all members have in common, and
  // the blocks that other members have already reported.
  const eventBlocks = logs.map(({ block }) => block).filter((block) => block > end - recentBlocks);
  const numbers = new Set([...peerBlocks.slice(-peerBlocksMax), ...eventBlocks, end]);
  const sortedNumbers = [...numbers].sort((a, b) => a - b);
  const headers = await Promise.all(sortedNumbers.map((number) => fetchHeader(rpc, number)));
  const blocks = headers.filter((item) => item !== null).map(toPosition);
  const newest = blocks.at(-1);
  if (blocks.length < headers.length || newest === undefined) return null;

  const hashes = new Map(blocks.map((item) => [item.block, item.hash]));
  const isConsistent = logs.every(
    (item) => (hashes.get(item.block) ?? item.blockHash) === item.blockHash,
  );
  const recheckedHeader = await fetchHeader(rpc, to);
  if (
    recheckedHeader?.hash !== lastHeader.hash ||
    !isConsistent ||
    newest.hash !== (hash ?? newest.hash)
  )
    return null;
  if (logs.length === 0 && upTo === undefined) rememberEmpty(followed, newest, logCache);
  if (!hasUpdates && !isPositionReportDue(newest)) return null;
  if (upTo !== undefined) blocks.splice(-1, 1, { ...newest, upTo });
  return { logReport: { source, version, blocks, logs: [...logs] } };
}

/** @param isWanted whether to report `lastHeader` even without events */
async function planReading(
  rpc: Rpc,
  { head, settled }: Pick<Head, "head" | "settled">,
  { last, isWanted, cursor }: { last: Block; isWanted: boolean; cursor: ReadPosition },
): Promise<ReadPlan> {
  const to = last.block;
  // A reorganization may have just replaced the settled block, and the logs of the new block may still be missing.
  const isStillOnChain =
    settled !== undefined && (await fetchHeader(rpc, settled.block))?.hash === settled.hash;
  const settledNumber = Math.max(isStillOnChain ? settled.block : 0, head.block - settledBlocks);
  const isFresh = isStillOnChain && last.timestamp - settled.timestamp <= freshSeconds;
  const isFew = to - Math.max(settledNumber, cursor.block) <= individualReadsMax;
  return { to, settled: settledNumber, requiredBlock: isWanted && (isFew || !isFresh) ? to : 0 };
}

function toPosition({ block, hash, timestamp }: Block): ReadPosition {
  return { block, hash, timestamp };
}

/**
 * Skips the blocks before the contract was deployed. There may be many millions of them, and they contain none of its
 * events.
 *
 * @returns the last multiple of `blockStride` at which the contract had no code; a lower multiple if the endpoint keeps
 * no historical state
 */
async function findLastBlockWithoutCode(
  rpc: Rpc,
  { address, cursor }: FollowedSource,
  lastConfirmedBlock: number,
) {
  let [strideWithoutCode, strideWithCode] = [
    Math.floor(Math.max(0, cursor.block) / blockStride),
    Math.floor(lastConfirmedBlock / blockStride) + 1,
  ];
  while (strideWithCode - strideWithoutCode > 1) {
    const middle = Math.floor((strideWithoutCode + strideWithCode) / 2);
    const block = `0x${(middle * blockStride).toString(16)}`;
    const code = await rpc("eth_getCode", [address, block]).catch(() => null);
    if (code === "0x") strideWithoutCode = middle;
    else strideWithCode = middle;
  }
  return strideWithoutCode * blockStride;
}

/**
 * @returns the newest previously confirmed block that is still on the chain, if a newer one was replaced; null if none
 * was replaced. Blocks beyond the endpoint's confirmed head are ignored, because the endpoint may just be lagging
 * @throws Error if the endpoint lacks a block that is older than its head
 */
async function findForkPoint(
  rpc: Rpc,
  lastConfirmedBlock: number,
  { confirmedBlocks }: FollowedSource,
): Promise<number | null> {
  let isForked = false;
  for (const { block, hash } of confirmedBlocks) {
    if (block > lastConfirmedBlock) continue;
    const header = await fetchHeader(rpc, block);
    if (header === null)
      throw new Error(`the RPC endpoint has newer blocks, but not block ${block}`);
    if (header.hash === hash) return isForked ? block : null;
    isForked = true;
  }
  return isForked ? -1 : null;
}
