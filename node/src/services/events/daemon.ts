/** Polls the chain at each member, and reports what the member sees. */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../errors.ts";
import type { At, Report } from "../../framework/service.ts";
import { type FollowedSource, type Head, readSource } from "./follow.ts";
import { handlers } from "./handlerRegistry.ts";
import { createLogCache, fetchHeader, type LogCache } from "./logs.ts";
import type { ReorgReport, tables } from "./quorum.ts";
import type { LogReport } from "./seals.ts";
import { type Block, builtInSources } from "./tables.ts";

type MemberContext = At<typeof tables>;
type Tables = Parameters<Parameters<MemberContext["read"]>[0]>[0];
export type Reports = {
  /** Asks the cluster to start following the membership contract. */
  readonly startFollowing: Report<null>;
  /** Reports the blocks and logs that this member has observed after a source's cursor. */
  readonly logsObserved: Report<LogReport>;
  /** Reports that a chain reorganization has replaced confirmed blocks. */
  readonly reorgObserved: Report<ReorgReport>;
};

/** The source whose cursor also gives the chain's time. */
export const membershipSource = "membership";

/**
 * The minimum and maximum poll interval. RPC providers meter calls, so the interval grows while there are no events.
 */
const pollInterval = { minMs: 1_000, maxMs: 10_000, growth: 1.5 } as const;
/** Poll faster while the pending events exceed one report, so that spam cannot delay important events. */
const catchUp = { pauseMs: 100, durationMs: 3_000 } as const;
/** The maximum poll interval if only the membership contract is followed. */
const membershipOnlyPauseMsMax = 30_000;
/** Many problems are transient, such as a change of leader. A problem is logged once it has lasted this many polls. */
const warnAfterPolls = 4;
/**
 * The minimum and maximum interval, in seconds of chain time, at which members report their position if there are no
 * events.
 */
const idleSeconds = { min: 30, max: 3_600 } as const;
/** A report that had no effect is repeated after this time, because the membership may have changed since. */
const repeatAfterMs = 30_000;

export async function followChain(context: MemberContext, reports: Reports): Promise<void> {
  const pollState = createPollState();
  let problemCounts = new Map<string, number>();
  let catchUpUntilMs = 0;
  const checkSources = createSourceCheck(context);
  for (let pauseMs: number = pollInterval.minMs; ;) {
    const [pendingReports, followed] = [
      summarizePendingReports(context),
      listFollowedAddresses(context),
    ];
    const { hasActivity, isBehind, problems } = await pollAllSources(context, reports, pollState);
    checkSources();
    if (isBehind) catchUpUntilMs = performance.now() + catchUp.durationMs;
    problemCounts = new Map(
      problems.map((reason) => [reason, (problemCounts.get(reason) ?? 0) + 1]),
    );
    for (const [reason, polls] of problemCounts) {
      if (polls === warnAfterPolls) {
        context.warn({ reason }, "this member cannot follow the chain's events");
      }
    }
    const followsOnlyMembership = context.read((state) => state.sources.size) <= 1;
    const pauseMsMax = followsOnlyMembership ? membershipOnlyPauseMsMax : pollInterval.maxMs;
    pauseMs = hasActivity
      ? pollInterval.minMs
      : Math.min(pauseMs * pollInterval.growth, pauseMsMax);
    if (performance.now() < catchUpUntilMs) {
      await pause(catchUp.pauseMs, undefined, { signal: context.signal });
      continue;
    }
    let remainingMs = pauseMs;
    do {
      await pause(pollInterval.minMs, undefined, { signal: context.signal });
      remainingMs -= pollInterval.minMs;
    } while (
      remainingMs > 0 &&
      ["", pendingReports].includes(summarizePendingReports(context)) &&
      // Poll immediately if a contract has just been added, because its user is waiting for its past events.
      listFollowedAddresses(context) === followed
    );
  }
}

/** Reports the users' handlers that have no source. The cluster's own contracts are optional. */
export function createSourceCheck({ read, dependsOn }: MemberContext): () => void {
  const checks = handlers
    .filter(({ source }) => !builtInSources.includes(source))
    .map(({ id, source }) => {
      const noteProblem = dependsOn(`source of the handler ${id}`, "its events");
      const problem = `no contract is followed: PUT /api/v1/events/sources/${source}`;
      return () => noteProblem(read(({ sources }) => sources.has(source)) ? null : problem);
    });
  return () => {
    for (const check of checks) check();
  };
}

function listFollowedAddresses({ read }: MemberContext): string {
  return read(({ sources }) =>
    [...sources.entries()].map(([, followed]) => followed.address).join(),
  );
}

type PollState = {
  /** Keyed by source: the key and the time of the last poll. */
  readonly polls: Map<string, { readonly key: string; readonly atMs: number }>;
  /** The chain heads that earlier polls saw, oldest first. */
  readonly heads: { readonly head: Block; readonly atMs: number }[];
  readonly logCache: LogCache;
};

export function createPollState(): PollState {
  return { polls: new Map(), heads: [], logCache: createLogCache() };
}

/**
 * RPC endpoints are assumed to have a block's logs after this time. Some were observed to lag by almost as much.
 */
const settledAfterMs = 20_000;

/** @returns the head as of `settledAfterMs` ago; undefined if this member has not been polling for that long */
export function findSettledBlock(
  { heads }: PollState,
  head: Block,
  nowMs: number,
): Block | undefined {
  if (heads.at(-1)?.head.hash !== head.hash) heads.push({ head, atMs: nowMs });
  const settled = heads.findLastIndex(({ atMs }) => nowMs - atMs >= settledAfterMs);
  heads.splice(0, settled);
  return settled < 0 ? undefined : heads[0]?.head;
}

/**
 * Summarizes other members' reports that have no quorum yet. Such reports indicate that the chain has something new to
 * read.
 */
function summarizePendingReports({ read, member }: MemberContext): string {
  const pendingReports = read(({ told: lastReports, chainCursors }) =>
    [...lastReports.entries()].filter(([id, { version }]) => {
      const [source = "", reporter] = id.split("/");
      return reporter !== member && chainCursors.get(source)?.version === version;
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
  context: MemberContext,
  reports: Reports,
  pollState: PollState = createPollState(),
): Promise<PollResult> {
  const { polls } = pollState;
  const problems: string[] = [];
  let [hasActivity, isBehind] = [false, false];
  try {
    const isChainNeeded = context.read(
      (state) => state.chainWanted.get() === true || state.sources.size > 0,
    );
    if (!isChainNeeded) return { hasActivity, isBehind, problems };
    const membershipAddress = context.read((state) => state.sources.get(membershipSource)?.address);
    if (membershipAddress !== context.chain.contract)
      await context.report(reports.startFollowing, null);
    const pendingReports = summarizePendingReports(context);
    const head = await fetchHeader(context.rpc, "latest");
    if (head === null) return { hasActivity, isBehind, problems };
    const settled = findSettledBlock(pollState, head, performance.now());
    for (const [source, { version }] of context.read((state) => [
      ...state.chainCursors.entries(),
    ])) {
      const poll = {
        key: [version, head.hash, settled?.hash, pendingReports].join(" "),
        atMs: performance.now(),
      };
      const lastPoll = polls.get(source);
      if (lastPoll?.key === poll.key && poll.atMs - lastPoll.atMs < repeatAfterMs) continue;
      try {
        const observation = await pollSource(
          context,
          source,
          { head, settled },
          pollState.logCache,
        );
        if (observation !== null && "logReport" in observation)
          await context.report(reports.logsObserved, observation.logReport);
        if (observation !== null && "reorgReport" in observation)
          await context.report(reports.reorgObserved, observation.reorgReport);
        hasActivity ||=
          observation !== null &&
          !("logReport" in observation && observation.logReport.logs.length === 0);
        isBehind ||= observation !== null && "hasMore" in observation && observation.hasMore;
        polls.set(source, poll);
      } catch (error) {
        problems.push(`${source}: ${getErrorMessage(error)}`);
      }
    }
  } catch (error) {
    problems.push(getErrorMessage(error));
  }
  context.signal.throwIfAborted();
  return { hasActivity, isBehind, problems: [...problems, ...listAlarms(context)] };
}

async function pollSource(
  context: MemberContext,
  source: string,
  newest: Pick<Head, "head" | "settled">,
  logCache: LogCache,
): ReturnType<typeof readSource> {
  const followed = context.read((state) => readFollowedSource(state, source, context.member));
  const { confirmations } = context.chain;
  return followed === null
    ? null
    : await readSource(context.rpc, { ...newest, confirmations }, followed, logCache);
}

/** @returns null if the source is no longer followed */
export function readFollowedSource(
  { sources, chainCursors, marks: confirmedBlocks, alarms, told: lastReports }: Tables,
  source: string,
  member: string,
): FollowedSource | null {
  const [followed, cursor] = [sources.get(source), chainCursors.get(source)];
  if (followed === undefined || cursor === undefined) return null;
  const { min, max } = idleSeconds;
  const memberReports = [...lastReports.entries(`${source}/`)].map(([, report]) => report);
  const current = memberReports.filter((report) => report.version === cursor.version);
  return {
    source,
    version: cursor.version,
    cursor,
    address: followed.address,
    events: followed.events,
    startBlock: followed.startBlock,
    confirmedBlocks: [...confirmedBlocks.entries(`${source}/`)].map(
      ([, confirmedBlock]) => confirmedBlock,
    ),
    reportedBlocks: current
      .flatMap(({ seals: digestsByBlock }) => Object.keys(digestsByBlock).map(Number))
      .sort((a, b) => a - b),
    // A member with an alarm uses the short interval, because its endpoint may agree with the quorum by now.
    idleSeconds: source === membershipSource || alarms.has(`${source}/${member}`) ? min : max,
  };
}

/** Lists this member's alarms, for its operator. Everyone else can see them in the service's summary. */
function listAlarms({ read, member }: MemberContext): readonly string[] {
  return read(({ alarms }) =>
    [...alarms.entries()]
      .filter(([id]) => id.endsWith(`/${member}`))
      .map(([id, { block }]) => {
        const source = id.slice(0, id.indexOf("/"));
        return `${source}: block ${block} at this node's RPC endpoint differs from the block that a quorum of members saw`;
      }),
  );
}
