/** Connects streams to this node's member. Loaded only if the configuration has shared ports or fronts. */
import type { BootKey, MemberId } from "../consensus/state/ids.ts";
import { validBoot } from "../consensus/state/membership.ts";
import type { Replica } from "../consensus/state/replica.ts";
import { memberOf } from "../consensus/state/roster.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { StreamAccess } from "../transport/peers.ts";
import { createEntrances } from "../transport/streams/entrances.ts";
import { sharePorts } from "../transport/streams/sharedPorts.ts";
import { createStreams } from "../transport/streams/streams.ts";
import type { NodeParts } from "./nodeParts.ts";

export function startStreams(parts: NodeParts, member: Member, access: StreamAccess): void {
  const { config, identity, metrics, nodeState, signal } = parts;
  const { replica } = member.runner;
  const self = replica().setup.self.member;
  const bootOf = (id: MemberId) => bootForStreams(replica(), id);
  const streams = createStreams({ identity, self, access, bootOf, count: metrics.count });
  signal.addEventListener("abort", streams.close, { once: true });
  const { failed } = access.rejections;
  nodeState.streams = {
    host: config.httpHost,
    offer: streams.offer,
    createEntrances: () => createEntrances(streams, failed),
  };
  if (config.sharedPorts.length === 0) return;
  void sharePorts({
    ports: config.sharedPorts,
    network: config.sharedPortsNetwork,
    file: config.sharedPortsFile,
    self,
    members: () => replica().view?.roster.members ?? [],
    streams,
    failed,
    signal,
  });
}

/** Nodes that wait to be admitted, and members that are being removed, have a channel but get no streams. */
export function bootForStreams(
  { view, membership, refused }: Pick<Replica, "view" | "membership" | "refused">,
  id: MemberId,
): BootKey | null {
  if (view === null || memberOf(view.roster, id) === undefined) return null;
  const key = validBoot(membership, view.roster, id);
  return key === undefined || refused.has(key) || view.revoked.includes(id) ? null : key;
}
