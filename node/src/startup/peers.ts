import type { ClusterChain } from "../chain/chain.ts";
import { hasStreams } from "../config/sharedPorts.ts";
import type { MemberStreams } from "../framework/streams.ts";
import { repeat } from "../lib/ticker.ts";
import { reachableLeader } from "../runtime/calls/currentLeader.ts";
import { createEndpointMonitor, probeEveryMs } from "../runtime/endpointMonitor.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { Log, Peers } from "../runtime/ports.ts";
import { sha256Chain } from "../storage/digest.ts";
import type { Enclave } from "../tee/own/enclave.ts";
import { createEndpointProbe } from "../transport/probeEndpoint.ts";
import type { NodeAttestation } from "./attestation.ts";
import type { NodeContext } from "./nodeContext.ts";
import type { Knowledge } from "./storedView.ts";

/**
 * Opens the channel to the other members. `streams` is null on a node that shares no port.
 *
 * @throws Error when its address cannot be listened on
 */
export async function connectToPeers(
  context: NodeContext,
  { wallet }: Enclave,
  { chainId, contract }: ClusterChain,
  { prove, verdicts }: NodeAttestation,
  member: Member,
  { respond }: Knowledge,
): Promise<{ readonly peers: Peers; readonly streams: MemberStreams | null }> {
  const { config, identity, log, metrics, signatures } = context;
  // Import this before opening the peers: peer events must not fire before the caller has received the peers.
  const needsStreams = hasStreams(config) || config.dockerSocket !== null;
  const streams = needsStreams ? await import("./streams.ts") : null;
  const peers = await context.adapters.openPeers({
    identity,
    cluster: { chainId, contract },
    self: wallet.address,
    host: config.peerHost,
    port: config.peerPort,
    proxyProtocolFrom: config.proxyProtocolFrom,
    digest: sha256Chain,
    prove,
    verify: verdicts.verify,
    respondWithView: respond,
    events: {
      ...member.peerEvents,
      disconnected(boot) {
        member.peerEvents.disconnected(boot);
        // The member may be restarting, and then soon presents a new quote.
        signatures.prepare();
      },
    },
    log: quietWhileStopping(log.child({ part: "peers" }), context),
    count: metrics.count,
    observe: metrics.observe,
    repeat,
  });
  return { peers, streams: streams?.startStreams(context, member, peers.forStreams) ?? null };
}

/** When a whole cluster stops, each node loses the peers that were quicker. That is not worth a line. */
function quietWhileStopping(log: Log, { nodeState }: NodeContext): Log {
  return {
    ...log,
    info: (fields, message) => log[nodeState.stopping ? "debug" : "info"](fields, message),
  };
}

/** Probes the leader's client endpoint until the node stops. */
export function monitorEndpoints({ config, signal }: NodeContext, member: Member): void {
  const probeRound = createEndpointMonitor({
    probe: createEndpointProbe(config.httpPort),
    members: () => member.chainView()?.view.members ?? [],
    leader: () => reachableLeader(member.runner.replica())?.member ?? null,
    report: member.runner.input,
  });
  signal.addEventListener("abort", repeat(probeEveryMs, probeRound), { once: true });
}
