/** Starting points of the explorer: what has already happened, and how much more may. */
import { emptyLedger } from "../contract/ledger.ts";
import { fastDigest } from "../digest.ts";
import { letterAt } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import { absenceSchedules } from "./absenceSchedules.ts";
import type { Cluster, Draft } from "./cluster.ts";
import { join } from "./contract.ts";
import { noHistory } from "./history.ts";
import { readContract } from "./machine.ts";
import { findMove } from "./moves.ts";
import type { Bounds } from "./option.ts";

export type Schedule = {
  /** Three by default. */
  readonly memberCount?: number;
  /** Sites with bad hosts: "A", or "DE". */
  readonly bad?: string;
  /** Moves since the genesis. */
  readonly moves: readonly string[];
  /** What may happen after these moves, and nothing else. */
  readonly bounds: Partial<Bounds>;
};

/** A leads mandate 1, and all know it. */
const serving = ["call A1 B1", "call A1 C1", "call A1 B1"];
/** Only C's host is bad. Whatever C2 writes, the others have committed less. */
const madeUpLog = [...serving, "clone C on a blank disk, shown a made-up cold start", "write C2"];

/** D and E rejoin under new boots, and their hosts keep the former ones. */
const clones = [
  ...["call A1 B1", "call A1 C1", "call A1 D1", "call A1 E1", "call A1 B1", "call A1 C1"],
  ...["clone D", "call A1 D2", "call A1 B1", "call A1 C1", "call A1 D2"],
  ...["clone E", "call A1 E2", "call A1 B1", "call A1 C1", "call A1 E2", "call A1 D2"],
];
/** The cold start names the former boots. All promise, and only C gets its term-start. */
const failedColdStart = [
  ...["restart A", "elect C", "call C1 A2", "wait C1, hearing the oldest boots"],
  ...["call C1 A2", "call C1 D1", "call C1 E1", "call C1 B1 to promise"],
];
const writtenWithTheNewer = [
  ...["elect B", "call B1 D2", "call B1 E2", "call B1 D2"],
  ...["write B1", "call B1 D2", "call B1 E2"],
];

/**
 * Each leads to a situation where a rule of the protocol was once missing: see protocol.md, "Rules that looked
 * superfluous".
 */
const dangerous: Readonly<Record<string, Schedule>> = {
  "a log was made up": { bad: "C", moves: madeUpLog, bounds: { mandates: 1, restarts: 1 } },
  "a true cold start may follow a log that was made up": {
    bad: "C",
    moves: [...madeUpLog, "elect C", "restart A", "restart B", "show C2 the contract"],
    bounds: { mandates: 2 },
  },
  "a log was made up behind that of a former roster": {
    memberCount: 1,
    bad: "A",
    moves: [
      "join B",
      "call A1 B1",
      "wait A1",
      "call A1 B1",
      "call A1 B1",
      "clone A on an old disk, shown a made-up cold start",
    ],
    bounds: { mandates: 1, writes: 1, restarts: 1 },
  },
  "a host keeps a disk from when its member was the only one": {
    memberCount: 1,
    bad: "A",
    moves: [
      "join B",
      "call A1 B1",
      "wait A1",
      "call A1 B1",
      "write A1",
      "call A1 B1",
      "restart A on an old disk, shown a made-up cold start under the contract's beginning",
    ],
    bounds: { mandates: 1, writes: 2, restarts: 2 },
  },
  "two hosts of five keep former boots": {
    memberCount: 5,
    bad: "DE",
    moves: [
      ...clones,
      ...failedColdStart,
      ...writtenWithTheNewer,
      "restart B",
      "elect C",
      "elect B",
    ],
    bounds: {},
  },
  "a member leaves whom the log needs": {
    bad: "A",
    moves: ["call A1 B1", "leave B"],
    bounds: { mandates: 2, restarts: 1, copies: 1 },
  },
  "a leader is told that the other member leaves": {
    memberCount: 2,
    bad: "A",
    moves: ["call A1 B1", "show A1 a made-up departure of B"],
    bounds: { mandates: 2, restarts: 1, copies: 1 },
  },
  "two members promised a term that came to nothing": {
    moves: [
      ...serving,
      "elect B",
      "call B1 C1",
      "elect C",
      "call C1 B1 to prepare",
      "restart B, shown mandate 1",
      "restart C, shown mandate 1",
    ],
    bounds: { mandates: 1, terms: 1, writes: 1 },
  },
  "a member promised a cold start and restarted": {
    bad: "A",
    moves: [
      ...serving,
      "clone A on a blank disk",
      "restart B",
      "wait A2",
      "call A2 B2",
      "restart B, shown mandate 1",
    ],
    bounds: { mandates: 1, writes: 1 },
  },
};

/** Everything that may happen within small bounds. */
const free: Readonly<Record<string, Schedule>> = {
  "leaders follow one another": { moves: serving, bounds: { mandates: 3, terms: 1, writes: 1 } },
  "a leader is elected without the chain": {
    moves: serving,
    bounds: { mandates: 1, elections: 1, writes: 1 },
  },
  "members restart": { moves: serving, bounds: { mandates: 2, writes: 1, restarts: 1 } },
  "all members have restarted": {
    moves: [...serving, "restart A", "restart B", "restart C"],
    bounds: { mandates: 1, writes: 1, restarts: 1, cuts: 1 },
  },
  "an endpoint lags": { moves: serving, bounds: { mandates: 1, writes: 1, restarts: 1, lags: 1 } },
  "a disk stops writing": {
    moves: serving,
    bounds: { mandates: 1, restarts: 1, cuts: 1, stalls: 1 },
  },
  "a message is overtaken": {
    moves: serving,
    bounds: { mandates: 1, writes: 1, cuts: 1, delays: 1 },
  },
  "a host copies its disk": {
    bad: "B",
    moves: serving,
    bounds: { mandates: 1, writes: 1, restarts: 1, copies: 1 },
  },
  "a host lies to its node": {
    bad: "B",
    moves: serving,
    bounds: { mandates: 1, writes: 1, restarts: 1, lies: 1 },
  },
};

/** Named by what has happened before. None breaks an invariant within its bounds. */
export const schedules: Readonly<Record<string, Schedule>> = {
  ...dangerous,
  ...free,
  ...absenceSchedules,
};

/**
 * @param text moves, separated by line breaks or semicolons. "5 members" and "A is bad" (or "DE are bad") may come
 * first.
 */
export function readSchedule(text: string): Schedule {
  const lines = text.split(/[;\n]/).map((line) => line.trim());
  const memberCount = lines.map((line) => /^(\d) members?$/.exec(line)?.[1]).find(Boolean);
  const bad = lines.map((line) => /^([A-Z]+) (?:is|are) bad$/.exec(line)?.[1]).find(Boolean);
  return {
    ...(memberCount && { memberCount: Number(memberCount) }),
    ...(bad && { bad }),
    moves: lines.filter((line) => line !== "" && !/ members?$| (is|are) bad$/.test(line)),
    bounds: { mandates: 1, writes: 1, restarts: 1, cuts: 1, ...(bad && { copies: 1, lies: 1 }) },
  };
}

export function formatSchedule({ memberCount, bad, moves }: Schedule): string {
  const members = memberCount === undefined ? [] : [`${memberCount} members`];
  return [
    ...members,
    ...(bad === undefined ? [] : [`${bad} ${bad.length > 1 ? "are" : "is"} bad`]),
    ...moves,
  ].join("; ");
}

/** @throws Error if one of the moves cannot happen, or breaks an invariant */
export function begin({ memberCount = 3, bad, moves }: Schedule): Cluster {
  const draft: Draft = {
    machines: [],
    ledgers: [emptyLedger(memberCount, fastDigest)],
    history: noHistory,
    bootCounts: [],
    late: null,
    badSites: [],
    turnedSites: new Set(),
    copies: new Map(),
  };
  for (let site = 0; site < memberCount; site += 1) join(draft, site);
  draft.ledgers = draft.ledgers.slice(-1);
  for (const at of draft.machines.keys()) readContract(draft, at);
  const sites = draft.machines.map(({ site }) => site);
  const badSites = sites.filter((site) => bad?.includes(letterAt(site)));
  return follow({ ...draft, badSites }, moves);
}

function follow(from: Cluster, moves: readonly string[]): Cluster {
  return moves.reduce((cluster, text) => {
    const { after } = findMove(cluster, text);
    if (after instanceof Violation) {
      throw new Error(`expected no violation of "${text}"`, { cause: after });
    }
    return after;
  }, from);
}
