/** Reads blocks and events from an endpoint, and no more events than one report holds. */
import { ClusterError } from "../../errors.ts";
import { z } from "../../framework/service.ts";
import { truncateEventData } from "./abi.ts";
import { createRangeSize, type RangeSize } from "./rangeSize.ts";
import { type Log, log } from "./seals.ts";
import type { Block, ReadPosition } from "./tables.ts";

/** @see At.rpc */
export type Rpc = (
  method: string,
  params: readonly unknown[],
  takeItem?: (item: unknown) => boolean,
) => Promise<unknown>;

export type LogFilter = {
  readonly source: string;
  readonly address: string;
  /** Events as in Solidity, by their first topic. */
  readonly events: Readonly<Record<string, string>>;
  /** Reading starts after this block, or within it if it was read in part. `hash` is "" if nothing is confirmed yet. */
  readonly cursor: ReadPosition;
};

/** The size of a report, in characters or so, before its last event. */
const weightMax = 100_000;
/** For one event. Longer ones keep only the start of their texts, because a report has to fit into a command. */
const dataLengthMax = 500_000;
/** A large block is read for so many reports at once, because each time its endpoint has to gather all events. */
const aheadWeightMax = 80 * weightMax;

/** Keyed by source: the events of a block that were read, but not reported yet. */
export type ReadAheadCache = Map<string, BlockPart>;
type BlockPart = {
  readonly filter: string;
  /** The `logIndex` after which it begins. */
  readonly after: number;
  readonly logs: readonly Log[];
  /** Whether nothing follows. */
  readonly isEnd: boolean;
};

/** A member's cache between two reads, only to call its endpoint less often. */
export type LogCache = {
  readonly ahead: ReadAheadCache;
  readonly size: RangeSize;
  /** Keyed by source: blocks without events that are not reported yet. */
  readonly empty: Map<string, Empty>;
};
type Empty = { readonly filter: string; readonly from: number; readonly to: Block };

export function createLogCache(): LogCache {
  return { ahead: new Map(), size: createRangeSize(rangeBlocksMax), empty: new Map() };
}

const rangeBlocksMax = 100_000;
/** Maximum ranges in one poll. Then the member reports how far it is, so that others need not read more than that again. */
const rangesMax = 100;

export type ReadPlan = {
  readonly to: number;
  /** Logs may come later than their block, but not those of this block and older ones. */
  readonly settled: number;
  /** The last block that has to be read even if it seems to have no events; 0 if there is none. */
  readonly wanted: number;
};

/**
 * Reads from the cursor to `to`, or until the report is full. If a later part fails, it returns what it has read.
 *
 * An endpoint may know a block before it has its logs, or have several machines, some of which lack the block. Asked for
 * a range, it then silently omits those logs. So after `settled` that only shows whether there is something
 * to read. What counts is read by the hash of each block, which a machine refuses if it lacks that block.
 */
export async function readLogs(
  rpc: Rpc,
  filter: LogFilter,
  { to, settled, wanted }: ReadPlan,
  cache: LogCache,
): Promise<Contents> {
  const { cursor } = filter;
  const begin =
    cursor.upTo === undefined ? await skipKnownEmptyBlocks(rpc, filter, cache) : cursor.block - 1;
  const report = createReportBuilder(begin);
  try {
    if (cursor.upTo !== undefined) {
      const { ahead } = cache;
      await readBlock(rpc, filter, {
        hash: cursor.hash,
        after: cursor.upTo,
        ahead,
        take: report.take,
      });
      report.reach(cursor.block);
    }
    const early = Math.min(to, settled);
    await readRanges(rpc, filter, { from: report.end() + 1, to: early }, cache, report);
    const from = report.end() + 1;
    if (from > early && !report.isFull()) {
      const newest = Math.max(wanted, await findNewestEventBlock(rpc, filter, { from, to }, cache));
      await readOneByOne(rpc, filter, { from, to: Math.min(to, newest) }, cache, report);
    }
  } catch (error) {
    if (report.end() === begin) throw error;
  }
  return report.contents();
}

type Span = { readonly from: number; readonly to: number };
type Report = ReturnType<typeof createReportBuilder>;

async function readRanges(
  rpc: Rpc,
  filter: LogFilter,
  span: Span,
  cache: LogCache,
  report: Report,
): Promise<void> {
  let ranges = 0;
  if (report.isFull()) return;
  for await (const { until, logs } of fetchRanges(rpc, filter, span, cache.size)) {
    if (logs === null)
      await readWholeBlock(rpc, filter, await requireHeader(rpc, until), cache, report);
    else logs.every(report.take);
    report.reach(until);
    ranges += 1;
    if (report.isFull() || ranges === rangesMax) return;
  }
}

async function readOneByOne(
  rpc: Rpc,
  filter: LogFilter,
  { from, to }: Span,
  cache: LogCache,
  report: Report,
): Promise<void> {
  let parent: Header | null = null;
  for (let number = from; number <= to && !report.isFull(); number += 1) {
    const block = await requireHeader(rpc, number);
    // The chain has just changed. The next poll sees how far it went back.
    if (parent !== null && (block.parentHash ?? parent.hash) !== parent.hash) return;
    await readWholeBlock(rpc, filter, block, cache, report);
    report.reach(number, block.hash);
    parent = block;
  }
}

/** @returns the last block that is known to have events; 0 if there is none */
async function findNewestEventBlock(
  rpc: Rpc,
  filter: LogFilter,
  span: Span,
  { size }: LogCache,
): Promise<number> {
  let newest = 0;
  try {
    for await (const { until, logs } of fetchRanges(rpc, filter, span, size)) {
      newest = logs === null ? until : (logs.at(-1)?.block ?? newest);
    }
  } catch {
    // The next poll shows it.
  }
  return newest;
}

type Range = {
  readonly until: number;
  /** null for a single block with more than one response holds. */
  readonly logs: readonly Log[] | null;
};

async function* fetchRanges(
  rpc: Rpc,
  filter: LogFilter,
  { from, to }: Span,
  size: RangeSize,
): AsyncGenerator<Range> {
  const { address, events } = filter;
  const topics = [Object.keys(events)];
  for (let next = from; next <= to; ) {
    const until = Math.min(to, next + size.blocks() - 1);
    const range = { fromBlock: hex(next), toBlock: hex(until) };
    const blocks = until - next + 1;
    let logs: Range["logs"] = null;
    try {
      logs = parseLogs(await rpc("eth_getLogs", [{ address, topics, ...range }]), filter);
      size.worked(blocks);
    } catch (error) {
      if (!isTooLarge(error)) throw error;
      if (blocks > 1) {
        size.refused(blocks);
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

/** @returns the last block before which there is nothing to read */
async function skipKnownEmptyBlocks(
  rpc: Rpc,
  filter: LogFilter,
  { empty }: LogCache,
): Promise<number> {
  const { block } = filter.cursor;
  const known = empty.get(filter.source);
  if (known === undefined || known.filter !== filterKey(filter)) return block;
  if (block < known.from || block >= known.to.block) return block;
  const now = await fetchHeader(rpc, known.to.block);
  return now?.hash === known.to.hash ? known.to.block : block;
}

/** Call this when all blocks from the cursor to this one had no events. */
export function rememberEmpty(filter: LogFilter, to: Block, { empty }: LogCache): void {
  empty.set(filter.source, { filter: filterKey(filter), from: filter.cursor.block, to });
}

const filterKey = ({ address, events }: LogFilter) =>
  JSON.stringify([address, Object.keys(events)]);

function readWholeBlock(
  rpc: Rpc,
  filter: LogFilter,
  { hash }: Block,
  { ahead }: LogCache,
  { take }: Report,
): Promise<void> {
  return readBlock(rpc, filter, { hash, after: -1, ahead, take });
}

type BlockReading = {
  readonly hash: string;
  readonly after: number;
  readonly ahead: ReadAheadCache;
  readonly take: (one: Log) => boolean;
};

/** Reads one block, however many events it has. */
async function readBlock(
  rpc: Rpc,
  wanted: LogFilter,
  { hash, ahead, take, ...from }: BlockReading,
) {
  const filter = { address: wanted.address, topics: [Object.keys(wanted.events)], blockHash: hash };
  for (let { after } = from; ; ) {
    const known = ahead.get(wanted.source);
    const last = known?.isEnd ? Number.POSITIVE_INFINITY : (known?.logs.at(-1)?.logIndex ?? -1);
    const isKnown =
      known?.filter === JSON.stringify(filter) && known.after <= after && last > after;
    const part = isKnown ? known : await readPart(rpc, wanted, filter, after);
    ahead.set(wanted.source, part);
    if (!part.logs.filter(({ logIndex }) => logIndex > after).every(take)) return;
    if (part.isEnd) {
      ahead.delete(wanted.source);
      return;
    }
    after = part.logs.at(-1)?.logIndex ?? after;
  }
}

/** Reads events in the chain's order, in which endpoints return them. */
async function readPart(
  rpc: Rpc,
  wanted: LogFilter,
  filter: object,
  after: number,
): Promise<BlockPart> {
  const logs: Log[] = [];
  let [weight, isEnd] = [0, true];
  await rpc("eth_getLogs", [filter], (item) => {
    const [one] = parseLogs([item], wanted);
    if (one === undefined || one.logIndex <= (logs.at(-1)?.logIndex ?? after)) return true;
    logs.push(one);
    weight += logWeight(one);
    isEnd = weight < aheadWeightMax;
    return isEnd;
  });
  return { filter: JSON.stringify(filter), after, logs, isEnd };
}

type Contents = {
  readonly logs: readonly Log[];
  /** The last block that was read; `upTo` is the last event of it, if it was read in part. */
  readonly end: number;
  readonly upTo?: number | undefined;
  /** The hash of the last block, if it was read by its hash. */
  readonly hash?: string | undefined;
};

/** Every member's report is full at the same event, so that reports can be compared. @param begin the block before it */
function createReportBuilder(begin: number) {
  const logs: Log[] = [];
  let weight = 0;
  let full: Contents | null = null;
  let reached: Pick<Contents, "end" | "hash"> = { end: begin };
  function take(one: Log): boolean {
    const last = logs.at(-1);
    if (last !== undefined && weight > weightMax) {
      const upTo = one.block === last.block ? last.logIndex : undefined;
      full = { logs, end: last.block, upTo };
      return false;
    }
    weight += logWeight(one);
    logs.push(one);
    return true;
  }
  /** If a later block was read in part, it is read again. */
  function contents(): Contents {
    return full ?? { logs: logs.filter(({ block }) => block <= reached.end), ...reached };
  }
  return {
    take,
    isFull: () => full !== null,
    reach(end: number, hash?: string) {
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
  const matchesFilter = (one: RpcLog) =>
    one.address.toLowerCase() === address && Object.hasOwn(events, firstTopic(one));
  const found = rpcLogs.parse(response).filter(matchesFilter);
  const logs = found.map((one) =>
    log.parse({
      block: Number(one.blockNumber),
      logIndex: Number(one.logIndex),
      blockHash: one.blockHash.toLowerCase(),
      transaction: one.transactionHash.toLowerCase(),
      topics: one.topics.map((topic) => topic.toLowerCase()),
      data: readLogData(one, events),
    }),
  );
  return logs.sort((a, b) => a.block - b.block || a.logIndex - b.logIndex);
}

const firstTopic = ({ topics }: RpcLog) => topics[0]?.toLowerCase() ?? "";

function readLogData(one: RpcLog, events: LogFilter["events"]): string {
  const data = one.data.toLowerCase();
  if (data.length <= dataLengthMax) return data;
  return truncateEventData(
    events[firstTopic(one)] ?? "",
    { topics: one.topics, data },
    dataLengthMax,
  );
}

const header = z
  .object({
    number: z.string(),
    hash: z.string(),
    parentHash: z.string().optional(),
    timestamp: z.string(),
  })
  .nullable();
type Header = Block & { readonly parentHash?: string | undefined };

const hex = (value: number) => `0x${value.toString(16)}`;

/** null if there is no such block. */
export async function fetchHeader(rpc: Rpc, at: number | "latest"): Promise<Header | null> {
  const tag = at === "latest" ? at : hex(at);
  const found = header.parse(await rpc("eth_getBlockByNumber", [tag, false]));
  if (found === null) return null;
  const { number, hash, parentHash, timestamp } = found;
  return {
    block: Number(number),
    hash: hash.toLowerCase(),
    parentHash: parentHash?.toLowerCase(),
    timestamp: Number(timestamp),
  };
}

async function requireHeader(rpc: Rpc, number: number): Promise<Header> {
  const found = await fetchHeader(rpc, number);
  if (found === null) throw new Error(`the endpoint knows newer blocks, and not ${number}`);
  return found;
}
