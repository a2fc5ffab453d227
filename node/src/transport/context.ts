import type { BootKey, Digest, MemberId } from "../consensus/state/ids.ts";
import type { PeerEvents } from "../runtime/ports.ts";
import type { Handshake } from "./handshake.ts";
import type { BootIdentity } from "./identity.ts";
import type { Limits } from "./limits.ts";
import type { Rejections } from "./rejections.ts";
import type { Traffic } from "./traffic.ts";

/** Shared by both directions of the peer channel. */
export type TransportContext = {
  readonly identity: BootIdentity;
  readonly limits: Limits;
  readonly handshake: Handshake;
  readonly digest: Digest;
  /** The member that this boot's outbound channel to that key leads to; null if there is no such channel. */
  readonly findMemberByKey: (key: BootKey) => MemberId | null;
  readonly events: PeerEvents;
  readonly rejections: Rejections;
  /** Returns the traffic counters for a current or former member of the roster. */
  readonly trafficWith: (member: MemberId) => Traffic;
};

/**
 * A sweep is the periodic keep-alive check of all channels. A channel that has received nothing for more sweeps than
 * this has been silent for at least `silenceMs`.
 */
export const silentSweepsMax = 5;
