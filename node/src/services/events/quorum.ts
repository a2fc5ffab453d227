/**
 * Accepts what a quorum of the members has seen on the chain.
 *
 * Safety assumes: the endpoints of fewer than a quorum of members lie together.
 * Liveness assumes: a quorum of members has endpoints that are at most some ten blocks apart, and that return all logs
 * of one block, however many.
 */
import { isDeepStrictEqual } from "node:util";
import { type ReportContext, table, z } from "../../framework/service.ts";
import { createLogDecoder } from "./abi.ts";
import { clusterEventTables } from "./clusterEvents.ts";
import { countDeletedEvents, undoEvents, wakeHandlers } from "./handlers.ts";
import { computeSeals, type Log, type LogReport, recentBlocks, type Seals } from "./seals.ts";
import { chainWanted, newestFirst, onChain, readPosition } from "./tables.ts";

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
  sources: table(source, { guarded: true }),
  /** Keyed by source and member: the last report. */
  told: table(z.object({ version: z.int(), seals: z.record(z.string(), z.string()) }), {
    guarded: true,
  }),
  /** Confirmed blocks, the newest first, each with the number of the last event up to its end. */
  marks: table(readPosition.extend({ total: z.int() }), { guarded: true }),
  /** Keyed by source and member: members that differed from a quorum, and have not agreed with one since. */
  alarms: table(z.object({ block: z.int(), sinceMs: z.number() }), { guarded: true }),
};
type WriteContext<Input> = ReportContext<typeof tables, Input>;

export const gone = z.object({
  source: z.string(),
  version: z.int(),
  /** The newest confirmed block that is still on the chain; or one before the first block that was read. */
  back: z.int(),
});
export type Gone = z.infer<typeof gone>;
const goneSeal = "gone";
/** How many of the last agreed blocks are stored, for members that report later. */
const agreedBlocksMax = 8;

/** Takes one member's report, and moves the cursor if it makes a quorum. */
export function applySeenReport(c: WriteContext<LogReport>): void {
  const { source: name, version, blocks, logs } = c.input;
  const seals = computeSeals(c.input);
  const cursor = c.chainCursors.get(name);
  if (cursor === undefined || !c.cluster.members.includes(c.member)) return;
  if (version === cursor.before?.version)
    updateAlarm(c, { source: name, member: c.member }, seals, cursor.before.seals);
  if (version !== cursor.version) return;
  const agreed = recordReport(c, seals, blocks);
  const newest = agreed.at(-1);
  if (newest === undefined) return;

  const stored = logs.filter((one) => one.block <= newest.block);
  storeEvents(c, stored, cursor.total);
  for (const one of agreed) {
    const total = cursor.total + stored.filter(({ block: at }) => at <= one.block).length;
    c.marks.set(newestFirst(name, one.block), { ...one, total });
  }
  pruneMarks(c, name, newest.block);
  const agreedSeals = agreed.slice(-agreedBlocksMax).map(({ block: at }) => [at, seals[at] ?? ""]);
  const before = { version, seals: Object.fromEntries(agreedSeals) };
  const total = cursor.total + stored.length;
  c.chainCursors.set(name, { ...newest, version: c.index, total, before });
  for (const member of c.cluster.members) {
    const report = c.told.get(`${name}/${member}`);
    if (report?.version === version)
      updateAlarm(c, { source: name, member }, report.seals, before.seals);
  }
  if (newest.timestamp > (c.chainTime.get()?.timestamp ?? 0)) c.chainTime.set(newest);
  wakeHandlers(c);
}

/**
 * Takes one member's report that confirmed blocks are gone, and goes back if it makes a quorum.
 *
 * @returns the events that this reverted, by `nth`; null if some of them are deleted already: then nothing changes
 */
export function applyGoneReport(c: WriteContext<Gone>): readonly number[] | null {
  const { source: name, version, back } = c.input;
  const cursor = c.chainCursors.get(name);
  if (cursor?.version !== version || !c.cluster.members.includes(c.member)) return [];
  if (recordReport(c, { [back]: goneSeal }, [{ block: back }]).length === 0) return [];

  const mark = c.marks.get(newestFirst(name, back)) ?? {
    block: back,
    hash: "",
    timestamp: 0,
    total: 0,
  };
  if (mark.total < countDeletedEvents(c, name)) return null;
  const reverted: number[] = [];
  for (const [id, event] of c.chainEvents.entries(`${name}/`)) {
    if (event.nth <= mark.total) break;
    if (event.state === "reverted") continue;
    c.chainEvents.set(id, { ...event, state: "reverted" });
    reverted.push(event.nth);
  }
  for (const [id, { block: at }] of c.marks.entries(`${name}/`)) {
    if (at <= back) break;
    c.marks.delete(id);
  }
  c.chainCursors.set(name, { ...mark, version: c.index, total: cursor.total });
  undoEvents(c, name, reverted);
  wakeHandlers(c);
  return reverted;
}

/** Stores a member's report. @returns those of the blocks on which a quorum agrees */
function recordReport<Of extends { readonly block: number }>(
  { told, member, cluster, input }: WriteContext<LogReport | Gone>,
  seals: Seals,
  blocks: readonly Of[],
): readonly Of[] {
  const { source: name, version } = input;
  const id = `${name}/${member}`;
  const report = { version, seals };
  if (!isDeepStrictEqual(told.get(id), report)) told.set(id, report);
  const reports = cluster.members.map((one) => told.get(`${name}/${one}`));
  return blocks.filter(({ block: at }) => {
    const matching = reports.filter(
      (other) => other?.version === version && other.seals[at] === seals[at],
    );
    return matching.length > cluster.members.length / 2;
  });
}

function updateAlarm(
  { alarms, now }: Pick<WriteContext<unknown>, "alarms" | "now">,
  reporter: { readonly source: string; readonly member: string },
  seals: Seals,
  agreed: Seals,
): void {
  const id = `${reporter.source}/${reporter.member}`;
  const common = Object.keys(agreed).filter((block) => block in seals);
  const isGone = Object.values(seals).includes(goneSeal);
  const other = isGone ? Object.keys(agreed)[0] : common.find((at) => agreed[at] !== seals[at]);
  if (other === undefined && common.length > 0) alarms.delete(id);
  if (other !== undefined && !alarms.has(id))
    alarms.set(id, { block: Number(other), sinceMs: now });
}

/** Members hold all events in memory, so longer data is stored only once, decoded. */
const rawBytesMax = 512;

function storeEvents(c: WriteContext<LogReport>, logs: readonly Log[], total: number): void {
  const { source: name } = c.input;
  const source = c.sources.get(name);
  const read = createLogDecoder(source?.events ?? {});
  for (const [at, { topics, data, ...where }] of logs.entries()) {
    const nth = total + at + 1;
    c.chainEvents.set(newestFirst(name, nth), {
      source: name,
      nth,
      ...read({ topics, data }),
      raw: { topics, data: data.length > 2 + 2 * rawBytesMax ? null : data },
      contract: source?.address ?? "",
      ...where,
      state: "confirmed",
    });
  }
}

/** Keeps fewer marks the older they are. A deep reorganisation then returns to one that is somewhat older still. */
function pruneMarks(
  { marks }: Pick<WriteContext<unknown>, "marks">,
  name: string,
  newest: number,
): void {
  let last = Number.POSITIVE_INFINITY;
  for (const [id, { block: at }] of marks.entries(`${name}/`)) {
    if (last - at < Math.floor((newest - at) / recentBlocks)) marks.delete(id);
    else last = at;
  }
}
