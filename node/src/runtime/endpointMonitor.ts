/**
 * Checks that clients can reach the leader, by probing the endpoint that it has registered. While that probe fails, the
 * other members are probed too, because only a reachable member may take over (protocol.md, 8.16).
 *
 * Time is counted in rounds, so that a pause of this node does not count against the leader.
 */
import type { EndpointsProbed } from "../consensus/input.ts";
import type { MemberId } from "../consensus/state/ids.ts";
import type { MemberRecord } from "./ports.ts";

/** Resolves with whether the member's client endpoint responded within `timeoutMs`. It never rejects. */
export type ProbeEndpoint = (member: MemberRecord, timeoutMs: number) => Promise<boolean>;

export type EndpointMonitorOptions = {
  readonly probe: ProbeEndpoint;
  readonly members: () => readonly MemberRecord[];
  /** The leader that this node hears from and follows; null if there is none. */
  readonly leader: () => MemberId | null;
  readonly report: (input: EndpointsProbed) => void;
};

export const probeEveryMs = 2_000;
const endpointTimeoutMs = 10_000;
/** The leader's endpoint counts as unreachable after this number of rounds without a response to a probe. */
const silentRoundsMin = endpointTimeoutMs / probeEveryMs;
/** A successor must have responded to a probe within this number of rounds. */
const successorRoundsMax = 2;
/**
 * Anyone who can flood a leader's endpoint can have the leader replaced, and each election costs gas. So after a few
 * such elections within this number of rounds (an hour), each further election doubles the wait before the next.
 */
const backoffRounds = 1_800;
const electionsWithoutBackoff = 3;

/** @returns the function to call every `probeEveryMs` */
export function createEndpointMonitor(options: EndpointMonitorOptions): () => void {
  const { probe, members, report } = options;
  const lastResponseRound = new Map<MemberId, number>();
  let round = 0;
  let watchedLeader: MemberId | null = null;
  let watchedSinceRound = 0;
  let isReported = false;
  /** The leader that was last reported as unreachable, until its endpoint responds or another member leads. */
  let suspectedLeader: MemberId | null = null;
  /** The rounds in which a reported leader was replaced. */
  let electionRounds: readonly number[] = [];

  function sendProbe(member: MemberRecord): void {
    void probe(member, endpointTimeoutMs).then((hasResponded) => {
      if (hasResponded) lastResponseRound.set(member.id, round);
    });
  }

  function reportUnreachable(unreachableLeader: MemberId | null, unreachableMs = 0): void {
    if (unreachableLeader === null && !isReported) return;
    isReported = unreachableLeader !== null;
    const reachable = [...lastResponseRound]
      .filter(([, responseRound]) => round - responseRound <= successorRoundsMax)
      .map(([id]) => id);
    report({ kind: "endpoints-probed", unreachableLeader, unreachableMs, reachable });
  }

  return () => {
    round += 1;
    const leader = options.leader();
    if (leader !== watchedLeader) {
      watchedLeader = leader;
      watchedSinceRound = round;
      reportUnreachable(null);
    }
    if (leader === null) return;
    if (suspectedLeader !== null && suspectedLeader !== leader)
      electionRounds = [...electionRounds, round];
    electionRounds = electionRounds.filter(
      (electionRound) => round - electionRound < backoffRounds,
    );
    const doublings = Math.max(0, electionRounds.length + 1 - electionsWithoutBackoff);
    const silentRounds =
      round - Math.max(watchedSinceRound, (lastResponseRound.get(leader) ?? 0) + 1);
    suspectedLeader = silentRounds >= silentRoundsMin * 2 ** doublings ? leader : null;
    reportUnreachable(suspectedLeader, silentRounds * probeEveryMs);
    for (const member of members()) if (member.id === leader || silentRounds > 1) sendProbe(member);
  };
}
