/** Checks that all nodes hold the same data at the end of a run. */
import type { Evidence, FinalState, NodeFinalState } from "./evidence.ts";
import type { Findings } from "./findings.ts";
import type { Replay } from "./replay.ts";

type ObservedState = NodeFinalState & FinalState;

export function checkStatesEqual(
  { finals, stuck }: Pick<Evidence, "finals" | "stuck">,
  { valueAt, lastIndex }: Replay,
): Findings {
  const observedStates = finals.filter((final): final is ObservedState => !("unseen" in final));
  const unreachable = finals.flatMap((final) =>
    "unseen" in final ? [`${final.node} did not report its state (${final.unseen})`] : [],
  );
  const lagMessages = observedStates
    .filter(({ appliedIndex }) => appliedIndex < lastIndex)
    .map(
      ({ node, appliedIndex }) =>
        `${node} ends at index ${appliedIndex}, the others at ${lastIndex}`,
    );
  const upToDate = observedStates.filter(({ appliedIndex }) => appliedIndex >= lastIndex);
  const expected = valueAt(lastIndex) ?? upToDate[0]?.value;
  const differing = upToDate
    .filter(({ value }) => value !== expected)
    .map(({ node, value }) => `${node} ends with the counter at ${value}, expected ${expected}`);
  const checkpoints = checkCheckpointsEqual(observedStates);
  // A node cannot catch up without a leader, so lagging is a violation only if the cluster is healthy.
  const isHealthy = stuck === null;
  return {
    violations: [...differing, ...(isHealthy ? lagMessages : []), ...checkpoints.violations],
    unknown: [...unreachable, ...(isHealthy ? [] : lagMessages), ...checkpoints.unknown],
  };
}

/** Compares checkpoints of the same index. Different indexes cannot be compared. */
function checkCheckpointsEqual(finals: readonly ObservedState[]): Findings {
  const newest = finals.reduce<ObservedState | undefined>(
    (best, final) => (checkpointIndex(final) > checkpointIndex(best) ? final : best),
    undefined,
  );
  const mismatched = finals.filter((final) => formatCheckpoint(final) !== formatCheckpoint(newest));
  const describeMismatch = (final: ObservedState) =>
    `${final.node}: checkpoint ${formatCheckpoint(final)}; ${newest?.node}: ${formatCheckpoint(newest)}`;
  const isComparable = (final: ObservedState) => checkpointIndex(final) === checkpointIndex(newest);
  return {
    violations: mismatched.filter(isComparable).map(describeMismatch),
    unknown: mismatched
      .filter((final) => !isComparable(final))
      .map((final) => `${describeMismatch(final)}: these cannot be compared`),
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
