/**
 * Starts and stops a node. `startup/` builds each component from its adapters.
 *
 * The order matters: before the guest agent, the chain or a peer has responded, the node already responds to clients
 * and tells them what it is waiting for.
 */

import { fillPlaceholders, hasPlaceholders } from "./config/placeholders.ts";
import { ClusterError, describe } from "./errors.ts";
import type { HttpServer } from "./http/server.ts";
import { startDaemons } from "./runtime/hosting/daemons.ts";
import { newNodeState } from "./runtime/nodeState.ts";
import { createElectionLog } from "./runtime/report/electionLog.ts";
import { openHealthFile } from "./runtime/report/healthFile.ts";
import { toReadiness } from "./runtime/report/readiness.ts";
import { getHealth } from "./runtime/report/report.ts";
import { createAppSecretReader } from "./runtime/secrets/appSecrets.ts";
import { startAttestation } from "./startup/attestation.ts";
import { monitorCertificates } from "./startup/certificates.ts";
import { findContract, register, startFromStoredView, watchContract } from "./startup/chain.ts";
import { type Clients, serveClients } from "./startup/clients.ts";
import { createClientTls } from "./startup/clientTls.ts";
import { monitorClock } from "./startup/clock.ts";
import {
  connectToGuestAgent,
  describeMeasuredMismatch,
  isControlledByHost,
} from "./startup/enclave.ts";
import { connectServices, createMember } from "./startup/member.ts";
import { createMemberDirectory } from "./startup/memberDirectory.ts";
import type { NodeContext, NodeOptions } from "./startup/nodeContext.ts";
import { connectToPeers, monitorEndpoints } from "./startup/peers.ts";
import { findQuotas } from "./startup/quotas.ts";
import { openSecrets } from "./startup/secrets.ts";
import { trackKnowledge } from "./startup/storedView.ts";
import { monitorTimings, trackTimings } from "./startup/timings.ts";
import { sha256Chain } from "./storage/digest.ts";
import { withCountLogging } from "./telemetry/debugLog.ts";
import { registerNodeGauges } from "./telemetry/gauges.ts";
import { registerUploadsGauge } from "./telemetry/uploadsGauge.ts";
import { withMemberNames } from "./telemetry/withMemberNames.ts";
import { createBootIdentity } from "./transport/identity.ts";

export type Node = {
  /** Hands over leadership, completes the calls in flight, and flushes the log. Resolves within 5 s. */
  stop(): Promise<void>;
  /** Reads TLS_CERT and TLS_KEY again. */
  reloadCertificate(): void;
};

const handOverMsMax = 2_000;

/**
 * Opens the disk and the HTTP server. Everything else starts in the background, as its dependencies become reachable.
 *
 * @throws StorageError, QuotaError, ListenError: faults that waiting would not fix
 */
export async function startNode(options: NodeOptions): Promise<Node> {
  const { config, adapters, version } = options;
  const isDebug = config.logLevel === "debug";
  const count = isDebug
    ? withCountLogging(options.metrics.count, options.log)
    : options.metrics.count;
  const { tls, tlsKey } = await createClientTls(options);
  const identity = await createBootIdentity();
  const { bootKey } = identity;
  const endpoint = hasPlaceholders(config.endpoint) ? null : config.endpoint;
  const startedMs = performance.now();
  const nodeState = newNodeState({ bootKey, endpoint, version, startedMs }, count);
  const observe = trackTimings(nodeState, options.metrics.observe);
  const metrics = { ...options.metrics, count, observe };
  nodeState.attestationRoot = adapters.isIntelRoot(options.files.attestationRoot)
    ? "intel"
    : "other";
  const log = withMemberNames(options.log, createMemberDirectory(nodeState), isDebug);
  const elections = createElectionLog(log.child({ part: "election" }), Date.now);
  nodeState.elections = elections;
  const journal = await adapters.openJournal({
    directory: config.dataDir,
    digest: sha256Chain,
    log: log.child({ part: "journal" }),
    count: metrics.count,
    observe: metrics.observe,
    durability: config.durability,
    acceptedDamageIds: config.acceptedDamageIds,
  });
  // This boot's own quote is verified in a moment.
  const signatures = adapters.createVerifierProcess();
  signatures.prepare();
  const quotas = await findQuotas(config, log);
  const stopController = new AbortController();
  const { signal } = stopController;
  const context: NodeContext = {
    ...options,
    log,
    metrics,
    identity,
    tlsKey,
    journal,
    quotas,
    signatures,
    nodeState,
    elections,
    signal,
    onWaiting: (reason) => {
      nodeState.waitingFor = reason;
    },
    attestation: null,
    callContract: null,
    readAppSecret: null,
    secrets: null,
    watch: null,
  };
  const isHealthy = () => getHealth(nodeState, performance.now()).ok;
  const healthFile =
    config.healthFile === null ? null : await openHealthFile(config.healthFile, isHealthy, log);
  const certificates = monitorCertificates(context, tls);
  const clients = await serveClients(context, certificates);
  const { http } = clients;
  registerNodeGauges(metrics, nodeState, http.calls);
  registerUploadsGauge(metrics, config.dataDir);
  monitorTimings(context);
  const joining = join(context, clients).catch((error: unknown) => haltStart(context, error));
  return {
    reloadCertificate: certificates.reload,
    async stop() {
      await Promise.all([healthFile?.close(), stop(context, http, stopController, joining)]);
    },
  };
}

/** Joins the cluster: from the guest agent's first response to a member that serves. */
async function join(context: NodeContext, clients: Clients): Promise<void> {
  const { config, services, log, nodeState, signal } = context;
  const enclave = await connectToGuestAgent(context);
  const mismatch = describeMeasuredMismatch(context, enclave);
  if (mismatch !== null) return context.onHalt(exitBadConfiguration, mismatch);
  nodeState.identity = { wallet: enclave.wallet.address, instanceId: enclave.instanceId };
  nodeState.appCompose = enclave.publicAppCompose;
  nodeState.endpoint = fillPlaceholders(config.endpoint, enclave);
  if (isControlledByHost(context, enclave)) return;

  const { chain, confirmed, firstAdmission } = await findContract(context, enclave);
  const { chainId: id, contract, disagreeingEndpoints, funds } = chain;
  const { hasPermits, canExcuseFormerMembers } = chain;
  nodeState.chain = {
    id,
    contract,
    disagreeingEndpoints,
    funds,
    hasPermits,
    canExcuseFormerMembers,
  };
  context.callContract = chain.callContract;

  const knowledge = trackKnowledge(context, enclave, chain, confirmed);
  const secrets = await openSecrets(context, enclave, chain, knowledge, firstAdmission);
  context.secrets = secrets.shared;
  context.readAppSecret = createAppSecretReader(secrets.shared, enclave.secret);
  const member = await createMember(context, enclave, chain, secrets);
  const reportStartFinished = member.peerEvents.attesting(enclave.wallet.address);
  const memberServices = connectServices(context, enclave, chain, member, secrets, clients);
  nodeState.memberServices = memberServices;

  if (confirmed !== null) startFromStoredView(context, member, confirmed);

  const chainWithRoots = { ...chain, readAdmission: secrets.readAdmission };
  const attestation = startAttestation(context, enclave, chainWithRoots, member, knowledge);
  context.attestation = attestation;
  nodeState.verdicts = attestation.verdicts;

  member.attach(await connectToPeers(context, enclave, chain, attestation, member, knowledge));
  nodeState.member = member;
  monitorClock(context, chain, member);

  const watch = watchContract(context, chain, member, attestation.verdicts, knowledge);
  context.watch = watch;
  async function registerBoot(): Promise<void> {
    // A member that was removed while it ran registers again only after a restart.
    if (member.removal() !== null) return;
    const registered = await register(context, enclave, chain, attestation.prove);
    if (registered === "this-boot") member.onRegistered();
    watch.refresh();
  }
  if (confirmed === null) await registerBoot();
  else watch.firstRead.then(registerBoot).catch((error: unknown) => haltStart(context, error));

  startDaemons({
    services,
    getContext: memberServices.getContext,
    failingDaemons: nodeState.failingDaemons,
    isReady: () => toReadiness(getHealth(nodeState, performance.now())).ok,
    log: log.child({ part: "services" }),
    count: context.metrics.count,
    signal,
  });
  monitorEndpoints(context, member);
  reportStartFinished();
  if (config.backupSchedule === null) return;
  const { runBackupSchedule } = await import("./startup/backupSchedule.ts");
  void runBackupSchedule(context, clients, config.backupSchedule);
}

function haltStart({ onHalt, signal }: NodeContext, error: unknown): void {
  const { exitCode, why } = describeStartFailure(error);
  if (!signal.aborted) onHalt(exitCode, why);
}

async function stop(
  { nodeState, journal, log, signatures }: NodeContext,
  http: HttpServer,
  stopController: AbortController,
  joining: Promise<void>,
): Promise<void> {
  nodeState.stopping = true;
  const { member } = nodeState;
  log.info({}, "stopping: no further requests are accepted");
  await Promise.all([http.close(), member?.stepDown(handOverMsMax)]);
  stopController.abort(new Error("the node is stopping"));
  await joining;
  await member?.stop();
  await member?.peers()?.close();
  signatures.close();
  await journal.close();
}

export const exitBadConfiguration = 2;

/**
 * The exit code and the reason for an error during start-up. It distinguishes a wrong configuration from other faults.
 */
export function describeStartFailure(error: unknown): {
  readonly exitCode: number;
  readonly why: string;
} {
  return error instanceof ClusterError
    ? { exitCode: exitBadConfiguration, why: error.message }
    : { exitCode: 1, why: describe(error) };
}
