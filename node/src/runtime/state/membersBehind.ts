/** Refuses a feature of the node until the cluster has the version that the feature needs. */
import type { MemberId } from "../../consensus/state/ids.ts";
import { validBoot } from "../../consensus/state/membership.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { ClusterError } from "../../errors.ts";
import { describeMembersBehind, type MembersBehindFault } from "../../framework/membersBehind.ts";
import { readClusterVersion } from "../../stateMachine/clusterVersion.ts";
import { CallError } from "../calls/calls.ts";
import type { MemberNames } from "../contract/memberNames.ts";
import type { Replicated } from "./replicated.ts";

export class MembersBehindError extends ClusterError<MembersBehindFault> {}

export type VersionSources = {
  readonly runner: { replica(): Replica };
  readonly replicated: Pick<Replicated, "read">;
  readonly names: Pick<MemberNames, "forWallet">;
};

/**
 * Works at any member.
 *
 * @param feature the subject of the message, such as "a restore"
 * @throws MembersBehindError (409); or CallError node.unavailable (503) if the leader is about to raise the version
 */
export function requireClusterVersion(
  sources: VersionSources,
  version: number,
  feature: string,
): void {
  if (sources.replicated.read(readClusterVersion) >= version) return;
  const members = listMembersBehind(sources, version);
  if (members.length > 0) {
    const message = describeMembersBehind(feature, members);
    throw new MembersBehindError({ code: "members.behind", members }, message);
  }
  const reason = `${feature} needs cluster version ${version}, which the leader has not set yet`;
  throw new CallError({ code: "node.unavailable", reason }, reason);
}

/** The names of the members that keep the cluster below `version`: those with an earlier release, and unreachable ones. */
export function listMembersBehind(
  { runner, replicated, names }: VersionSources,
  version: number,
): readonly string[] {
  if (replicated.read(readClusterVersion) >= version) return [];
  return [...findSupportedVersions(runner.replica())]
    .filter(([, supported]) => supported < version)
    .map(([id]) => names.forWallet(id));
}

/** The newest cluster version that each member of the roster reports as supported; 0 if the member is unreachable. */
export function findSupportedVersions(replica: Replica): ReadonlyMap<MemberId, number> {
  const { setup, view, membership, peers } = replica;
  const versions = view?.roster.members.map(({ id }) => {
    if (id === setup.self.member) return [id, setup.clusterVersionMax] as const;
    const bootKey = validBoot(membership, view.roster, id);
    const peer = bootKey === undefined ? undefined : peers.get(bootKey);
    return [id, peer?.connected === true ? (peer.report?.clusterVersionMax ?? 0) : 0] as const;
  });
  return new Map(versions);
}
