/** A member's host: all that its node reads from peers, chain and PCCS passes through here. */
import { type FalseChain, startFalseChain } from "./falseChain.ts";
import { type FalsePccs, startFalsePccs } from "./falsePccs.ts";
import { type PeerProxy, startPeerProxy } from "./peerProxy.ts";

export type Host = {
  /** Between the node and those who connect to it. */
  readonly peers: PeerProxy;
  readonly chain: FalseChain;
  readonly pccs: FalsePccs;
  /** The settings that make the node use this host's chain and PCCS. */
  readonly environment: Readonly<Record<string, string>>;
  stop(): Promise<void>;
};

/** The host is honest until told otherwise. */
export async function startHost(upstream: {
  readonly peerPort: number;
  readonly rpcUrl: string;
  readonly pccsUrl: string;
}): Promise<Host> {
  const [peers, chain, pccs] = await Promise.all([
    startPeerProxy({ kind: "relay", port: upstream.peerPort }),
    startFalseChain(upstream.rpcUrl),
    startFalsePccs(upstream.pccsUrl),
  ]);
  return {
    peers,
    chain,
    pccs,
    environment: { PEER_ENDPOINT: peers.endpoint, RPC_URLS: chain.url, PCCS_URL: pccs.url },
    async stop() {
      await Promise.all([peers.stop(), chain.stop(), pccs.stop()]);
    },
  };
}
