/** Connects streams to this node's member. Loaded only with shared ports, `FRONT_PORTS` or `DOCKER_SOCKET`. */
import type { BootKey, MemberId } from "../consensus/state/ids.ts";
import { validBoot } from "../consensus/state/membership.ts";
import type { Replica } from "../consensus/state/replica.ts";
import { findMember } from "../consensus/state/roster.ts";
import type { MemberStreams } from "../framework/streams.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { StreamAccess } from "../transport/peers.ts";
import { openRelayEntrance, relayProgramPath } from "../transport/streams/relaySockets.ts";
import { sharePorts } from "../transport/streams/sharedPorts.ts";
import { createStreamListeners } from "../transport/streams/streamListeners.ts";
import { createStreams } from "../transport/streams/streams.ts";
import type { NodeContext } from "./nodeContext.ts";

export function startStreams(
  context: NodeContext,
  member: Member,
  access: StreamAccess,
): MemberStreams {
  const { config, identity, metrics, signal } = context;
  const { replica } = member.runner;
  const self = replica().setup.self.member;
  const findMemberBoot = (id: MemberId) => findBootForStreams(replica(), id);
  const streams = createStreams({
    identity,
    self,
    access,
    findBoot: findMemberBoot,
    count: metrics.count,
  });
  signal.addEventListener("abort", streams.close, { once: true });
  const { logFailure: failed } = access.rejections;
  const memberStreams: MemberStreams = {
    host: config.httpHost,
    offer: streams.offer,
    createEntrances: () => createStreamListeners(streams, failed),
    relayProgramPath,
    openRelayEntrance: (options) => openRelayEntrance(streams.passEnd, options),
  };
  if (config.sharedPorts.length === 0) return memberStreams;
  void sharePorts({
    ports: config.sharedPorts,
    network: config.sharedPortsNetwork,
    file: config.sharedPortsFile,
    self,
    members: () => replica().view?.roster.members ?? [],
    streams,
    logFailure: failed,
    signal,
  });
  return memberStreams;
}

/** Nodes that wait to be admitted, and members that are being removed, have a channel but get no streams. */
export function findBootForStreams(
  { view, membership, refusedBoots }: Pick<Replica, "view" | "membership" | "refusedBoots">,
  id: MemberId,
): BootKey | null {
  if (view === null || findMember(view.roster, id) === undefined) return null;
  const key = validBoot(membership, view.roster, id);
  return key === undefined || refusedBoots.has(key) || view.revoked.includes(id) ? null : key;
}
