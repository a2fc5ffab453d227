/**
 * How a node starts, in order, and how it stops. `parts/` has how each part is made by its adapters.
 *
 * Order matters for whoever watches: clients are answered (with what the node waits for) before the
 * guest agent, the chain or a peer has answered the node.
 */

import { addressWith, hasPlaceholders } from "./config/placeholders.ts";
import { ClusterError, describe } from "./errors.ts";
import type { HttpServer } from "./http/server.ts";
import { startDaemons } from "./runtime/hosting/daemons.ts";
import { newNodeState } from "./runtime/nodeState.ts";
import { createElectionLog } from "./runtime/report/electionLog.ts";
import { attestBoots } from "./startup/attestation.ts";
import { findContract, register, watchContract } from "./startup/chain.ts";
import { type Clients, serveClients } from "./startup/clients.ts";
import { clientTls } from "./startup/clientTls.ts";
import { monitorClock } from "./startup/clock.ts";
import { askGuestAgent, isInHostsHand } from "./startup/enclave.ts";
import { becomeMember, placeForServices } from "./startup/member.ts";
import { memberDirectory } from "./startup/memberDirectory.ts";
import type { NodeOptions, NodeParts } from "./startup/nodeParts.ts";
import { meetPeers, monitorEndpoints } from "./startup/peers.ts";
import { findQuotas } from "./startup/quotas.ts";
import { sha256Chain } from "./storage/digest.ts";
import { openJournal } from "./storage/journal.ts";
import { isIntelRoot } from "./tee/quote/intelRoot.ts";
import { loggingCounts } from "./telemetry/debugLog.ts";
import { watchNode } from "./telemetry/gauges.ts";
import { withMembers } from "./telemetry/withMembers.ts";
import { createBootIdentity } from "./transport/identity.ts";

export type Node = {
  /** Hands over, answers what is under way, flushes. Resolves within 5 s. */
  stop(): Promise<void>;
};

const handOverMsMax = 2_000;

/**
 * Opens the disk and the HTTP server; everything else follows as the world answers.
 *
 * @throws StorageError, QuotaError, ListenError: what no waiting would mend
 */
export async function startNode(options: NodeOptions): Promise<Node> {
  const { config, version } = options;
  const isDebug = config.logLevel === "debug";
  const metrics = isDebug
    ? { ...options.metrics, count: loggingCounts(options.metrics.count, options.log) }
    : options.metrics;
  const { tls, tlsKey } = await clientTls(options);
  const identity = await createBootIdentity();
  const { bootKey } = identity;
  const endpoint = hasPlaceholders(config.endpoint) ? null : config.endpoint;
  const startedMs = performance.now();
  const nodeState = newNodeState({ bootKey, endpoint, version, startedMs }, metrics.count);
  nodeState.attestationRoot = isIntelRoot(options.files.attestationRoot) ? "intel" : "other";
  const log = withMembers(options.log, memberDirectory(nodeState), isDebug);
  const elections = createElectionLog(log.child({ part: "election" }), Date.now);
  nodeState.elections = elections;
  const journal = await openJournal({
    directory: config.dataDir,
    digest: sha256Chain,
    log: log.child({ part: "journal" }),
    count: metrics.count,
    observe: metrics.observe,
    durability: config.durability,
    acceptedDamageIds: config.acceptedDamageIds,
  });
  const quotas = await findQuotas(config, log);
  const ending = new AbortController();
  const { signal } = ending;
  const parts: NodeParts = {
    ...options,
    log,
    metrics,
    identity,
    tlsKey,
    journal,
    quotas,
    nodeState,
    elections,
    signal,
    onWaiting: (reason) => {
      nodeState.waitingFor = reason;
    },
    attestation: null,
    callContract: null,
    watch: null,
  };
  const clients = await serveClients(parts, tls);
  const { http } = clients;
  watchNode(metrics, nodeState, http.calls);
  const joining = join(parts, clients).catch((error: unknown) => {
    const { exitCode, why } = endingOf(error);
    if (!signal.aborted) options.onHalt(exitCode, why);
  });
  return { stop: () => stop(parts, http, ending, joining) };
}

/** From the guest agent's first answer to a member that serves. */
async function join(parts: NodeParts, clients: Clients): Promise<void> {
  const { config, services, log, nodeState, signal } = parts;
  const enclave = await askGuestAgent(parts);
  nodeState.identity = { wallet: enclave.wallet.address, instanceId: enclave.instanceId };
  nodeState.endpoint = addressWith(config.endpoint, enclave);
  if (isInHostsHand(parts, enclave)) return;

  const chain = await findContract(parts, enclave);
  const { chainId: id, contract, disagreeing, funds } = chain;
  nodeState.chain = { id, contract, disagreeing, funds };
  parts.callContract = chain.callContract;

  const member = await becomeMember(parts, enclave, chain);
  const endStart = member.peerEvents.attesting(enclave.wallet.address);
  const here = placeForServices(parts, enclave, chain, member, clients);
  nodeState.here = here;

  const attestation = attestBoots(parts, enclave, chain, member);
  parts.attestation = attestation;
  nodeState.verdicts = attestation.verdicts;

  member.attach(await meetPeers(parts, enclave, chain, attestation, member));
  nodeState.member = member;
  monitorClock(parts, chain, member);

  const watch = watchContract(parts, chain, member, attestation.verdicts);
  parts.watch = watch;
  const registered = await register(parts, enclave, chain, attestation.prove);
  if (registered === "this-boot") member.onRegistered();
  watch.refresh();

  startDaemons({ services, at: here.at, log: log.child({ part: "services" }), signal });
  monitorEndpoints(parts, member);
  endStart();
}

async function stop(
  { nodeState, journal, log, attestation }: NodeParts,
  http: HttpServer,
  ending: AbortController,
  joining: Promise<void>,
): Promise<void> {
  nodeState.stopping = true;
  const { member } = nodeState;
  log.info({}, "stopping: no further requests are taken");
  await Promise.all([http.close(), member?.stepDown(handOverMsMax)]);
  ending.abort(new Error("the node is stopping"));
  await joining;
  await member?.stop();
  await member?.peers()?.close();
  attestation?.close();
  await journal.close();
}

export const exitBadConfiguration = 2;

/** The exit code for an error that ended the start, and why. It tells wrong configuration from other faults. */
export function endingOf(error: unknown): { readonly exitCode: number; readonly why: string } {
  return error instanceof ClusterError
    ? { exitCode: exitBadConfiguration, why: error.message }
    : { exitCode: 1, why: describe(error) };
}
