/** Feeds the node's report of its timings and of its disk's space. */

import { isResigning } from "../consensus/leadership/resignation.ts";
import { repeat } from "../lib/ticker.ts";
import { findServingLeader, isRecorded } from "../runtime/calls/currentLeader.ts";
import type { MemberParts, NodeState } from "../runtime/nodeState.ts";
import type { Observe } from "../runtime/ports.ts";
import { getHealth } from "../runtime/report/report.ts";
import { type Observation, tickMs } from "../runtime/report/timings.ts";
import { readDiskSpace } from "../storage/storeFiles/diskSpace.ts";
import type { NodeContext } from "./nodeContext.ts";

const diskSpaceEveryMs = 10_000;

/** @returns an `observe` that also feeds the timings */
export function withTimings({ timings }: NodeState, observe: Observe): Observe {
  return (name, value, labels) => {
    observe(name, value, labels);
    timings.observe(name, value, labels);
  };
}

/** Runs until the node stops. */
export function monitorTimings({ nodeState, signal }: NodeContext): void {
  const isHealthy = () => getHealth(nodeState, performance.now()).ok;
  const tick = () => nodeState.timings.tick({ isHealthy, leader: findLeader(nodeState) });
  signal.addEventListener("abort", repeat(tickMs, tick), { once: true });
}

/** Runs until the node stops. @returns a function that gives the latest result */
export function monitorDiskSpace({ config, signal }: NodeContext): MemberParts["getDiskSpace"] {
  let latest: ReturnType<MemberParts["getDiskSpace"]> = null;

  // The next read is scheduled only after this one, so that reads of a hung disk do not pile up.
  async function update(): Promise<void> {
    if (signal.aborted) return;
    const space = await readDiskSpace(config.dataDir);
    latest = Number.isFinite(space.capacityBytes) ? space : null;
    setTimeout(update, diskSpaceEveryMs).unref();
  }
  void update();
  return () => latest;
}

function findLeader({ member }: NodeState): Observation["leader"] {
  if (member === null) return null;
  const replica = member.runner.replica();
  const leader = findServingLeader(replica);
  if (leader === null) return null;
  const { isSelf, mandate } = leader;
  return {
    isSelf,
    isResigning: isResigning(replica),
    mandate,
    recorded: isRecorded(replica, leader),
  };
}
