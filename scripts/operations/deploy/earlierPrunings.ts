/**
 * A pruning may still be in the timelock when the next one is planned. If the new operation repeated its calls, the earlier
 * one would stay pending for good. And if somebody executed it, the next run would not find the new one, whose id depends on
 * its calls. So the new operation leaves those calls out, and the earlier one is executed once it is ready.
 */
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { decodeCall } from "../verify/timelock/describeCall.ts";
import { findNextBatch } from "../verify/timelock/findOperations.ts";
import type { Address } from "./deployment.ts";
import type { Step } from "./planTypes.ts";
import { type NewTimelock, routeThroughTimelock } from "./timelockSteps.ts";

const removers = ["removeComposeHash", "removeOsImageHash"];

/** Like `routeThroughTimelock`. It executes only calls that are among the steps, so the plan's checks cover them. */
export async function routeAroundPrunings(
  rpc: Endpoint,
  steps: readonly Step[],
  signer: Address | null,
  newTimelock: NewTimelock | null,
): ReturnType<typeof routeThroughTimelock> {
  const routed = await routeThroughTimelock(rpc, steps, signer, newTimelock);
  if (routed.operation?.state !== "unscheduled") return routed;
  const pruning = await findScheduledRemovals(rpc, routed.operation.address, steps);
  if (pruning === null) return routed;
  const earlier = await routeThroughTimelock(rpc, pruning, signer);
  const otherSteps = steps.filter((step) => !pruning.includes(step));
  const rest = await routeAroundPrunings(rpc, otherSteps, signer, newTimelock);
  return { steps: [...earlier.steps, ...rest.steps], operation: rest.operation };
}

/** Removals have a fixed order, so this looks up each run of consecutive ones, and needs no events. */
async function findScheduledRemovals(
  rpc: Endpoint,
  timelock: Address,
  steps: readonly Step[],
): Promise<readonly Step[] | null> {
  const removals = steps.filter(
    ({ by, data }) =>
      by === timelock && removers.includes(decodeCall(membershipAbi, data)?.name ?? ""),
  );
  for (let start = 0; start < removals.length; start += 1) {
    for (let end = removals.length; end > start; end -= 1) {
      const calls = removals.slice(start, end);
      if ((await findNextBatch(rpc, timelock, calls)).readySeconds > 0n) return calls;
    }
  }
  return null;
}
