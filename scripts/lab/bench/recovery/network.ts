/**
 * Puts a proxy in every path between a cluster's members, so that a partition or a delay works in the same way for
 * every system under test.
 *
 * Linux only: /proc shows which member opened a connection.
 */

import { host } from "../../../clusterAccess/ports.ts";
import { StartError } from "../../../lib/failure.ts";
import type { LinkState } from "../../../local/network/link.ts";
import { startPeerProxy } from "../../../local/network/peerProxy.ts";
import { canFindSocketOwners, findSocketOwner } from "../../../local/network/socketOwner.ts";

export type PeerNetwork = {
  /** The port that each member advertises to the others, by position. */
  readonly ports: readonly number[];
  /**
   * Silently blocks all traffic between that member and the other members. The proxy buffers the bytes that a real
   * network would retransmit.
   */
  isolate(position: number): void;
  /** Ends the isolation. The buffered bytes are delivered in order. */
  heal(): void;
  /** Delays the traffic between any two members by half of this time in each direction. */
  setRoundTrip(roundTripMs: number): void;
  close(): Promise<void>;
};

export type PeerNetworkOptions = {
  /** The members' names, by position. */
  readonly names: readonly string[];
  /** Returns the port on which a member listens behind the proxy. */
  readonly listensAt: (position: number) => number;
  /** Returns the running processes, including those that are not members. */
  readonly processes: () => readonly { readonly name: string; readonly pid: number }[];
};

/** @throws StartError if this operating system cannot show which member opened a connection */
export async function openPeerNetwork(options: PeerNetworkOptions): Promise<PeerNetwork> {
  const { names, listensAt, processes } = options;
  if (!canFindSocketOwners)
    throw new StartError(
      "--recovery and --round-trip need Linux: they read from /proc which member opened a connection",
    );
  const proxy = await startPeerProxy({
    host,
    count: names.length,
    getBackendPort: listensAt,
    findSourceNode(ports) {
      const members = processes().filter(({ name }) => names.includes(name));
      const owner = findSocketOwner(
        ports,
        members.map(({ pid }) => pid),
      );
      const name = members.find(({ pid }) => pid === owner)?.name;
      return name === undefined ? null : names.indexOf(name);
    },
  });

  function changeLinks(getChange: (from: number, to: number) => Partial<LinkState>): void {
    for (const from of names.keys()) {
      for (const to of names.keys()) {
        const link = proxy.link(from, to);
        if (from !== to) link.set({ ...link.state(), ...getChange(from, to) });
      }
    }
  }

  return {
    ports: proxy.ports,
    isolate: (position) =>
      changeLinks((from, to) => ({ isCut: from === position || to === position })),
    heal: () => changeLinks(() => ({ isCut: false })),
    setRoundTrip: (roundTripMs) => changeLinks(() => ({ delayMs: roundTripMs / 2 })),
    close: proxy.close,
  };
}
