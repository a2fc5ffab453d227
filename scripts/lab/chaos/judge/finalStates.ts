/** Whether all nodes hold the same data once everything is over. */
import type { Evidence, Final, FinalState } from "./evidence.ts";
import type { Findings } from "./findings.ts";
import type { Replay } from "./replay.ts";

type Known = Final & FinalState;

export function statesEqual(
  { finals, stuck }: Pick<Evidence, "finals" | "stuck">,
  { valueAt, lastIndex }: Replay,
): Findings {
  const known = finals.filter((final): final is Known => !("unseen" in final));
  const unasked = finals.flatMap((final) =>
    "unseen" in final ? [`${final.node} could not be asked what it holds (${final.unseen})`] : [],
  );
  const behind = known
    .filter(({ appliedIndex }) => appliedIndex < lastIndex)
    .map(({ node, appliedIndex }) => `${node} ends at ${appliedIndex}, others at ${lastIndex}`);
  const atEnd = known.filter(({ appliedIndex }) => appliedIndex >= lastIndex);
  const expected = valueAt(lastIndex) ?? atEnd[0]?.value;
  const differing = atEnd
    .filter(({ value }) => value !== expected)
    .map(({ node, value }) => `${node} ends with ${value}, not ${expected}`);
  const checkpoints = checkpointsEqual(known);
  // A node without a leader cannot catch up: that says nothing about its state.
  const isWell = stuck === null;
  return {
    violations: [...differing, ...(isWell ? behind : []), ...checkpoints.violations],
    unknown: [...unasked, ...(isWell ? [] : behind), ...checkpoints.unknown],
  };
}

/** Compares checkpoints of the same index. Different indexes cannot be compared. */
function checkpointsEqual(finals: readonly Known[]): Findings {
  const newest = finals.reduce<Known | undefined>(
    (best, final) => (indexOf(final) > indexOf(best) ? final : best),
    undefined,
  );
  const others = finals.filter((final) => textOf(final) !== textOf(newest));
  const pair = (final: Known) =>
    `${final.node}: checkpoint ${textOf(final)}; ${newest?.node}: ${textOf(newest)}`;
  const isComparable = (final: Known) => indexOf(final) === indexOf(newest);
  return {
    violations: others.filter(isComparable).map(pair),
    unknown: others
      .filter((final) => !isComparable(final))
      .map((final) => `${pair(final)}: these cannot be compared`),
  };
}

function indexOf(final: FinalState | undefined): number {
  return final?.checkpoint?.index ?? 0;
}

function textOf(final: FinalState | undefined): string {
  const checkpoint = final?.checkpoint ?? null;
  if (checkpoint === null) return "none";
  const { index, logRoot, stateHash } = checkpoint;
  return `${index} log ${logRoot} state ${stateHash}`;
}
