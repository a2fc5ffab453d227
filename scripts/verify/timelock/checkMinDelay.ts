/** `verify --min-delay`: checks that the owner can change nothing within that time, except what the caller has accepted. */
import type { Hex } from "ox/Hex";
import { formatDelay } from "../../lib/duration.ts";
import { computeSlotHash } from "./operationId.ts";
import type { Owner, PendingOperations } from "./pendingTypes.ts";

export type DelayPolicy = {
  readonly seconds: number;
  /** Ids of operations. An id is a hash of the calls, and runs only once, so it cannot come to mean anything else. */
  readonly acknowledged: readonly Hex[];
};

/** `verify --json` prints this type. */
export type DelayCheck = DelayPolicy & { readonly failures: readonly string[] };

/** A list that may be incomplete fails too, because an alarm must not be silent while it cannot see. */
export function checkMinDelay(pending: PendingOperations, policy: DelayPolicy): DelayCheck {
  const acknowledged = new Set(policy.acknowledged.map(computeSlotHash));
  const unacknowledged = pending.operations.filter(({ slotHash }) => !acknowledged.has(slotHash));
  const failures = [
    ...pending.owners.flatMap((owner) => checkOwner(owner, policy.seconds) ?? []),
    ...(pending.isComplete ? [] : ["the list of pending operations may be incomplete"]),
    ...unacknowledged.map(({ id, calls }) =>
      calls === null
        ? "an operation with unknown calls is pending"
        : `an operation is pending (to accept it, add --acknowledge ${id})`,
    ),
  ];
  return { ...policy, failures };
}

function checkOwner({ role, address, timelock }: Owner, secondsMin: number): string | null {
  const subject = `the ${role} ${address}`;
  if (timelock === null) return `${subject} is not a timelock`;
  if (timelock.code === "unknown") return `${subject} reports a delay, but its code is unknown`;
  if (timelock.delaySeconds >= secondsMin) return null;
  return `${subject} has a delay of ${formatDelay(timelock.delaySeconds)}, expected at least ${formatDelay(secondsMin)}`;
}
