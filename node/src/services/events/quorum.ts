/**
 * Accepts the events that a quorum of members has observed on the chain.
 *
 * Safety assumes: fewer than a quorum of members have RPC endpoints that return the same false data. Liveness assumes:
 * a quorum of members has endpoints that are at most about 20 seconds apart, and that return all logs of a block,
 * however many there are.
 */
import { isDeepStrictEqual } from "node:util";
import { type ReportContext, table, z } from "../../framework/service.ts";
import { createLogDecoder } from "./abi.ts";
import { clusterEventTables } from "./clusterEvents.ts";
import { countDeletedEvents, undoEvents, wakeHandlers } from "./handlers.ts";
import { computeSeals, type Log, type LogReport, listAgreedBlocks, type Seals } from "./seals.ts";
import { builtInSources, chainWanted, newestFirst, onChain, readPosition } from "./tables.ts";

export const source = z.object({
  address: z.string(),
  /** Keyed by first topic. */
  events: z.record(z.string(), z.string()),
  startBlock: z.int(),
});

export type Source = z.infer<typeof source>;

export const tables = {
  ...onChain,
  chainWanted,
  ...clusterEventTables,
  sources: table(source, { automatic: builtInSources }),
  /** Each member's last report, keyed by source and member. `seals` are the report's digests (see `seals.ts`). */
  told: table(z.object({ version: z.int(), seals: z.record(z.string(), z.string()) }), {
    automatic: true,
  }),
  /**
   * Confirmed blocks that a source can rewind to after a reorganization, newest first. `total` is the number of events
   * up to the end of the block.
   */
  marks: table(readPosition.extend({ total: z.int() }), { automatic: true }),
  /**
   * Keyed by source and member: members whose report conflicted with a quorum, and that have not agreed with a quorum
   * since.
   */
  alarms: table(z.object({ block: z.int(), sinceMs: z.number() }), {
    automatic: true,
  }),
};
type WriteContext<Input> = ReportContext<typeof tables, Input>;

/** A member's report of a chain reorganization. */
export const reorgReportSchema = z.object({
  source: z.string(),
  version: z.int(),
  /**
   * The fork point: the newest confirmed block that is still on the chain, or else the block before the first block
   * that was read.
   */
  back: z.int(),
});
export type ReorgReport = z.infer<typeof reorgReportSchema>;
const reorgSeal = "gone";
/** How many of the last agreed blocks are stored, for members that report later. */
const agreedBlocksMax = 8;
/** The distance between two marks is at least their depth divided by this. As a ratio, it suits any block time. */
const markSpacingDivisor = 64;

/** Records one member's report, and advances the cursor if a quorum now agrees. */
export function applyLogReport(context: WriteContext<LogReport>): void {
  const { source: name, version, blocks, logs } = context.input;
  const seals = computeSeals(context.input);
  const cursor = context.chainCursors.get(name);
  if (cursor === undefined || !context.cluster.members.includes(context.member)) return;
  if (version === cursor.before?.version)
    updateAlarm(context, { source: name, member: context.member }, seals, cursor.before.seals);
  if (version !== cursor.version) return;
  const agreed = recordReport(context, seals, blocks);
  const newest = agreed.at(-1);
  if (newest === undefined) return;

  const stored = logs.filter((item) => item.block <= newest.block);
  storeEvents(context, stored, cursor.total);
  for (const item of agreed) {
    const total =
      cursor.total + stored.filter(({ block: blockNumber }) => blockNumber <= item.block).length;
    context.marks.set(newestFirst(name, item.block), { ...item, total });
  }
  pruneMarks(context, name, newest.block);
  const agreedSeals = agreed
    .slice(-agreedBlocksMax)
    .map(({ block: blockNumber }) => [blockNumber, seals[blockNumber] ?? ""]);
  const before = { version, seals: Object.fromEntries(agreedSeals) };
  const total = cursor.total + stored.length;
  context.chainCursors.set(name, { ...newest, version: context.index, total, before });
  for (const member of context.cluster.members) {
    const report = context.told.get(`${name}/${member}`);
    if (report?.version === version)
      updateAlarm(context, { source: name, member }, report.seals, before.seals);
  }
  const chainTime = context.chainTime.get();
  // A time without a hash is an estimate from a restore.
  if (newest.timestamp > (chainTime?.timestamp ?? 0) || chainTime?.hash === "")
    context.chainTime.set(newest);
  wakeHandlers(context);
}

/**
 * Records one member's report of a chain reorganization, and rewinds the cursor if a quorum now agrees.
 *
 * @returns the reverted events, by `nth`; null if some of them are already deleted, in which case nothing is rewound
 */
export function applyReorgReport(context: WriteContext<ReorgReport>): readonly number[] | null {
  const { source: name, version, back: forkPoint } = context.input;
  const cursor = context.chainCursors.get(name);
  if (cursor?.version !== version || !context.cluster.members.includes(context.member)) return [];
  if (recordReport(context, { [forkPoint]: reorgSeal }, [{ block: forkPoint }]).length === 0)
    return [];

  const mark = context.marks.get(newestFirst(name, forkPoint)) ?? {
    block: forkPoint,
    hash: "",
    timestamp: 0,
    total: 0,
  };
  if (mark.total < countDeletedEvents(context, name)) return null;
  const reverted: number[] = [];
  for (const [id, event] of context.chainEvents.entries(`${name}/`)) {
    if (event.nth <= mark.total) break;
    if (event.state === "reverted") continue;
    context.chainEvents.set(id, { ...event, state: "reverted" });
    reverted.push(event.nth);
  }
  for (const [id, { block: blockNumber }] of context.marks.entries(`${name}/`)) {
    if (blockNumber <= forkPoint) break;
    context.marks.delete(id);
  }
  context.chainCursors.set(name, { ...mark, version: context.index, total: cursor.total });
  undoEvents(context, name, reverted);
  wakeHandlers(context);
  return reverted;
}

/**
 * Stores a member's report.
 * @returns the reported blocks on which a quorum agrees
 */
function recordReport<ReportedBlock extends { readonly block: number }>(
  { told: lastReports, member, cluster, input }: WriteContext<LogReport | ReorgReport>,
  seals: Seals,
  blocks: readonly ReportedBlock[],
): readonly ReportedBlock[] {
  const { source: name, version } = input;
  const id = `${name}/${member}`;
  const report = { version, seals };
  if (!isDeepStrictEqual(lastReports.get(id), report)) lastReports.set(id, report);
  const reports = cluster.members.map((item) => lastReports.get(`${name}/${item}`));
  const current = reports.map((each) => (each?.version === version ? each.seals : undefined));
  return listAgreedBlocks(blocks, seals, current);
}

function updateAlarm(
  { alarms, now }: Pick<WriteContext<unknown>, "alarms" | "now">,
  reporter: { readonly source: string; readonly member: string },
  seals: Seals,
  agreed: Seals,
): void {
  const id = `${reporter.source}/${reporter.member}`;
  const commonBlocks = Object.keys(agreed).filter((block) => block in seals);
  const isReorgReport = Object.values(seals).includes(reorgSeal);
  const conflictingBlock = isReorgReport
    ? Object.keys(agreed)[0]
    : commonBlocks.find((blockNumber) => agreed[blockNumber] !== seals[blockNumber]);
  if (conflictingBlock === undefined && commonBlocks.length > 0) alarms.delete(id);
  if (conflictingBlock !== undefined && !alarms.has(id))
    alarms.set(id, { block: Number(conflictingBlock), sinceMs: now });
}

/** Members keep all events in memory, so data longer than this is stored only in decoded form. */
const rawBytesMax = 512;

function storeEvents(context: WriteContext<LogReport>, logs: readonly Log[], total: number): void {
  const { source: name } = context.input;
  const source = context.sources.get(name);
  const decodeLog = createLogDecoder(source?.events ?? {});
  for (const [offset, { topics, data, ...logPosition }] of logs.entries()) {
    const nth = total + offset + 1;
    context.chainEvents.set(newestFirst(name, nth), {
      source: name,
      nth,
      ...decodeLog({ topics, data }),
      raw: { topics, data: data.length > 2 + 2 * rawBytesMax ? null : data },
      contract: source?.address ?? "",
      ...logPosition,
      state: "confirmed",
    });
  }
}

/**
 * Thins out the marks, keeping fewer as they get older. A deep reorganization then rewinds somewhat further back than
 * the fork point.
 */
function pruneMarks(
  { marks }: Pick<WriteContext<unknown>, "marks">,
  name: string,
  newest: number,
): void {
  let lastKeptBlock = Number.POSITIVE_INFINITY;
  for (const [id, { block: blockNumber }] of marks.entries(`${name}/`)) {
    if (lastKeptBlock - blockNumber < Math.floor((newest - blockNumber) / markSpacingDivisor))
      marks.delete(id);
    else lastKeptBlock = blockNumber;
  }
}
