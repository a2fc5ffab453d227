/** Runs all checks on a run. Each check is a pure function of the recorded evidence. */

import type { Election, NodeExit } from "../../clusterUnderTest.ts";
import { isWrite, type Operation } from "../history.ts";
import { checkAnchoredWrites, checkPayments } from "./chainHistory.ts";
import {
  findOrderViolations,
  findOverlaps,
  type OrderedOperation,
  type OrderViolation,
} from "./counterHistory.ts";
import { checkDeployment } from "./deploymentHistory.ts";
import type { Evidence } from "./evidence.ts";
import { checkStatesEqual } from "./finalStates.ts";
import { type Check, type Findings, onlyViolations } from "./findings.ts";
import { findFlagViolations } from "./flagHistory.ts";
import { findLockViolations } from "./lockHistory.ts";
import {
  checkAcknowledgedWrites,
  checkAtMostOnce,
  checkLogsEqual,
  checkReads,
} from "./logChecks.ts";
import { checkLongReads } from "./longReads.ts";
import { findOwnWriteViolations } from "./ownWrites.ts";
import { type Replay, replay } from "./replay.ts";
import { checkRecovery, checkWriteAvailability, faultsThatAllowWrites } from "./serviceChecks.ts";
import { checkLeases, checkTransactions, checkWatches } from "./storeChecks.ts";

export type Finding = { readonly check: string; readonly text: string };
export type Judgement = {
  /** Every check that was run. `on` describes how much data it covered, such as "120 writes". */
  readonly checks: readonly { readonly check: string; readonly on: string }[];
  /** Violations. */
  readonly findings: readonly Finding[];
  /** The checks that were not possible, and why. */
  readonly unknown: readonly Finding[];
};

/** The maximum number of findings shown for one check. Further findings are only counted. */
const findingsShownMax = 5;
/** EX_TEMPFAIL: another boot of the member has replaced this one. */
const replacedExitCode = 75;

export function judge(evidence: Evidence): Judgement {
  const replayed = replay(evidence.entries);
  const { operations, store, jobs, entries, elections, mandates, finals, strikes } = evidence;
  const writeCount = operations.filter(isWrite).length;
  const injected = strikes.filter(({ skipped }) => skipped === null);
  const checks: readonly Check[] = [
    [
      "linearizable",
      `${operations.length} operations`,
      checkCounterLinearizable(evidence, replayed),
    ],
    [
      "no acknowledged write lost",
      `${writeCount} writes`,
      checkAcknowledgedWrites(evidence, replayed),
    ],
    ["each write at most once", `${entries.length} entries`, checkAtMostOnce(evidence, replayed)],
    [
      "reads show a state there was",
      `${operations.length - writeCount} reads`,
      checkReads(evidence, replayed),
    ],
    [
      "transactions linearizable",
      `${store.operations.length} transactions`,
      checkTransactions(store),
    ],
    ["watches tell each revision once", `${store.observed.size} revisions`, checkWatches(store)],
    [
      "local reads and new watches see own writes",
      `${evidence.readsAfterPuts.length} reads`,
      onlyViolations(findOwnWriteViolations(evidence.readsAfterPuts, operations)),
    ],
    [
      "reads at old revisions have all keys",
      `${evidence.longReads.length} reads`,
      checkLongReads(evidence.longReads),
    ],
    [
      "no value with an intact copy is lost",
      `${evidence.strikes.filter(({ losses }) => losses !== undefined).length} faults`,
      onlyViolations(evidence.strikes.flatMap(({ losses = [] }) => losses)),
    ],
    [
      "leases keep their time, and end at once",
      `${store.leases.length} leases`,
      checkLeases(store),
    ],
    [
      "locks and elections have one holder",
      `${evidence.tenures.length} holders`,
      onlyViolations(findLockViolations(evidence.tenures)),
    ],
    ...privacyChecks(evidence),
    [
      "a service's changes have one history",
      `${evidence.flags.length} changes`,
      onlyViolations(findFlagViolations(evidence.flags)),
    ],
    ...jobs.checks,
    ...deploymentChecks(evidence),
    ...chainChecks(evidence),
    ["logs equal", `${entries.length} entries`, checkLogsEqual(evidence, replayed)],
    ["states equal", `${finals.length} nodes`, checkStatesEqual(evidence, replayed)],
    ["one leader a term", `${elections.length} elections`, checkOneLeaderPerTerm(elections)],
    ["mandates in order on-chain", mandateCount(evidence), checkMandateOrder(mandates)],
    ["no node gave up", `${finals.length} nodes`, checkNoFatalExit(evidence.endings)],
    [
      "writes go on where promised",
      `${faultsThatAllowWrites(strikes).length} faults`,
      checkWriteAvailability(evidence),
    ],
    ["well again after each fault", `${injected.length} faults`, checkRecovery(evidence)],
  ];
  const collectFindings = (kind: keyof Findings) =>
    checks.flatMap(([check, , found]) => truncate(found[kind]).map((text) => ({ check, text })));
  return {
    checks: checks.map(([check, on]) => ({ check, on })),
    findings: collectFindings("violations"),
    unknown: collectFindings("unknown"),
  };
}

function mandateCount({ mandates }: Evidence): string {
  return `${"unseen" in mandates ? 0 : mandates.length} mandates`;
}

function privacyChecks({ store: { exposedKeys, observed } }: Evidence): readonly Check[] {
  if (exposedKeys === null) return [];
  const violations = exposedKeys.map((key) => `root's watch received ${key}`);
  return [
    ["root sees no key of the app", `${observed.size} revisions`, onlyViolations(violations)],
  ];
}

function deploymentChecks({ deployment }: Evidence): readonly Check[] {
  if (deployment === null) return [];
  const on = `${deployment.requests.length} requests`;
  return [["as many replicas as asked for, and none left", on, checkDeployment(deployment)]];
}

function chainChecks({ chain }: Evidence): readonly Check[] {
  if (chain === null) return [];
  const paymentCount = "unseen" in chain.payments ? 0 : chain.payments.length;
  const confirmedCount = chain.anchored.filter(({ isConfirmed }) => isConfirmed).length;
  return [
    ["each payment arrives once, as reported", `${paymentCount} payments`, checkPayments(chain)],
    ["anchored calls wait for their anchor", `${confirmedCount} calls`, checkAnchoredWrites(chain)],
  ];
}

function truncate(findings: readonly string[]): readonly string[] {
  const omittedCount = findings.length - findingsShownMax;
  return omittedCount > 0
    ? [...findings.slice(0, findingsShownMax), `and ${omittedCount} more`]
    : findings;
}

function checkCounterLinearizable({ operations }: Evidence, { applied }: Replay): Findings {
  const ordered = operations.flatMap((operation) => toOrderedOperation(operation, applied));
  return onlyViolations([
    ...findOverlaps(ordered).map((pair) => `two increments overlap: ${describeViolation(pair)}`),
    ...findOrderViolations(ordered).map(
      (pair) => `the counter went backwards: ${describeViolation(pair)}`,
    ),
  ]);
}

type AppliedBy = Replay["applied"];

function toOrderedOperation(operation: Operation, applied: AppliedBy): readonly OrderedOperation[] {
  const { id, kind, by, outcome, value, invokedNs: invoked, completedNs } = operation;
  if (kind === "local-read" || outcome === "failed") return [];
  // A repeat has no effect: it gets the response to the first request, however long ago that was.
  if (kind === "repeat") return [];
  const isAcknowledged = outcome === "ok";
  if (kind === "read") {
    return isAcknowledged && value !== null
      ? [{ id, kind, before: value, after: value, invoked, returned: completedNs }]
      : [];
  }
  const after = isAcknowledged ? value : (applied.get(by ?? 0)?.value ?? null);
  if (after === null || by === null) return [];
  const returned = isAcknowledged ? completedNs : Number.POSITIVE_INFINITY;
  return [{ id, kind: "increment", before: after - by, after, invoked, returned }];
}

function describeViolation({ earlier, later }: OrderViolation): string {
  const describeOperation = ({ id, kind, after }: OrderedOperation) =>
    `operation ${id} (${kind} to ${after})`;
  return `${describeOperation(earlier)} ended before ${describeOperation(later)} began`;
}

function checkOneLeaderPerTerm(elections: readonly Election[]): Findings {
  const leaders = new Map<number, Election>();
  const violations = elections.flatMap((election) => {
    const first = leaders.getOrInsert(election.term, election);
    if (first.node === election.node && first.boot === election.boot) return [];
    return [
      `term ${election.term}: ${first.node} (${first.boot}) and ${election.node} (${election.boot})`,
    ];
  });
  return onlyViolations(violations);
}

function checkMandateOrder(mandates: Evidence["mandates"]): Findings {
  if ("unseen" in mandates) {
    return { violations: [], unknown: [`the chain could not be queried (${mandates.unseen})`] };
  }
  return onlyViolations(
    mandates.flatMap((mandate, index) =>
      mandate === index + 1 ? [] : [`expected mandate ${index + 1}, found ${mandate}`],
    ),
  );
}

function checkNoFatalExit(endings: readonly NodeExit[]): Findings {
  return onlyViolations(
    endings
      .filter(({ exitCode }) => exitCode !== replacedExitCode)
      .map(({ node, exitCode, why }) => `${node} exited with code ${exitCode}: ${why}`),
  );
}
