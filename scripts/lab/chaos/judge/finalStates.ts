/** Whether all nodes hold the same data once everything is over. */
import type { Evidence, FinalState, NodeFinalState } from "./evidence.ts";
import type { Findings } from "./findings.ts";
import type { Replay } from "./replay.ts";

type ObservedState = NodeFinalState & FinalState;

export function checkStatesEqual(
  { finals, stuck }: Pick<Evidence, "finals" | "stuck">,
  { valueAt, lastIndex }: Replay,
): Findings {
  const known = finals.filter((final): final is ObservedState => !("unseen" in final));
  const unreachable = finals.flatMap((final) =>
    "unseen" in final ? [`${final.node} did not report its state (${final.unseen})`] : [],
  );
  const behind = known
    .filter(({ appliedIndex }) => appliedIndex < lastIndex)
    .map(({ node, appliedIndex }) => `${node} ends at ${appliedIndex}, others at ${lastIndex}`);
  const atEnd = known.filter(({ appliedIndex }) => appliedIndex >= lastIndex);
  const expected = valueAt(lastIndex) ?? atEnd[0]?.value;
  const differing = atEnd
    .filter(({ value }) => value !== expected)
    .map(({ node, value }) => `${node} ends with ${value}, not ${expected}`);
  const checkpoints = checkCheckpointsEqual(known);
  // A node without a leader cannot catch up: that says nothing about its state.
  const isHealthy = stuck === null;
  return {
    violations: [...differing, ...(isHealthy ? behind : []), ...checkpoints.violations],
    unknown: [...unreachable, ...(isHealthy ? [] : behind), ...checkpoints.unknown],
  };
}

/** Compares checkpoints of the same index. Different indexes cannot be compared. */
function checkCheckpointsEqual(finals: readonly ObservedState[]): Findings {
  const newest = finals.reduce<ObservedState | undefined>(
    (best, final) => (checkpointIndex(final) > checkpointIndex(best) ? final : best),
    undefined,
  );
  const others = finals.filter((final) => formatCheckpoint(final) !== formatCheckpoint(newest));
  const pair = (final: ObservedState) =>
    `${final.node}: checkpoint ${formatCheckpoint(final)}; ${newest?.node}: ${formatCheckpoint(newest)}`;
  const isComparable = (final: ObservedState) => checkpointIndex(final) === checkpointIndex(newest);
  return {
    violations: others.filter(isComparable).map(pair),
    unknown: others
      .filter((final) => !isComparable(final))
      .map((final) => `${pair(final)}: these cannot be compared`),
  };
}

function checkpointIndex(final: FinalState | undefined): number {
  return final?.checkpoint?.index ?? 0;
}

function formatCheckpoint(final: FinalState | undefined): string {
  const checkpoint = final?.checkpoint ?? null;
  if (checkpoint === null) return "none";
  const { index, logRoot, stateHash } = checkpoint;
  return `${index} log ${logRoot} state ${stateHash}`;
}
