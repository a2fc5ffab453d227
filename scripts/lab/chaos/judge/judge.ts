/** Judges a run by pure functions of what was recorded. */

import type { Election, Ending } from "../../subject.ts";
import { isWrite, type Operation } from "../history.ts";
import { type Disorder, disordersIn, overlapsIn, type Placed } from "./counterHistory.ts";
import { deploymentFaults } from "./deploymentHistory.ts";
import type { Evidence } from "./evidence.ts";
import { statesEqual } from "./finalStates.ts";
import { type Findings, onlyViolations } from "./findings.ts";
import { flagFaults } from "./flagHistory.ts";
import { bookFaults, fenceFaults, lostJobs } from "./jobHistory.ts";
import {
  acknowledgedWritesKept,
  eachWriteAtMostOnce,
  logsEqual,
  readsShowStates,
} from "./logChecks.ts";
import { checkLongReads } from "./longReads.ts";
import { type Replay, replay } from "./replay.ts";
import { wellAgain, writesPromised, writesWentOn } from "./serviceChecks.ts";
import { leasesKept, transactionsFit, watchesTell } from "./storeChecks.ts";

export type Finding = { readonly check: string; readonly text: string };
export type Judgement = {
  /** Every check that was made, and the data for it. */
  readonly checks: readonly { readonly check: string; readonly on: string }[];
  /** Violations. */
  readonly findings: readonly Finding[];
  /** The checks that were not possible, and why. */
  readonly unknown: readonly Finding[];
};

/** Maximum number of findings shown for one check. The rest is counted. */
const toldMax = 5;
/** EX_TEMPFAIL: another boot of the member has replaced this one. */
const replaced = 75;

export function judge(evidence: Evidence): Judgement {
  const replayed = replay(evidence.entries);
  const { operations, store, jobs, entries, elections, mandates, finals, strikes } = evidence;
  const writeCount = operations.filter(isWrite).length;
  const struck = strikes.filter(({ skipped }) => skipped === null);
  const checks: readonly Check[] = [
    ["linearizable", `${operations.length} operations`, linearizable(evidence, replayed)],
    [
      "no acknowledged write lost",
      `${writeCount} writes`,
      acknowledgedWritesKept(evidence, replayed),
    ],
    [
      "each write at most once",
      `${entries.length} entries`,
      eachWriteAtMostOnce(evidence, replayed),
    ],
    [
      "reads show a state there was",
      `${operations.length - writeCount} reads`,
      readsShowStates(evidence, replayed),
    ],
    [
      "transactions linearizable",
      `${store.operations.length} transactions`,
      transactionsFit(store),
    ],
    ["watches tell each revision once", `${store.observed.size} revisions`, watchesTell(store)],
    [
      "reads at old revisions have all keys",
      `${evidence.longReads.length} reads`,
      checkLongReads(evidence.longReads),
    ],
    ["leases keep their time, and end at once", `${store.leases.length} leases`, leasesKept(store)],
    [
      "a service's changes have one history",
      `${evidence.flags.length} changes`,
      onlyViolations(flagFaults(evidence.flags)),
    ],
    ["each job ends once, in its time", `${jobs.created.length} jobs`, lostJobs(jobs)],
    ["claims get higher fences", `${jobs.claims.length} claims`, onlyViolations(fenceFaults(jobs))],
    ["reputation and totals equal the history", rowCount(evidence), bookFaults(jobs)],
    ...deploymentChecks(evidence),
    ["logs equal", `${entries.length} entries`, logsEqual(evidence, replayed)],
    ["states equal", `${finals.length} nodes`, statesEqual(evidence, replayed)],
    ["one leader a term", `${elections.length} elections`, oneLeaderATerm(elections)],
    ["mandates in order on-chain", mandateCount(evidence), mandatesInOrder(mandates)],
    ["no node gave up", `${finals.length} nodes`, nobodyGaveUp(evidence.endings)],
    [
      "writes go on where promised",
      `${writesPromised(strikes).length} faults`,
      writesWentOn(evidence),
    ],
    ["well again after each fault", `${struck.length} faults`, wellAgain(evidence)],
  ];
  const findingsOf = (kind: keyof Findings) =>
    checks.flatMap(([check, , found]) => summary(found[kind]).map((text) => ({ check, text })));
  return {
    checks: checks.map(([check, on]) => ({ check, on })),
    findings: findingsOf("violations"),
    unknown: findingsOf("unknown"),
  };
}

function rowCount({ jobs: { books } }: Evidence): string {
  return `${"unseen" in books ? 0 : books.history.size} rows`;
}

function mandateCount({ mandates }: Evidence): string {
  return `${"unseen" in mandates ? 0 : mandates.length} mandates`;
}

function deploymentChecks({ deployment }: Evidence): readonly Check[] {
  if (deployment === null) return [];
  const on = `${deployment.requests.length} requests`;
  return [["as many replicas as asked for, and none left", on, deploymentFaults(deployment)]];
}

type Check = readonly [check: string, on: string, found: Findings];

function summary(found: readonly string[]): readonly string[] {
  const more = found.length - toldMax;
  return more > 0 ? [...found.slice(0, toldMax), `and ${more} more`] : found;
}

function linearizable({ operations }: Evidence, { applied }: Replay): Findings {
  const placed = operations.flatMap((operation) => placeOf(operation, applied));
  return onlyViolations([
    ...overlapsIn(placed).map((pair) => `two increments took the same step: ${describe(pair)}`),
    ...disordersIn(placed).map((pair) => `it went back: ${describe(pair)}`),
  ]);
}

type AppliedBy = Replay["applied"];

function placeOf(operation: Operation, applied: AppliedBy): readonly Placed[] {
  const { id, kind, by, outcome, value, invokedNs: invoked, completedNs } = operation;
  if (kind === "local-read" || outcome === "failed") return [];
  // A repeat takes no effect: it gets the answer of the first one, however long ago that was.
  if (kind === "repeat") return [];
  const known = outcome === "ok";
  if (kind === "read") {
    return known && value !== null
      ? [{ id, kind, before: value, after: value, invoked, returned: completedNs }]
      : [];
  }
  const after = known ? value : (applied.get(by ?? 0)?.value ?? null);
  if (after === null || by === null) return [];
  const returned = known ? completedNs : Number.POSITIVE_INFINITY;
  return [{ id, kind: "increment", before: after - by, after, invoked, returned }];
}

function describe({ earlier, later }: Disorder): string {
  const one = ({ id, kind, after }: Placed) => `operation ${id} (${kind} to ${after})`;
  return `${one(earlier)} ended before ${one(later)} began`;
}

function oneLeaderATerm(elections: readonly Election[]): Findings {
  const leaders = new Map<number, Election>();
  const twice = elections.flatMap((election) => {
    const first = leaders.get(election.term);
    leaders.set(election.term, first ?? election);
    if (first === undefined || (first.node === election.node && first.boot === election.boot))
      return [];
    return [
      `term ${election.term}: ${first.node} (${first.boot}) and ${election.node} (${election.boot})`,
    ];
  });
  return onlyViolations(twice);
}

function mandatesInOrder(mandates: Evidence["mandates"]): Findings {
  if ("unseen" in mandates) {
    return { violations: [], unknown: [`the chain could not be asked (${mandates.unseen})`] };
  }
  return onlyViolations(
    mandates.flatMap((mandate, at) =>
      mandate === at + 1 ? [] : [`${at + 1} was to begin, not ${mandate}`],
    ),
  );
}

function nobodyGaveUp(endings: readonly Ending[]): Findings {
  return onlyViolations(
    endings
      .filter(({ exitCode }) => exitCode !== replaced)
      .map(({ node, exitCode, why }) => `${node} ended with exit code ${exitCode}: ${why}`),
  );
}
