/**
 * Compares the responses that clients got with the log.
 *
 * Nodes keep only the tail of their log, and may not respond. So a missing entry counts as lost only if the whole log
 * could be read.
 */
import { isWrite, type Operation } from "../history.ts";
import type { Evidence } from "./evidence.ts";
import type { Findings } from "./findings.ts";
import type { Replay } from "./replay.ts";

/** How much of the log could be read. */
type LogCoverage = {
  /** All entries below this index were read. */
  readonly end: number;
  /** Why there may be more entries from `end` on, or `null` if there are none. */
  readonly incompleteReason: string | null;
};

function findLogCoverage(
  { unread, stuck }: Evidence,
  { firstGap, lastIndex }: Replay,
): LogCoverage {
  if (firstGap !== null)
    return { end: firstGap, incompleteReason: `no node returned entry ${firstGap}` };
  const end = lastIndex + 1;
  const [missing] = unread;
  if (missing !== undefined) return { end, incompleteReason: describeUnreadLog(missing) };
  // Without a leader, nodes may hold entries that they do not know to be committed.
  return { end, incompleteReason: stuck === null ? null : "the cluster was unhealthy at the end" };
}

export function checkAcknowledgedWrites(evidence: Evidence, replayed: Replay): Findings {
  const coverage = findLogCoverage(evidence, replayed);
  const violations: string[] = [];
  let unseenCount = 0;
  for (const { id, by, outcome, value, index } of evidence.operations.filter(isWrite)) {
    if (outcome !== "ok" || by === null || index === null) continue;
    const entry = replayed.applied.get(by);
    if (entry === undefined && index >= coverage.end && coverage.incompleteReason !== null)
      unseenCount += 1;
    else if (entry === undefined) {
      violations.push(`write ${id} (by ${by}, acknowledged at ${index}) is in no log`);
    } else if (entry.index !== index || entry.value !== value) {
      violations.push(
        `write ${id} (by ${by}) was acknowledged at ${index} with ${value}, but the log has it ` +
          `at ${entry.index} with ${entry.value}`,
      );
    }
  }
  return { violations, unknown: describeUnseen(unseenCount, "acknowledged writes", coverage) };
}

export function checkAtMostOnce(evidence: Evidence, replayed: Replay): Findings {
  const writes = evidence.operations.filter(isWrite);
  const writesByAmount = new Map(writes.map((write) => [write.by, write]));
  const appliedDespiteFailure = writes.flatMap(({ id, by, outcome, kind, error }) => {
    const entry = replayed.applied.get(by ?? 0);
    if (outcome !== "failed" || kind !== "increment" || entry === undefined) return [];
    return [
      `write ${id} was reported as definitely failed (${error}), but is in the log at ${entry.index}`,
    ];
  });
  const unrequested = [...replayed.applied.values()]
    .filter(({ by }) => !writesByAmount.has(by))
    .map(({ by, index }) => `entry ${index} adds ${by}, which no client requested`);
  const { end, incompleteReason: why } = findLogCoverage(evidence, replayed);
  return {
    violations: [...replayed.duplicates, ...appliedDespiteFailure, ...unrequested],
    unknown: why === null ? [] : [`entries from ${end} on could not be checked: ${why}`],
  };
}

export function checkReads(evidence: Evidence, replayed: Replay): Findings {
  const violations: string[] = [];
  let unseenCount = 0;
  for (const { id, kind, outcome, value, index, node } of evidence.operations.filter(isRead)) {
    if (outcome !== "ok" || index === null) continue;
    const expected = replayed.valueAt(index);
    if (expected === null) unseenCount += 1;
    else if (expected !== value) {
      violations.push(
        `${kind} ${id} at ${node === null ? "a sidecar" : `node ${node + 1}`} returned ${value} at index ${index}, expected ${expected}`,
      );
    }
  }
  return {
    violations,
    unknown: describeUnseen(unseenCount, "reads", findLogCoverage(evidence, replayed)),
  };
}

function isRead({ kind }: Operation): boolean {
  return kind === "read" || kind === "local-read";
}

function describeUnseen(
  count: number,
  what: string,
  { end, incompleteReason: why }: LogCoverage,
): readonly string[] {
  if (count === 0) return [];
  return [
    `${count} of the ${what} could not be checked, at entry ${end} or later: ${why ?? "no node returned that many entries"}`,
  ];
}

export function checkLogsEqual(
  { conflicts, entries, unread }: Evidence,
  { firstGap }: Replay,
): Findings {
  const termDecreases = entries.flatMap(({ index, term }, position) => {
    const previousEntry = entries[position - 1];
    return previousEntry !== undefined && previousEntry.term > term
      ? [`the term decreases from ${previousEntry.term} to ${term} at ${index}`]
      : [];
  });
  const differing = conflicts.map(
    ({ index, nodes: [a, b], what }) => `nodes ${a + 1} and ${b + 1} differ at ${index}: ${what}`,
  );
  return {
    violations: [...differing, ...termDecreases],
    unknown: [
      ...unread.map(describeUnreadLog),
      ...(firstGap === null ? [] : [`no node returned entry ${firstGap}`]),
    ],
  };
}

function describeUnreadLog({ node, unseen }: Evidence["unread"][number]): string {
  return `the log of node ${node + 1} could not be read to its end (${unseen})`;
}
