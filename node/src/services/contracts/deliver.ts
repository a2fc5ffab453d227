/**
 * Runs a contract's handlers, in the report that completes a quorum. Their writes and the new position are one log entry.
 * No event is stored: one that cannot be handled yet stays on the chain, and the members report it again.
 */
import { isDeepStrictEqual } from "node:util";
import { reportCaught } from "../../framework/context.ts";
import { type ReportContext, z } from "../../framework/service.ts";
import { computeSeals, type Log, listAgreedBlocks, logReportSchema } from "../events/seals.ts";
import type { ReadPosition } from "../events/tables.ts";
import {
  comparePositions,
  type contractTables,
  type Declared,
  later,
  type Progress,
  readProgress,
} from "./tables.ts";

export const logsSchema = logReportSchema
  .pick({ blocks: true, logs: true })
  .extend({ key: z.string() });

type Context<Input> = ReportContext<typeof contractTables, Input>;
type LogsContext = Context<z.infer<typeof logsSchema>>;

/** After this time, the remaining events wait for the next report, because a command that takes too long writes nothing. */
const batchMsMax = 100;

export function deliverLogs(
  declared: Declared,
  context: LogsContext,
  handle: (log: Log) => void,
): void {
  const progress = readProgress(declared, context, context.cluster.chainId);
  if (progress?.key !== context.input.key) return;
  const agreed = recordReport(declared, context);
  if (agreed === undefined) return;
  const { positions, cursor } = progress;
  const logs = context.input.logs.filter(
    ({ block, logIndex: upTo, topics: [topic = ""] }) =>
      block <= agreed.block &&
      comparePositions(positions.get(topic) ?? agreed, { block, upTo }) < 0,
  );
  const startMs = performance.now();
  let handled: ReadPosition | undefined;
  let handledCount = 0;
  for (const log of logs) {
    if (handledCount > 0 && performance.now() - startMs > batchMsMax) break;
    try {
      context.attempt(() => handle(log));
    } catch (error) {
      // Earlier events may have filled the log entry. So the event fails only if it is the first one.
      if (handledCount === 0)
        reportCaught(context, { what: `an event of ${declared.name}`, error });
      break;
    }
    const { block, blockHash: hash, logIndex: upTo } = log;
    handled = { block, hash, upTo, timestamp: cursor.timestamp };
    handledCount += 1;
  }
  const reached = handledCount === logs.length ? agreed : handled;
  if (reached !== undefined) advance(context, progress, reached, handled);
}

/** @returns the newest block on which a quorum agrees */
function recordReport(
  { name }: Declared,
  { contractReports, input, member, cluster }: LogsContext,
): ReadPosition | undefined {
  const report = { key: input.key, seals: computeSeals(input) };
  const stored = contractReports.get(name) ?? {};
  const current = Object.entries({ ...stored, [member]: report }).filter(
    ([reporter, { key }]) => key === input.key && cluster.members.includes(reporter),
  );
  const reports = Object.fromEntries(current);
  const seals = cluster.members.map((each) => reports[each]?.seals);
  const agreed = listAgreedBlocks(input.blocks, report.seals, seals).at(-1);
  if (agreed !== undefined) contractReports.delete(name);
  else if (!isDeepStrictEqual(stored, reports)) contractReports.set(name, reports);
  return agreed;
}

function advance(
  { contractPositions }: LogsContext,
  { id, topics, positions, lastEvent }: Progress,
  reached: ReadPosition,
  handled: ReadPosition | undefined,
): void {
  const moved = [...positions].map(([topic, position]) => [topic, later(position, reached)]);
  const last = handled && lastEvent ? later(handled, lastEvent) : (handled ?? lastEvent);
  contractPositions.set(id, {
    topics: { ...topics, ...Object.fromEntries(moved) },
    ...(last && { lastEvent: last }),
  });
}

/** After a reorganisation, goes back to the last event that was handled. That repeats nothing, so it needs no quorum. */
export function rewind(declared: Declared, context: Context<string>): void {
  const progress = readProgress(declared, context, context.cluster.chainId);
  if (progress?.key !== context.input) return;
  const { id, topics, lastEvent } = progress;
  if (lastEvent === undefined) return void context.contractPositions.delete(id);
  const rewound = Object.entries(topics).map(([topic, position]) => [
    topic,
    comparePositions(position, lastEvent) < 0 ? position : lastEvent,
  ]);
  context.contractPositions.set(id, { topics: Object.fromEntries(rewound), lastEvent });
}
