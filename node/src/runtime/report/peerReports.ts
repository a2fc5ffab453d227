/** Fetches other members' reports for the console, because a browser refuses their attested certificates. */
import type { MemberId } from "../../consensus/state/ids.ts";
import type { LiveReport } from "../api/liveReport.ts";
import type { NodeState } from "../nodeState.ts";

/** The name under which other members request the report. */
export const liveService = "dstack-cluster-live";

/** Anyone may ask, so all callers within this time share one request to the member. */
const sharedMs = 1_000;
const responseMsMax = 1_500;

/** @returns a function that resolves to null if the member is unknown, or does not respond */
export function createPeerReportFetcher(
  nodeState: Pick<NodeState, "member">,
  nowMs: () => number,
): (wallet: string) => Promise<LiveReport | null> {
  const latest = new Map<MemberId, { atMs: number; report: Promise<LiveReport | null> }>();
  return async (wallet) => {
    const peers = [...(nodeState.member?.runner.replica().peers.values() ?? [])];
    const boot = peers.find((peer) => peer.connected && peer.boot.member === wallet)?.boot;
    const channels = nodeState.member?.peers();
    if (boot === undefined || channels == null) return null;
    const last = latest.get(boot.member);
    if (last !== undefined && nowMs() - last.atMs < sharedMs) return last.report;
    const report = channels
      .request(
        boot,
        { kind: "service", service: liveService, payload: new Uint8Array() },
        responseMsMax,
      )
      .then((sent) =>
        sent.kind === "service" ? JSON.parse(Buffer.from(sent.answer).toString()) : null,
      )
      .catch(() => null);
    latest.set(boot.member, { atMs: nowMs(), report });
    return report;
  };
}
