/** Lets a member read the chain again and again, and report what it sees. */
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../errors.ts";
import type { At, Report } from "../../framework/service.ts";
import { type Followed, type Head, look } from "./follow.ts";
import { headerOf, type LogMemory, logMemory } from "./logs.ts";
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
const hurry = { pauseMs: 100, forMs: 3_000 } as const;
/** The longest pause if only the cluster's own contract is followed. */
const alonePauseMsMax = 30_000;
/** Many problems pass by themselves, such as a change of leader. They are logged once they last for so many looks. */
const toldAfter = 4;
/** Without events, members report how far the chain is, at this interval in seconds of the chain. */
const idleSeconds = { least: 30, most: 3_600 } as const;
/** A report without effect is repeated, because the members may have changed since. */
const againAfterMs = 30_000;

export async function follow(at: MemberContext, reports: Reports): Promise<void> {
  const memory = memoryOfLooks();
  let lasting = new Map<string, number>();
  let hurriedUntilMs = 0;
  for (let pauseMs: number = pauses.leastMs; ; ) {
    const [news, followed] = [newsFor(at), followedNow(at)];
    const { isStirred, isBehind, problems } = await lookAtAll(at, reports, memory);
    if (isBehind) hurriedUntilMs = performance.now() + hurry.forMs;
    lasting = new Map(problems.map((reason) => [reason, (lasting.get(reason) ?? 0) + 1]));
    for (const [reason, looks] of lasting) {
      if (looks === toldAfter) {
        at.warn({ reason }, "this member cannot follow the chain as others do");
      }
    }
    const isAlone = at.read((c) => c.sources.size) <= 1;
    const mostMs = isAlone ? alonePauseMsMax : pauses.mostMs;
    pauseMs = isStirred ? pauses.leastMs : Math.min(pauseMs * pauses.growth, mostMs);
    if (performance.now() < hurriedUntilMs) {
      await pause(hurry.pauseMs, undefined, { signal: at.signal });
      continue;
    }
    let leftMs = pauseMs;
    do {
      await pause(pauses.leastMs, undefined, { signal: at.signal });
      leftMs -= pauses.leastMs;
    } while (
      leftMs > 0 &&
      ["", news].includes(newsFor(at)) &&
      // If somebody has just added a contract, its past events are awaited.
      followedNow(at) === followed
    );
  }
}

function followedNow({ read }: MemberContext): string {
  return read(({ sources }) =>
    [...sources.entries()].map(([, followed]) => followed.address).join(),
  );
}

type Memory = {
  /** Keyed by source: the key and the time of the last look. */
  readonly looks: Map<string, { readonly key: string; readonly atMs: number }>;
  /** The newest blocks of earlier looks, the oldest first. */
  readonly heads: { readonly head: Block; readonly atMs: number }[];
  readonly logs: LogMemory;
};

export function memoryOfLooks(): Memory {
  return { looks: new Map(), heads: [], logs: logMemory() };
}

/** Endpoints have the logs of a block after this time. As seen, some take up to ten blocks of two seconds. */
const settledAfterMs = 20_000;

/** @returns the newest block that was already the newest so long ago; undefined after a start */
function settledAt({ heads }: Memory, head: Block, nowMs: number): Block | undefined {
  if (heads.at(-1)?.head.hash !== head.hash) heads.push({ head, atMs: nowMs });
  const settled = heads.findLastIndex(({ atMs }) => nowMs - atMs >= settledAfterMs);
  heads.splice(0, settled);
  return settled < 0 ? undefined : heads[0]?.head;
}

/** Reports of other members that no quorum agrees on yet: a sign that there is something to see. */
function newsFor({ read, member }: MemberContext): string {
  const news = read(({ told, chainCursors }) =>
    [...told.entries()].filter(([id, { version }]) => {
      const [source = "", by] = id.split("/");
      return by !== member && chainCursors.get(source)?.version === version;
    }),
  );
  return news.length === 0 ? "" : JSON.stringify(news);
}

type Looked = {
  readonly isStirred: boolean;
  readonly isBehind: boolean;
  readonly problems: readonly string[];
};

/** A source that cannot be read does not hold up the others. */
export async function lookAtAll(
  at: MemberContext,
  reports: Reports,
  memory: Memory = memoryOfLooks(),
): Promise<Looked> {
  const { looks } = memory;
  const problems: string[] = [];
  let [isStirred, isBehind] = [false, false];
  try {
    const isWanted = at.read((c) => c.chainWanted.get() === true || c.sources.size > 0);
    if (!isWanted) return { isStirred, isBehind, problems };
    const known = at.read((c) => c.sources.get(membership)?.address);
    if (known !== at.chain.contract) await at.report(reports.begun, null);
    const news = newsFor(at);
    const head = await headerOf(at.rpc, "latest");
    if (head === null) return { isStirred, isBehind, problems };
    const settled = settledAt(memory, head, performance.now());
    for (const [source, { version }] of at.read((c) => [...c.chainCursors.entries()])) {
      const look = {
        key: [version, head.hash, settled?.hash, news].join(" "),
        atMs: performance.now(),
      };
      const last = looks.get(source);
      if (last?.key === look.key && look.atMs - last.atMs < againAfterMs) continue;
      try {
        const found = await lookAt(at, source, { head, settled }, memory.logs);
        if (found !== null && "seen" in found) await at.report(reports.seen, found.seen);
        if (found !== null && "gone" in found) await at.report(reports.gone, found.gone);
        isStirred ||= found !== null && !("seen" in found && found.seen.logs.length === 0);
        isBehind ||= isPart(found, head.block - at.chain.confirmations + 1);
        looks.set(source, look);
      } catch (error) {
        problems.push(`${source}: ${reasonOf(error)}`);
      }
    }
  } catch (error) {
    problems.push(reasonOf(error));
  }
  at.signal.throwIfAborted();
  return { isStirred, isBehind, problems: [...problems, ...alarmsOf(at)] };
}

/** Whether there are more events up to `top` than one report holds. */
function isPart(found: Awaited<ReturnType<typeof look>>, top: number): boolean {
  if (found === null || !("seen" in found)) return false;
  const { blocks, logs } = found.seen;
  const newest = blocks.at(-1);
  return newest?.upTo !== undefined || (logs.length > 0 && (newest?.block ?? top) < top);
}

async function lookAt(
  at: MemberContext,
  source: string,
  newest: Pick<Head, "head" | "settled">,
  memory: LogMemory,
): ReturnType<typeof look> {
  const followed = at.read((c) => followedIn(c, source, at.member));
  const { confirmations } = at.chain;
  return followed === null
    ? null
    : await look(at.rpc, { ...newest, confirmations }, followed, memory);
}

/** @returns null if the source is no longer followed */
export function followedIn(
  { sources, chainCursors, marks, alarms, told }: Tables,
  source: string,
  member: string,
): Followed | null {
  const [followed, cursor] = [sources.get(source), chainCursors.get(source)];
  if (followed === undefined || cursor === undefined) return null;
  const { least, most } = idleSeconds;
  const words = [...told.entries(`${source}/`)].map(([, word]) => word);
  const current = words.filter((word) => word.version === cursor.version);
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
function alarmsOf({ read, member }: MemberContext): readonly string[] {
  return read(({ alarms }) =>
    [...alarms.entries()]
      .filter(([id]) => id.endsWith(`/${member}`))
      .map(([id, { block }]) => {
        const source = id.slice(0, id.indexOf("/"));
        return `${source}: a quorum of members saw another block ${block} than this node's endpoint shows`;
      }),
  );
}
