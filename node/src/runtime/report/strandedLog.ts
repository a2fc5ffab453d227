/** Logs that the cluster will never accept this node's data. Otherwise the log would show only elections that fail. */
import { hasUnknownBeginning } from "../../consensus/state/beginning.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import type { Member, Sweeper } from "../memberTypes.ts";
import type { Log } from "../ports.ts";
import { describeOwnFork } from "./anchors.ts";
import { describeAbandonment } from "./recovery.ts";

/** The remedy erases data, so an RPC endpoint that lags gets this long to catch up. */
const patienceMs = 10_000;

/** @returns what this node waits for; null if the contract shows the beginning of its log */
export function describeUnknownBeginning(replica: Replica): string | null {
  if (!hasUnknownBeginning(replica)) return null;
  return (
    `an operator: this node's log began with ${replica.membership.beginning}, which the contract does not ` +
    "show, so no other member accepts it: erase this node's data and restart it"
  );
}

export function createStrandedLog(
  log: Log,
  replica: () => Replica,
  member: Pick<Member, "isAbandoned">,
): Sweeper {
  let wait: { readonly reason: string; readonly dueMs: number } | null = null;
  return {
    sweep(leader) {
      const current = replica();
      const reason =
        describeAbandonment(member) ??
        describeUnknownBeginning(current) ??
        describeOwnFork(current);
      // Each failed election hides the reason for a moment, so only a leader ends the wait.
      if (reason === null && leader !== null) wait = null;
      if (reason === null) return;
      if (reason !== wait?.reason) wait = { reason, dueMs: current.nowMs + patienceMs };
      if (current.nowMs < wait.dueMs) return;
      log.warn({ event: "stranded" }, `this node waits for ${reason}`);
      wait = { reason, dueMs: Number.POSITIVE_INFINITY };
    },
  };
}
