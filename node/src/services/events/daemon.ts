/** Polls the chain at each member, and reports what the member sees. */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../errors.ts";
import type { At, Report } from "../../framework/service.ts";
import { type FollowedSource, type Head, readSource } from "./follow.ts";
import { createLogCache, fetchHeader, type LogCache } from "./logs.ts";
import type { Gone, tables } from "./quorum.ts";
import type { LogReport } from "./seals.ts";
import type { Block } from "./tables.ts";

type MemberContext = At<typeof tables>;
type Tables = Parameters<Parameters<MemberContext["read"]>[0]>[0];
export type Reports = {
  readonly begun: Report<null>;
  readonly seen: Report<LogReport>;
  readonly gone: Report<Gone>;
};

/** The source whose cursor also gives the chain's time. */
export const membership = "membership";

/** Endpoints count calls, so the pauses grow while nothing happens. */
const pauses = { leastMs: 1_000, mostMs: 10_000, growth: 1.5 } as const;
/** Shorter pauses while there is more than a report holds: otherwise strangers could delay important events. */
const catchUp = { pauseMs: 100, forMs: 3_000 } as const;
/** The longest pause if only the cluster's own contract is followed. */
const membershipOnlyPauseMsMax = 30_000;
/** Many problems are transient, such as a change of leader. A problem is logged once it has lasted this many polls. */
const warnAfterPolls = 4;
/** Without events, members report how far the chain is, at this interval in seconds of the chain. */
const idleSeconds = { least: 30, most: 3_600 } as const;
/** A report without effect is repeated, because the members may have changed since. */
const repeatAfterMs = 30_000;

export async function followChain(at: MemberContext, reports: Reports): Promise<void> {
  const memory = createPollState();
  let problemCounts = new Map<string, number>();
  let catchUpUntilMs = 0;
  for (let pauseMs: number = pauses.leastMs; ; ) {
    const [pendingReports, followed] = [summarizePendingReports(at), listFollowedAddresses(at)];
    const { hasActivity, isBehind, problems } = await pollAllSources(at, reports, memory);
    if (isBehind) catchUpUntilMs = performance.now() + catchUp.forMs;
    problemCounts = new Map(
      problems.map((reason) => [reason, (problemCounts.get(reason) ?? 0) + 1]),
    );
    for (const [reason, polls] of problemCounts) {
      if (polls === warnAfterPolls) {
        at.warn({ reason }, "this member cannot follow the chain as others do");
      }
    }
    const followsOnlyMembership = at.read((c) => c.sources.size) <= 1;
    const mostMs = followsOnlyMembership ? membershipOnlyPauseMsMax : pauses.mostMs;
    pauseMs = hasActivity ? pauses.leastMs : Math.min(pauseMs * pauses.growth, mostMs);
    if (performance.now() < catchUpUntilMs) {
      await pause(catchUp.pauseMs, undefined, { signal: at.signal });
      continue;
    }
    let leftMs = pauseMs;
    do {
      await pause(pauses.leastMs, undefined, { signal: at.signal });
      leftMs -= pauses.leastMs;
    } while (
      leftMs > 0 &&
      ["", pendingReports].includes(summarizePendingReports(at)) &&
      // If somebody has just added a contract, its past events are awaited.
      listFollowedAddresses(at) === followed
    );
  }
}

function listFollowedAddresses({ read }: MemberContext): string {
  return read(({ sources }) =>
    [...sources.entries()].map(([, followed]) => followed.address).join(),
  );
}

type PollState = {
  /** Keyed by source: the key and the time of the last poll. */
  readonly polls: Map<string, { readonly key: string; readonly atMs: number }>;
  /** The newest blocks of earlier polls, the oldest first. */
  readonly heads: { readonly head: Block; readonly atMs: number }[];
  readonly logs: LogCache;
};

export function createPollState(): PollState {
  return { polls: new Map(), heads: [], logs: createLogCache() };
}

/** Endpoints have the logs of a block after this time. As seen, some take up to ten blocks of two seconds. */
const settledAfterMs = 20_000;

/** @returns the newest block that was already the newest so long ago; undefined after a start */
function findSettledBlock({ heads }: PollState, head: Block, nowMs: number): Block | undefined {
  if (heads.at(-1)?.head.hash !== head.hash) heads.push({ head, atMs: nowMs });
  const settled = heads.findLastIndex(({ atMs }) => nowMs - atMs >= settledAfterMs);
  heads.splice(0, settled);
  return settled < 0 ? undefined : heads[0]?.head;
}

/** Reports of other members that no quorum agrees on yet: a sign that there is something to see. */
function summarizePendingReports({ read, member }: MemberContext): string {
  const pendingReports = read(({ told, chainCursors }) =>
    [...told.entries()].filter(([id, { version }]) => {
      const [source = "", by] = id.split("/");
      return by !== member && chainCursors.get(source)?.version === version;
    }),
  );
  return pendingReports.length === 0 ? "" : JSON.stringify(pendingReports);
}

type PollResult = {
  readonly hasActivity: boolean;
  readonly isBehind: boolean;
  readonly problems: readonly string[];
};

/** A source that cannot be read does not hold up the others. */
export async function pollAllSources(
  at: MemberContext,
  reports: Reports,
  memory: PollState = createPollState(),
): Promise<PollResult> {
  const { polls } = memory;
  const problems: string[] = [];
  let [hasActivity, isBehind] = [false, false];
  try {
    const isWanted = at.read((c) => c.chainWanted.get() === true || c.sources.size > 0);
    if (!isWanted) return { hasActivity, isBehind, problems };
    const known = at.read((c) => c.sources.get(membership)?.address);
    if (known !== at.chain.contract) await at.report(reports.begun, null);
    const pendingReports = summarizePendingReports(at);
    const head = await fetchHeader(at.rpc, "latest");
    if (head === null) return { hasActivity, isBehind, problems };
    const settled = findSettledBlock(memory, head, performance.now());
    for (const [source, { version }] of at.read((c) => [...c.chainCursors.entries()])) {
      const poll = {
        key: [version, head.hash, settled?.hash, pendingReports].join(" "),
        atMs: performance.now(),
      };
      const last = polls.get(source);
      if (last?.key === poll.key && poll.atMs - last.atMs < repeatAfterMs) continue;
      try {
        const found = await pollSource(at, source, { head, settled }, memory.logs);
        if (found !== null && "seen" in found) await at.report(reports.seen, found.seen);
        if (found !== null && "gone" in found) await at.report(reports.gone, found.gone);
        hasActivity ||= found !== null && !("seen" in found && found.seen.logs.length === 0);
        isBehind ||= hasMoreEvents(found, head.block - at.chain.confirmations + 1);
        polls.set(source, poll);
      } catch (error) {
        problems.push(`${source}: ${getErrorMessage(error)}`);
      }
    }
  } catch (error) {
    problems.push(getErrorMessage(error));
  }
  at.signal.throwIfAborted();
  return { hasActivity, isBehind, problems: [...problems, ...listAlarms(at)] };
}

/** Whether there are more events up to `top` than one report holds. */
function hasMoreEvents(found: Awaited<ReturnType<typeof readSource>>, top: number): boolean {
  if (found === null || !("seen" in found)) return false;
  const { blocks, logs } = found.seen;
  const newest = blocks.at(-1);
  return newest?.upTo !== undefined || (logs.length > 0 && (newest?.block ?? top) < top);
}

async function pollSource(
  at: MemberContext,
  source: string,
  newest: Pick<Head, "head" | "settled">,
  memory: LogCache,
): ReturnType<typeof readSource> {
  const followed = at.read((c) => readFollowedSource(c, source, at.member));
  const { confirmations } = at.chain;
  return followed === null
    ? null
    : await readSource(at.rpc, { ...newest, confirmations }, followed, memory);
}

/** @returns null if the source is no longer followed */
export function readFollowedSource(
  { sources, chainCursors, marks, alarms, told }: Tables,
  source: string,
  member: string,
): FollowedSource | null {
  const [followed, cursor] = [sources.get(source), chainCursors.get(source)];
  if (followed === undefined || cursor === undefined) return null;
  const { least, most } = idleSeconds;
  const memberReports = [...told.entries(`${source}/`)].map(([, report]) => report);
  const current = memberReports.filter((report) => report.version === cursor.version);
  return {
    source,
    version: cursor.version,
    cursor,
    address: followed.address,
    events: followed.events,
    startBlock: followed.startBlock,
    marks: [...marks.entries(`${source}/`)].map(([, mark]) => mark),
    told: current.flatMap(({ seals }) => Object.keys(seals).map(Number)).sort((a, b) => a - b),
    // A member with an alarm reports soon again, because it may agree by now.
    idleSeconds: source === membership || alarms.has(`${source}/${member}`) ? least : most,
  };
}

/** Alarms for this node's operator. Others see them in the service's summary. */
function listAlarms({ read, member }: MemberContext): readonly string[] {
  return read(({ alarms }) =>
    [...alarms.entries()]
      .filter(([id]) => id.endsWith(`/${member}`))
      .map(([id, { block }]) => {
        const source = id.slice(0, id.indexOf("/"));
        return `${source}: a quorum of members saw another block ${block} than this node's endpoint shows`;
      }),
  );
}
