/**
 * A new leader knows neither what its predecessor has anchored, nor when (protocol.md, 12.13). So it asks for an anchor at once
 * if an app may rely on one that the chain has dropped, or if an entry has already waited for a whole interval.
 */
import { entryAt } from "../../consensus/state/log.ts";
import { readLastChargeMs } from "../../stateMachine/anchorBudgets.ts";
import { isTermApplied, type MemberCore } from "../memberCore.ts";
import type { Sweeper } from "../memberTypes.ts";

export function createFirstAnchorRequester(core: MemberCore): Sweeper {
  let checkedMandate = 0;
  return {
    sweep() {
      const { leadership, setup, view, log, wallMs } = core.runner.replica();
      if (setup.anchorEveryMs === null || leadership?.stage !== "active") return;
      if (leadership.mandate <= checkedMandate || !isTermApplied(core)) return;
      checkedMandate = leadership.mandate;
      const cutoffMs = wallMs - setup.anchorEveryMs;
      const chargedMs = core.replicated.read((_store, _moment, lookup) => readLastChargeMs(lookup));
      // The anchored mark is followed by its checkpoint. A compacted entry may be of any age.
      const waitingIndex = Math.min((view?.anchor?.index ?? 0) + 2, log.last.index);
      const waitingSinceMs = entryAt(log, waitingIndex)?.timeMs ?? cutoffMs;
      if ((chargedMs !== null && chargedMs > cutoffMs) || waitingSinceMs <= cutoffMs)
        core.runner.input({ kind: "anchor-requested", index: leadership.startIndex });
    },
  };
}
