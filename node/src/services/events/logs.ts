/** Reads blocks and events from an RPC endpoint, up to the number of events that fit in one report. */
import { ClusterError } from "../../errors.ts";
import { z } from "../../framework/service.ts";
import { createRangeSize, type RangeSize } from "../../lib/rangeSize.ts";
import { truncateEventData } from "./abi.ts";
import { type Log, logSchema } from "./seals.ts";
import type { Block, ReadPosition } from "./tables.ts";

/** @see At.rpc */
export type Rpc = (
  method: string,
  params: readonly unknown[],
  onItem?: (item: unknown) => boolean,
) => Promise<unknown>;

export type LogFilter = {
  readonly source: string;
  readonly address: string;
  /** Events as in Solidity, by their first topic. */
  readonly events: Readonly<Record<string, string>>;
  /** Reading starts after this block, or within it if it was read in part. `hash` is "" if nothing is confirmed yet. */
  readonly cursor: ReadPosition;
};

/** The approximate size limit of a report, in characters. The last event may exceed it. */
const weightMax = 100_000;
/** The limit on one event's data. Longer data is truncated, because a report has to fit into a command. */
const dataLengthMax = 500_000;
/**
 * How much of a large block is read ahead. It covers many reports, because each request makes the endpoint gather all
 * of the block's events.
 */
const readAheadWeightMax = 80 * weightMax;

/** Keyed by source: the events of a block that were read, but not reported yet. */
export type ReadAheadCache = Map<string, BlockPart>;
type BlockPart = {
  readonly filter: string;
  /** This part starts after the event with this `logIndex`. */
  readonly after: number;
  readonly logs: readonly Log[];
  /** Whether this part extends to the end of the block. */
  readonly isEnd: boolean;
};

/** State that a member keeps between polls. Its only purpose is to reduce the number of RPC calls. */
export type LogCache = {
  readonly readAhead: ReadAheadCache;
  readonly size: RangeSize;
  /** Keyed by source: blocks without events that are not reported yet. */
  readonly emptyRanges: Map<string, EmptyRange>;
};
type EmptyRange = { readonly filter: string; readonly from: number; readonly to: Block };

export function createLogCache(): LogCache {
  return { readAhead: new Map(), size: createRangeSize(rangeBlocksMax), emptyRanges: new Map() };
}

const rangeBlocksMax = 100_000;
/**
 * The maximum number of ranges in one poll. The member then reports its position, so that other members never have to
 * read more than this to match the report.
 */
const rangesMax = 100;

export type ReadPlan = {
  readonly to: number;
  /**
   * An endpoint may serve a block before its logs. The logs of this block and all older blocks are known to be
   * available.
   */
  readonly settled: number;
  /** The last block that has to be read even if it seems to have no events; 0 if there is none. */
  readonly requiredBlock: number;
  /** Whether there are few enough blocks after `settled` to read them one by one, at two calls for each. */
  readonly mayReadOneByOne?: boolean;
};

/**
 * Reads from the cursor to `to`, or until the report is full. If a later request fails, it returns what it has read so
 * far.
 *
 * An endpoint may know a block before it has the block's logs, or it may balance requests over several servers, some of
 * which lack the block. A range query then silently omits those logs. But a server indexes blocks in order, so a
 * response is complete up to its last event. After `settled`, a range query is therefore trusted only that far. Any
 * later blocks that must be read are fetched by hash, because a server rejects that query if it lacks the block.
 */
export async function readLogs(
  rpc: Rpc,
  filter: LogFilter,
  { to, settled, requiredBlock, mayReadOneByOne = false }: ReadPlan,
  cache: LogCache,
): Promise<ReportContents> {
  const { cursor } = filter;
  const previousBlock =
    cursor.upTo === undefined ? await skipKnownEmptyBlocks(rpc, filter, cache) : cursor.block - 1;
  const report = createReportBuilder(previousBlock);
  try {
    if (cursor.upTo !== undefined) {
      const { readAhead } = cache;
      await readBlock(rpc, filter, {
        hash: cursor.hash,
        after: cursor.upTo,
        readAhead,
        add: report.add,
      });
      report.markReadUpTo(cursor.block);
    }
    const settledEnd = Math.min(to, settled);
    await readRanges(rpc, filter, { from: report.end() + 1, to: settledEnd }, cache, report);
    const from = report.end() + 1;
    if (from > settledEnd && !report.isFull()) {
      const searched = await readUpToLastEvent(rpc, filter, to, cache, report);
      // If the endpoint limits the range, an empty response may be followed by one with events. That second response
      // says nothing about the blocks of the first.
      const newestEventBlock = mayReadOneByOne
        ? await findNewestEventBlock(rpc, filter, { from: searched + 1, to }, cache)
        : 0;
      const last = Math.min(to, Math.max(requiredBlock, newestEventBlock));
      await readOneByOne(rpc, filter, { from: report.end() + 1, to: last }, cache, report);
    }
  } catch (error) {
    if (report.end() === previousBlock) throw error;
  }
  return report.contents();
}

type BlockSpan = { readonly from: number; readonly to: number };
type ReportBuilder = ReturnType<typeof createReportBuilder>;

async function readRanges(
  rpc: Rpc,
  filter: LogFilter,
  span: BlockSpan,
  cache: LogCache,
  report: ReportBuilder,
): Promise<void> {
  let ranges = 0;
  if (report.isFull()) return;
  for await (const { until, logs } of fetchRanges(rpc, filter, span, cache.size)) {
    if (logs === null)
      await readWholeBlock(rpc, filter, await requireHeader(rpc, until), cache, report);
    else logs.every(report.add);
    report.markReadUpTo(until);
    ranges += 1;
    if (report.isFull() || ranges === rangesMax) return;
  }
}

/**
 * Reads unsettled blocks by range queries, each of which starts right after the last event that was read.
 *
 * @returns the last block that was searched
 */
async function readUpToLastEvent(
  rpc: Rpc,
  filter: LogFilter,
  to: number,
  cache: LogCache,
  report: ReportBuilder,
): Promise<number> {
  while (!report.isFull()) {
    const span = { from: report.end() + 1, to };
    // If this fails, required blocks can still be read by hash, and the next poll searches again.
    const first = await fetchRanges(rpc, filter, span, cache.size)
      .next()
      .catch(() => null);
    if (first === null || first.done === true) break;
    const { until, logs } = first.value;
    if (logs === null) {
      await readOneByOne(rpc, filter, { from: until, to: until }, cache, report);
      continue;
    }
    const last = logs.at(-1);
    if (last === undefined || last.block < span.from || last.block > until) return until;
    logs.every(report.add);
    report.markReadUpTo(last.block, last.blockHash);
    if (until === to) break;
  }
  return to;
}

async function readOneByOne(
  rpc: Rpc,
  filter: LogFilter,
  { from, to }: BlockSpan,
  cache: LogCache,
  report: ReportBuilder,
): Promise<void> {
  let parent: Header | null = null;
  for (let number = from; number <= to && !report.isFull(); number += 1) {
    const block = await requireHeader(rpc, number);
    // The chain has just been reorganized. The next poll finds the fork point.
    if (parent !== null && (block.parentHash ?? parent.hash) !== parent.hash) return;
    await readWholeBlock(rpc, filter, block, cache, report);
    report.markReadUpTo(number, block.hash);
    parent = block;
  }
}

/** @returns the last block that is known to have events; 0 if there is none */
async function findNewestEventBlock(
  rpc: Rpc,
  filter: LogFilter,
  span: BlockSpan,
  { size }: LogCache,
): Promise<number> {
  let newest = 0;
  try {
    for await (const { until, logs } of fetchRanges(rpc, filter, span, size)) {
      newest = logs === null ? until : (logs.at(-1)?.block ?? newest);
    }
  } catch {
    // Ignore the error. The next poll reads these blocks again.
  }
  return newest;
}

type Range = {
  readonly until: number;
  /** null if the range is a single block whose logs exceed one response. */
  readonly logs: readonly Log[] | null;
};

async function* fetchRanges(
  rpc: Rpc,
  filter: LogFilter,
  { from, to }: BlockSpan,
  size: RangeSize,
): AsyncGenerator<Range> {
  const { address, events } = filter;
  const topics = [Object.keys(events)];
  for (let next = from; next <= to;) {
    const until = Math.min(to, next + size.blocks() - 1);
    const range = { fromBlock: hex(next), toBlock: hex(until) };
    const blocks = until - next + 1;
    let logs: Range["logs"] = null;
    try {
      logs = parseLogs(await rpc("eth_getLogs", [{ address, topics, ...range }]), filter);
      size.recordAccepted(blocks);
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      if (blocks > 1) {
        size.recordRefused(blocks);
        continue;
      }
    }
    yield { until, logs };
    next = until + 1;
  }
}

function isTooLarge(error: unknown): boolean {
  return error instanceof ClusterError && error.fault.code === "chain.tooLarge";
}

/** @returns the last block up to which there is nothing to read */
async function skipKnownEmptyBlocks(
  rpc: Rpc,
  filter: LogFilter,
  { emptyRanges }: LogCache,
): Promise<number> {
  const { block } = filter.cursor;
  const cached = emptyRanges.get(filter.source);
  if (cached === undefined || cached.filter !== filterKey(filter)) return block;
  if (block < cached.from || block >= cached.to.block) return block;
  const currentHeader = await fetchHeader(rpc, cached.to.block);
  return currentHeader?.hash === cached.to.hash ? cached.to.block : block;
}

/** Call this when all blocks from the cursor to this one had no events. */
export function rememberEmpty(filter: LogFilter, to: Block, { emptyRanges }: LogCache): void {
  emptyRanges.set(filter.source, { filter: filterKey(filter), from: filter.cursor.block, to });
}

const filterKey = ({ address, events }: LogFilter) =>
  JSON.stringify([address, Object.keys(events)]);

function readWholeBlock(
  rpc: Rpc,
  filter: LogFilter,
  { hash }: Block,
  { readAhead }: LogCache,
  { add }: ReportBuilder,
): Promise<void> {
  return readBlock(rpc, filter, { hash, after: -1, readAhead, add });
}

type BlockReading = {
  readonly hash: string;
  readonly after: number;
  readonly readAhead: ReadAheadCache;
  readonly add: (entry: Log) => boolean;
};

/** Reads one block, however many events it has. */
async function readBlock(
  rpc: Rpc,
  logFilter: LogFilter,
  { hash, readAhead, add, ...from }: BlockReading,
) {
  const filter = {
    address: logFilter.address,
    topics: [Object.keys(logFilter.events)],
    blockHash: hash,
  };
  for (let { after } = from; ;) {
    const cached = readAhead.get(logFilter.source);
    const lastCachedIndex = cached?.isEnd
      ? Number.POSITIVE_INFINITY
      : (cached?.logs.at(-1)?.logIndex ?? -1);
    const isCached =
      cached?.filter === JSON.stringify(filter) && cached.after <= after && lastCachedIndex > after;
    const part = isCached ? cached : await readPart(rpc, logFilter, filter, after);
    readAhead.set(logFilter.source, part);
    if (!part.logs.filter(({ logIndex }) => logIndex > after).every(add)) return;
    if (part.isEnd) {
      readAhead.delete(logFilter.source);
      return;
    }
    after = part.logs.at(-1)?.logIndex ?? after;
  }
}

/** Reads events in the chain's order, in which endpoints return them. */
async function readPart(
  rpc: Rpc,
  logFilter: LogFilter,
  filter: object,
  after: number,
): Promise<BlockPart> {
  const logs: Log[] = [];
  let [weight, isEnd] = [0, true];
  await rpc("eth_getLogs", [filter], (item) => {
    const [entry] = parseLogs([item], logFilter);
    if (entry === undefined || entry.logIndex <= (logs.at(-1)?.logIndex ?? after)) return true;
    logs.push(entry);
    weight += logWeight(entry);
    isEnd = weight < readAheadWeightMax;
    return isEnd;
  });
  return { filter: JSON.stringify(filter), after, logs, isEnd };
}

type ReportContents = {
  readonly logs: readonly Log[];
  /**
   * The last block that was read. If it was read only in part, `upTo` is the `logIndex` of the last event that was
   * read.
   */
  readonly end: number;
  readonly upTo?: number | undefined;
  /** The hash of the last block, if that block is not settled. */
  readonly hash?: string | undefined;
  /** Whether there are more events than fit in the report. */
  readonly isFull?: boolean;
};

/**
 * Collects logs until the report is full. Every member's report fills up at the same event, so that reports can be
 * compared.
 * @param previousBlock the block before the report's first block
 */
function createReportBuilder(previousBlock: number) {
  const logs: Log[] = [];
  let weight = 0;
  let fullReport: ReportContents | null = null;
  let reached: Pick<ReportContents, "end" | "hash"> = { end: previousBlock };
  function add(entry: Log): boolean {
    const last = logs.at(-1);
    if (last !== undefined && weight > weightMax) {
      const upTo = entry.block === last.block ? last.logIndex : undefined;
      fullReport = { logs, end: last.block, upTo, isFull: true };
      return false;
    }
    weight += logWeight(entry);
    logs.push(entry);
    return true;
  }
  /** Drops the logs of a later block that was read only in part. That block is read again in the next poll. */
  function contents(): ReportContents {
    return fullReport ?? { logs: logs.filter(({ block }) => block <= reached.end), ...reached };
  }
  return {
    add,
    isFull: () => fullReport !== null,
    markReadUpTo(end: number, hash?: string) {
      reached = { end, hash };
    },
    end: () => reached.end,
    contents,
  };
}

const logWeight = ({ data }: Log) => 500 + data.length;

const rpcLog = z.object({
  blockNumber: z.string(),
  blockHash: z.string(),
  transactionHash: z.string(),
  address: z.string(),
  logIndex: z.string(),
  topics: z.array(z.string()),
  data: z.string(),
});
type RpcLog = z.infer<typeof rpcLog>;
const rpcLogs = z.array(rpcLog);

function parseLogs(response: unknown, { address, events }: LogFilter): readonly Log[] {
  const matchesFilter = (entry: RpcLog) =>
    entry.address.toLowerCase() === address && Object.hasOwn(events, firstTopic(entry));
  const matchingLogs = rpcLogs.parse(response).filter(matchesFilter);
  const logs = matchingLogs.map((entry) =>
    logSchema.parse({
      block: Number(entry.blockNumber),
      logIndex: Number(entry.logIndex),
      blockHash: entry.blockHash.toLowerCase(),
      transaction: entry.transactionHash.toLowerCase(),
      topics: entry.topics.map((topic) => topic.toLowerCase()),
      data: readLogData(entry, events),
    }),
  );
  return logs.sort((a, b) => a.block - b.block || a.logIndex - b.logIndex);
}

const firstTopic = ({ topics }: RpcLog) => topics[0]?.toLowerCase() ?? "";

function readLogData(entry: RpcLog, events: LogFilter["events"]): string {
  const data = entry.data.toLowerCase();
  if (data.length <= dataLengthMax) return data;
  return truncateEventData(
    events[firstTopic(entry)] ?? "",
    { topics: entry.topics, data },
    dataLengthMax,
  );
}

const headerSchema = z
  .object({
    number: z.string(),
    hash: z.string(),
    parentHash: z.string().optional(),
    timestamp: z.string(),
  })
  .nullable();
type Header = Block & { readonly parentHash?: string | undefined };

const hex = (value: number) => `0x${value.toString(16)}`;

/** Returns null if there is no such block. */
export async function fetchHeader(
  rpc: Rpc,
  blockNumber: number | "latest" | "finalized",
): Promise<Header | null> {
  const tag = typeof blockNumber === "string" ? blockNumber : hex(blockNumber);
  const fetchedHeader = headerSchema.parse(await rpc("eth_getBlockByNumber", [tag, false]));
  if (fetchedHeader === null) return null;
  const { number, hash, parentHash, timestamp } = fetchedHeader;
  return {
    block: Number(number),
    hash: hash.toLowerCase(),
    parentHash: parentHash?.toLowerCase(),
    timestamp: Number(timestamp),
  };
}

async function requireHeader(rpc: Rpc, number: number): Promise<Header> {
  const fetchedHeader = await fetchHeader(rpc, number);
  if (fetchedHeader === null)
    throw new Error(`the RPC endpoint has newer blocks, but not block ${number}`);
  return fetchedHeader;
}
