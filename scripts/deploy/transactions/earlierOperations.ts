/**
 * An operation may still be in the timelock when the next one is planned. If the new operation repeated its calls, the earlier
 * one would stay pending for good. And if somebody executed it, the next run would not find the new one, whose id depends on
 * its calls. So the new operation leaves those calls out, and the earlier one is executed once it is ready.
 */
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { decodeCall } from "../../verify/timelock/describeCall.ts";
import { findNextBatch } from "../../verify/timelock/findOperations.ts";
import type { Step } from "../plan/planTypes.ts";
import { type NewTimelock, type RoutedSteps, routeThroughTimelock } from "./timelockSteps.ts";

export type Routing = RoutedSteps & {
  /** The other scheduled operations that the steps need. Their steps execute those that may go first. */
  readonly earlier: readonly RoutedSteps[];
};

/** The calls that do not depend on the others of their operation. */
const listings = [
  "addComposeHash",
  "addDevice",
  "addOsImageHash",
  "removeComposeHash",
  "removeDevice",
  "removeOsImageHash",
];

/** Like `routeThroughTimelock`. It executes only calls that are among the steps, so the plan's checks cover them. */
export async function routeAroundScheduled(
  rpc: Endpoint,
  steps: readonly Step[],
  signer: Address | null,
  newTimelock: NewTimelock | null,
): Promise<Routing> {
  const routed = await routeThroughTimelock(rpc, steps, signer, newTimelock);
  if (routed.operation?.state !== "unscheduled") return { ...routed, earlier: [] };
  const scheduled = await findScheduledCalls(rpc, routed.operation.address, steps);
  if (scheduled === null) return { ...routed, earlier: [] };
  const earlier = await routeThroughTimelock(rpc, scheduled, signer);
  const otherSteps = steps.filter((step) => !scheduled.includes(step));
  const rest = await routeAroundScheduled(rpc, otherSteps, signer, newTimelock);
  // The operator is told of the one that is ready last. But the folder records that of a recovery.
  const restReadyAt = rest.operation?.readyAt;
  const isLast =
    !declaresRecovery(steps) &&
    earlier.operation?.state === "waiting" &&
    restReadyAt &&
    restReadyAt < (earlier.operation.readyAt ?? "");
  return {
    steps: [...earlier.steps, ...rest.steps],
    operation: (isLast ? earlier : rest).operation,
    earlier: [isLast ? { ...rest, steps: [] } : earlier, ...rest.earlier],
  };
}

/** The calls have a fixed order, so this looks up each run of consecutive ones, and needs no events. */
async function findScheduledCalls(
  rpc: Endpoint,
  timelock: Address,
  steps: readonly Step[],
): Promise<readonly Step[] | null> {
  // A recovery voids the tokens that were minted before it.
  const separable = declaresRecovery(steps) ? listings : [...listings, "mintNodeAccess", "revoke"];
  const candidates = steps.filter(
    (step) => step.by === timelock && separable.includes(readName(step)),
  );
  for (let start = 0; start < candidates.length; start += 1) {
    for (let end = candidates.length; end > start; end -= 1) {
      const batches = [candidates.slice(start, end)];
      // A new call may stand between the scheduled ones, as an OS image does between devices and tokens.
      if (start > 0 && end < candidates.length)
        batches.push(candidates.toSpliced(start, end - start));
      for (const calls of batches)
        if ((await findNextBatch(rpc, timelock, calls)).readySeconds > 0n) return calls;
    }
  }
  return null;
}

function declaresRecovery(steps: readonly Step[]): boolean {
  return steps.some((step) => readName(step) === "declareRecovery");
}

function readName({ data }: Step): string {
  return decodeCall(membershipAbi, data)?.name ?? "";
}
