/** The total traffic between this node and all others. */

import type { PeerStatus } from "../api/status.ts";
import type { MessageTotals } from "../ports.ts";

type TotalsByKind = Readonly<Record<string, MessageTotals>>;

export function sumPeerTraffic(peers: readonly PeerStatus[]) {
  const roundTripsMs = peers.flatMap(({ roundTripMs }) => roundTripMs ?? []);
  return {
    peers: peers.length,
    connected: peers.filter(({ connected }) => connected).length,
    /** The mean of the known round-trip times; null if none is known. */
    roundTripMsMean: roundTripsMs.length === 0 ? null : sumAll(roundTripsMs) / roundTripsMs.length,
    sent: sumTotals(peers.map(({ sent }) => sent)),
    received: sumTotals(peers.map(({ received }) => received)),
    refusals: sumAll(peers.flatMap(({ refusals }) => Object.values(refusals))),
  };
}

function sumTotals(perPeer: readonly TotalsByKind[]): MessageTotals {
  const tallies = perPeer.flatMap((kinds) => Object.values(kinds));
  return {
    messages: sumAll(tallies.map(({ messages }) => messages)),
    bytes: sumAll(tallies.map(({ bytes }) => bytes)),
  };
}

const sumAll = (numbers: readonly number[]): number =>
  numbers.reduce((sum, value) => sum + value, 0);
