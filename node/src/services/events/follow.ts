/**
 * Reads the chain for one source at one member. The result is either what the member saw after the cursor, or a report
 * of a chain reorganization. No essential state is kept between polls, so a restart loses nothing.
 */
import {
  createLogCache,
  fetchHeader,
  type LogCache,
  type LogFilter,
  type Rpc,
  readLogs,
  rememberEmpty,
} from "./logs.ts";
import type { ReorgReport } from "./quorum.ts";
import { type KnownBlocks, planReading } from "./readPlan.ts";
import type { Log, LogReport } from "./seals.ts";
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

export type Head = KnownBlocks & {
  /** How many confirmations a block needs, counting the block itself. */
  readonly confirmations: number;
};

export type Observation =
  /** `hasMore`: there are probably more events than this report holds. */
  | { readonly logReport: LogReport; readonly hasMore: boolean }
  | { readonly reorgReport: ReorgReport };

/**
 * The chain may well revert blocks that are this recent. So members compare each such block that has events, and can
 * rewind to it.
 */
const recentSeconds = 128;
/** Limits the size of a report. */
const eventBlocksMax = 64;
const headersAtOnce = 8;
/** Reading up to this many ranges again costs no more than checking that they are still empty. */
const cheapRangesMax = 4;

export async function readSource(
  rpc: Rpc,
  { head, confirmations, settled }: Head,
  followed: FollowedSource,
  logCache: LogCache = createLogCache(),
): Promise<Observation | null> {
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
  const wantedBlock = isPositionReportDue(lastHeader) ? to : (peerReportedBlocks.at(-1) ?? 0);
  const readPlan = await planReading(
    rpc,
    { head, settled },
    { last: lastHeader, wantedBlock, cursor },
  );
  const { logs, end, upTo, hash, isFull } =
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
  const blocks = await fetchReportedBlocks(rpc, [...peerBlocks.slice(-peerBlocksMax), end], logs);
  const newest = blocks?.at(-1);
  if (blocks === null || newest === undefined) return null;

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
  const isBehind = to < lastConfirmedBlock || end < Math.min(to, readPlan.settled);
  const hasMore = isFull === true || (logs.length > 0 && isBehind);
  return { logReport: { source, version, blocks, logs: [...logs] }, hasMore };
}

/**
 * Fetches the headers of the blocks to report, oldest first: all of `required`, and the recent blocks with events.
 *
 * @returns null if the endpoint lacks one of them
 */
async function fetchReportedBlocks(
  rpc: Rpc,
  required: readonly number[],
  logs: readonly Log[],
): Promise<ReadPosition[] | null> {
  const unfetched = [...new Set(logs.map(({ block }) => block))]
    .filter((block) => !required.includes(block))
    .slice(-eventBlocksMax);
  const fetchAll = (numbers: readonly number[]) =>
    Promise.all(numbers.map((number) => fetchHeader(rpc, number)));
  const headers = await fetchAll([...new Set(required)]);
  const endTimestamp = Math.max(...headers.map((header) => header?.timestamp ?? 0));
  while (unfetched.length > 0) {
    const batch = await fetchAll(unfetched.splice(-headersAtOnce));
    headers.push(...batch);
    if (endTimestamp - (batch[0]?.timestamp ?? 0) >= recentSeconds) break;
  }
  const blocks = headers.filter((header) => header !== null).map(toPosition);
  return blocks.length < headers.length ? null : blocks.sort((a, b) => a.block - b.block);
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
