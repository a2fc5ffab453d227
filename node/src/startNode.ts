/**
 * Starts and stops a node. `startup/` builds each component from its adapters.
 *
 * The order matters: before the guest agent, the chain or a peer has responded, the node already responds to clients
 * and tells them what it is waiting for.
 */

import { hasPlaceholders } from "./config/placeholders.ts";
import type { HttpServer } from "./http/server.ts";
import { newNodeState } from "./runtime/nodeState.ts";
import { createElectionLog } from "./runtime/report/electionLog.ts";
import { openHealthFile } from "./runtime/report/healthFile.ts";
import { getHealth } from "./runtime/report/report.ts";
import { monitorCertificates } from "./startup/certificates.ts";
import { serveClients } from "./startup/clients.ts";
import { createClientTls } from "./startup/clientTls.ts";
import { join } from "./startup/join.ts";
import { createMemberDirectory } from "./startup/memberDirectory.ts";
import type { NodeContext, NodeOptions } from "./startup/nodeContext.ts";
import { findQuotas } from "./startup/quotas.ts";
import { haltStart } from "./startup/startFailure.ts";
import { monitorTimings, withTimings } from "./startup/timings.ts";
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
  const nodeState = newNodeState(
    {
      bootKey: identity.bootKey,
      endpoint: hasPlaceholders(config.endpoint) ? null : config.endpoint,
      version,
      startedMs: performance.now(),
      attestationRoot: adapters.isIntelRoot(options.files.attestationRoot) ? "intel" : "other",
    },
    count,
  );
  const observe = withTimings(nodeState, options.metrics.observe);
  const metrics = { ...options.metrics, count, observe };
  const log = withMemberNames(options.log, createMemberDirectory(nodeState), isDebug);
  const elections = createElectionLog(log.child({ part: "election" }), Date.now);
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
  const joining = join(context, clients, nodeState).catch((error: unknown) =>
    haltStart(context, error),
  );
  return {
    reloadCertificate: certificates.reload,
    async stop() {
      nodeState.stopping = true;
      await Promise.all([healthFile?.close(), stop(context, http, stopController, joining)]);
    },
  };
}

async function stop(
  { nodeState, journal, log, signatures }: NodeContext,
  http: HttpServer,
  stopController: AbortController,
  joining: Promise<void>,
): Promise<void> {
  log.info({}, "stopping: no further requests are accepted");
  await Promise.all([http.close(), nodeState.member?.stepDown(handOverMsMax)]);
  stopController.abort(new Error("the node is stopping"));
  await joining;
  // The member may have started meanwhile.
  const { member } = nodeState;
  await member?.stop();
  await member?.peers()?.close();
  signatures.close();
  await journal.close();
}
