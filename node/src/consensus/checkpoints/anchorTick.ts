/** When the leader puts a certificate on the chain (protocol.md, 12.9 and 16.7). */
import { isNewestLog } from "../state/beginning.ts";
import type { ContractView } from "../state/contractView.ts";
import { emit, type Replica, type Step, stay } from "../state/replica.ts";

/** An anchor that the contract does not show after this time is sent again. */
const retryMs = 60_000;

/** Run by the leader: puts the newest certificate on the chain at intervals. */
export function anchorTick(replica: Replica): Step {
  const { leadership, view, certification, setup, nowMs } = replica;
  const { certificate, anchoredMs, anchorSentMs } = certification;
  if (setup.anchorEveryMs === null || view === null || certificate === null) return stay(replica);
  if (leadership?.stage !== "active" || nowMs - anchoredMs < setup.anchorEveryMs)
    return stay(replica);
  if (nowMs - anchorSentMs < Math.min(setup.anchorEveryMs, retryMs)) return stay(replica);
  const { index, beginning } = certificate.checkpoint;
  if (!isNewestLog(view, beginning, setup.digest) || index <= (view.anchor?.index ?? 0))
    return stay(replica);
  return emit(
    { ...replica, certification: { ...certification, anchorSentMs: nowMs } },
    { kind: "anchor", mandate: leadership.mandate, ...certificate },
  );
}

/** Call this with each new view, because the anchor may have changed. */
export function recordAnchorChange(replica: Replica, view: ContractView): Replica {
  const moved = replica.view?.anchor?.index !== view.anchor?.index;
  if (!moved && replica.view?.recoveries === view.recoveries) return replica;
  const anchoredMs = needsFirstAnchor(view) ? Number.NEGATIVE_INFINITY : replica.nowMs;
  return { ...replica, certification: { ...replica.certification, anchoredMs } };
}

/** A recovery clears the anchor. Until the next one, a cold start on empty disks would undo the restore. */
function needsFirstAnchor({ recoveries = 0, anchor }: ContractView): boolean {
  return recoveries > 0 && anchor === null;
}
