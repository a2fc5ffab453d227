/** This node's report on each member, based on what it has heard from the member and verified. */
import type { BootKey, MemberId } from "../../consensus/state/ids.ts";
import { validBoot } from "../../consensus/state/membership.ts";
import { asLeader, type Peer, type Replica } from "../../consensus/state/replica.ts";
import type { MemberStatus, PeerStatus } from "../api/status.ts";
import type { Verdict } from "../attestation.ts";
import { servingLeaderId } from "../calls/currentLeader.ts";
import type { NodeState } from "../nodeState.ts";
import type { MemberRecord } from "../ports.ts";
import { findMemberRecord } from "./report.ts";

/** @returns null until the contract has been read */
export function memberStatuses(
  nodeState: NodeState,
  nowMs: number,
): readonly MemberStatus[] | null {
  const { member, parts, names } = nodeState;
  const view = member?.chainView()?.view ?? null;
  if (member === null || view === null) return null;
  const replica = member.runner.replica();
  const findVerdict = (bootKey: BootKey) => parts?.attestation.verdicts.get(bootKey) ?? null;
  const row = (record: MemberRecord, pending: boolean) =>
    memberStatus(replica, {
      record,
      name: names.forToken(record.tokenId),
      pending,
      nowMs,
      findVerdict,
    });
  return [
    ...view.members.map((record) => row(record, false)),
    ...view.pending.map((record) => row(record, true)),
  ];
}

/** The leader's `lastHeardMs`, without the cost of the whole report. @returns null if no leader is known */
export function leaderHeardAgoMs({ member, stopping }: NodeState): number | null {
  if (member === null || stopping) return null;
  const replica = member.runner.replica();
  const leader = findMemberRecord(member.chainView()?.view ?? null, servingLeaderId(replica));
  if (leader === undefined) return null;
  if (leader.id === replica.setup.self.member) return 0;
  return heardAgoMs(replica, findLastHeardBoot(replica, leader.id));
}

/** The traffic between this node and each other member. @returns null until the contract has been read */
export function peerStatuses({ member, names }: NodeState): readonly PeerStatus[] | null {
  const [view, peers] = [member?.chainView()?.view, member?.peers()];
  if (member === null || view === undefined || peers == null) return null;
  const self = member.runner.replica().setup.self.member;
  const otherMembers = [...view.members, ...view.pending].filter(({ id }) => id !== self);
  return otherMembers.map(({ slot, tokenId, id, endpoint }) => ({
    name: names.forToken(tokenId),
    slot,
    wallet: id,
    endpoint,
    ...peers.traffic(id),
  }));
}

/**
 * `attested` counts members whose boot this node would accept, itself included. `refused` counts all nodes whose boot
 * it refuses, including nodes that wait to become members.
 */
export function attestedCounts(
  nodeState: NodeState,
  nowMs: number,
): { readonly attested: number; readonly refused: number } | null {
  const statuses = memberStatuses(nodeState, nowMs);
  if (statuses === null) return null;
  const attested = statuses.filter(
    ({ role, attestation }) =>
      role !== "pending" && (attestation === "verified" || attestation === "self"),
  );
  const refused = statuses.filter(({ attestation }) => attestation === "refused");
  return { attested: attested.length, refused: refused.length };
}

/** Counts the members whose verified boot has another compose hash than this node. */
export function countMembersOnOtherCode(nodeState: NodeState, nowMs: number): number | null {
  const own = nodeState.identity?.composeHash;
  const others = memberStatuses(nodeState, nowMs)?.filter(
    ({ attested }) => attested && "composeHash" in attested && attested.composeHash !== own,
  );
  return others?.length ?? null;
}

type MemberStatusInput = {
  readonly record: MemberRecord;
  readonly name: string;
  readonly pending: boolean;
  readonly nowMs: number;
  readonly findVerdict: (bootKey: BootKey) => Verdict | null;
};

function memberStatus(
  replica: Replica,
  { record, name, pending, nowMs, findVerdict }: MemberStatusInput,
): MemberStatus {
  const { setup, membership, view, log } = replica;
  const isSelf = record.id === setup.self.member;
  const peer = findLastHeardBoot(replica, record.id);
  const currentBootKey = view === null ? undefined : validBoot(membership, view.roster, record.id);
  const bootKey = currentBootKey ?? record.bootKey;
  const matchIndex = isSelf ? log.last.index : findMatchIndex(replica, record.id, peer);
  const status = isSelf ? replica.status : (peer?.report?.status ?? null);
  const leads = servingLeaderId(replica) === record.id;
  return {
    name,
    slot: record.slot,
    tokenId: record.tokenId.toString(),
    wallet: record.id,
    instanceId: record.instanceId,
    endpoint: record.endpoint,
    bootKey,
    role: pending ? "pending" : leads ? "leader" : status === "normal" ? "follower" : status,
    lastHeardMs: isSelf ? 0 : heardAgoMs(replica, peer),
    lagEntries: matchIndex === null ? null : Math.max(0, replica.commitIndex - matchIndex),
    ...(isSelf ? { attestation: "self" } : describeAttestation(findVerdict(bootKey), nowMs)),
  };
}

function describeAttestation(
  verdict: Verdict | null,
  nowMs: number,
): Pick<MemberStatus, "attestation" | "attested"> {
  if (verdict === null) return { attestation: "unverified" };
  const agoMs = Math.max(0, Math.round(nowMs - verdict.atMs));
  if (verdict.kind === "refused") {
    return { attestation: "refused", attested: { reason: verdict.reason, agoMs } };
  }
  const { composeHash, osImageHash, deviceId, tcbStatus } = verdict.appraisal;
  return {
    attestation: "verified",
    attested: { composeHash, osImageHash, deviceId, tcbStatus, agoMs },
  };
}

function heardAgoMs({ awakeMs }: Replica, peer: Peer | null): number | null {
  return peer === null ? null : Math.round(awakeMs - peer.heardAwakeMs);
}

function findLastHeardBoot({ peers }: Replica, id: MemberId): Peer | null {
  const boots = [...peers.values()].filter(({ boot }) => boot.member === id);
  return boots.reduce<Peer | null>(
    (latest, peer) => (latest === null || peer.heardAwakeMs > latest.heardAwakeMs ? peer : latest),
    null,
  );
}

/** A leader knows its followers' match index. Other nodes use the last report. */
function findMatchIndex(replica: Replica, id: MemberId, peer: Peer | null): number | null {
  const progressEntries = [...(asLeader(replica)?.progress.values() ?? [])].filter(
    ({ boot }) => boot.member === id,
  );
  if (progressEntries.length > 0)
    return Math.max(...progressEntries.map(({ matchIndex }) => matchIndex));
  return peer?.report?.last.index ?? null;
}
