/**
 * When the leader puts a certificate on the chain (protocol.md, 12.9, 12.13 and 16.7).
 *
 * The interval restarts only when the anchor passes the highest one so far. If a view shows less than that, either the chain
 * has dropped an anchor, or the endpoints lag. A replica cannot tell which, so the leader repeats the very certificate that was
 * mined. The contract accepts that only if it was really lost, and a call that it would refuse is not sent and costs nothing.
 */
import { isNewestLog } from "../state/beginning.ts";
import type { ContractView } from "../state/contractView.ts";
import { emit, type Replica, type Step, stay } from "../state/replica.ts";
import type { Anchoring, Certificate } from "./checkpoint.ts";

/** An anchor that the contract does not show after this time is sent again. */
const retryMs = 60_000;
/** If the contract lacks a mined anchor for this long, the chain has taken it back. */
export const missingMsMax = 10_000;

/** Run by the leader: anchors the newest certificate at intervals, and an urgent one at once. */
export function anchorTick(replica: Replica): Step {
  const { leadership, view, certification, anchoring, setup, nowMs } = replica;
  if (setup.anchorEveryMs === null || view === null || leadership?.stage !== "active")
    return stay(replica);
  const { highestIndex, anchoredMs, urgent, last, sentMs } = anchoring;
  const shownIndex = view.anchor?.index ?? 0;
  const isRegular = nowMs - anchoredMs >= setup.anchorEveryMs;
  if (!isRegular && shownIndex >= urgent.index) return stay(replica);
  if (nowMs - sentMs < Math.min(setup.anchorEveryMs, retryMs)) return stay(replica);
  // In another mandate, the signers may no longer be a quorum.
  const isRepeat =
    !isRegular &&
    last?.mandate === view.mandate &&
    last.certificate.checkpoint.index === Math.max(highestIndex, urgent.index);
  const certificate = isRepeat ? last.certificate : certification.certificate;
  if (certificate === null) return stay(replica);
  const { index, beginning } = certificate.checkpoint;
  const isEnough = index > shownIndex && (isRegular || index >= urgent.index);
  if (!isEnough || !isNewestLog(view, beginning, setup.digest)) return stay(replica);
  return emit(update(replica, { sentMs: nowMs, last: { certificate, mandate: view.mandate } }), {
    kind: "anchor",
    mandate: leadership.mandate,
    ...certificate,
  });
}

/** Call this with each new view, before it replaces the replica's. */
export function recordAnchor(replica: Replica, view: ContractView): Step {
  const { anchoring, nowMs } = replica;
  const { highestIndex, anchoredMs, urgent, sentMs } = anchoring;
  const shownIndex = view.anchor?.index ?? 0;
  if (replica.view?.recoveries !== view.recoveries) {
    // A recovery clears the anchor. Until the next one, a cold start on empty disks would undo the restore.
    const first = { index: view.recoveries ? 1 : 0, sinceMs: nowMs };
    return stay(update(replica, { highestIndex: shownIndex, anchoredMs: nowMs, urgent: first }));
  }
  if (shownIndex > highestIndex)
    return stay(update(replica, { highestIndex: shownIndex, anchoredMs: nowMs }));
  const previousIndex = replica.view?.anchor?.index ?? 0;
  const isExpected = previousIndex === highestIndex || nowMs - anchoredMs >= missingMsMax;
  const isKnown = Math.max(shownIndex, previousIndex) < urgent.index;
  if (shownIndex === highestIndex || !isExpected || isKnown) return stay(replica);
  const lost = update(replica, {
    urgent: { index: highestIndex, sinceMs: nowMs },
    sentMs: highestIndex > urgent.index ? Number.NEGATIVE_INFINITY : sentMs,
  });
  const detail = { anchorIndex: highestIndex, shownIndex };
  return emit(lost, { kind: "note", severity: "warn", event: "anchor-lost", detail });
}

/** The chain may drop an anchor between two reads, so this node's own receipts count too. */
export function onAnchorMined(replica: Replica, certificate: Certificate): Replica {
  const { view, anchoring, nowMs } = replica;
  const highestIndex = certificate.checkpoint.index;
  if (view === null || highestIndex < anchoring.highestIndex) return replica;
  const last = { certificate, mandate: view.mandate };
  return update(replica, { highestIndex, anchoredMs: nowMs, last });
}

export function onAnchorRequested(replica: Replica, index: number): Replica {
  const { view, anchoring, nowMs } = replica;
  const isPending = (view?.anchor?.index ?? 0) < anchoring.urgent.index;
  const sinceMs = isPending ? anchoring.urgent.sinceMs : nowMs;
  return update(replica, { urgent: { index, sinceMs } });
}

function update(replica: Replica, change: Partial<Anchoring>): Replica {
  return { ...replica, anchoring: { ...replica.anchoring, ...change } };
}
