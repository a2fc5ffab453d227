/** A repaired cluster must anchor again (protocol.md, 12.9). Otherwise a rule of section 17 could stop anchors unnoticed. */
import { describeState } from "../oracle/health.ts";
import { Violation } from "../oracle/violation.ts";
import { blocksKept } from "../world/chain.ts";
import { runUntil, type World } from "../world/world.ts";

/** The time for a certificate and its transaction, in suspicion times and in blocks. */
const suspicionTimesMax = 8;
const blocksMax = 3;

/**
 * @param index the anchor must cover a later entry than this one
 * @throws Violation
 */
export function checkAnchorAfter(world: World, index: number): void {
  const { anchorEveryMs, checkpointMs } = world.scenario;
  if (anchorEveryMs === null) return;
  // A node keeps thousands of entries behind a snapshot. Some runs keep none, and may compact every mark before its checkpoint.
  world.calm.keepsLogs = true;
  // The certificate of the first interval may be too old.
  if (!waitForAnchor(world, index + 1, checkpointMs + 2 * anchorEveryMs))
    throw new Violation("anchors resume", `none after ${index}: ${describeState(world)}`);
}

/**
 * Lets the members read the newest anchor, and then drops it in a reorganisation. The next must not wait for its interval.
 *
 * @throws Violation
 */
export function checkDroppedAnchor(world: World): void {
  const { chain, queue, hosts, scenario } = world;
  const readsAnchor = () =>
    hosts
      .flatMap(({ processes }) => processes.map((process) => process.replica()))
      .some(({ leadership, view }) => leadership !== null && view?.anchor === chain.head().anchor);
  runUntil(world, queue.nowMs() + 10 * scenario.heartbeatMs, readsAnchor);
  const { anchor } = chain.head();
  if (anchor === null) return;
  // Nothing is dropped if the block also holds a confirmed cold start.
  for (let left = blocksKept; left > 0 && chain.head().anchor === anchor; left -= 1)
    chain.reorganise(1, 1);
  if (!waitForAnchor(world, anchor.index, 0))
    throw new Violation(
      "a dropped anchor is made again",
      `none reaches ${anchor.index}: ${describeState(world)}`,
    );
}

function waitForAnchor(world: World, index: number, dueInMs: number): boolean {
  const { chain, queue, scenario } = world;
  const marginMs = suspicionTimesMax * 10 * scenario.heartbeatMs + blocksMax * scenario.blockMs;
  const isAnchored = () => (chain.head().anchor?.index ?? 0) >= index;
  return isAnchored() || runUntil(world, queue.nowMs() + dueInMs + marginMs, isAnchored);
}
