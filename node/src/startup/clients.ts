import type { HttpServer } from "../http/server.ts";
import type { Backups } from "../runtime/backup/backups.ts";
import { createNodeApi } from "../runtime/calls/createNodeApi.ts";
import { monitorRefusals } from "../runtime/calls/monitorRefusals.ts";
import type { NodeApi } from "../runtime/nodeApi.ts";
import {
  availableNames,
  listDisabled,
  loadAliases,
  replaceableRoutes,
  summaries,
} from "../services/load.ts";
import { withCallLogging } from "../telemetry/debugLog.ts";
import { certifyClient } from "../transport/certificate.ts";
import { admitWorkload, getAttestation } from "./attestation.ts";
import { createBackupParts } from "./backups.ts";
import type { CertificateMonitor } from "./certificates.ts";
import { createMemberLog } from "./logAccess.ts";
import type { NodeContext } from "./nodeContext.ts";
import { readAppSecret } from "./secrets.ts";

const drainMs = 1_500;

/** The node's API for clients, and the server that provides it. */
export type Clients = {
  readonly service: NodeApi;
  readonly http: HttpServer;
  readonly backups: Backups;
};

/** @throws ListenError, RecipientError */
export async function serveClients(
  context: NodeContext,
  { tls, listStatuses }: CertificateMonitor,
): Promise<Clients> {
  const { config, services, log, metrics, nodeState } = context;
  const { count, observe } = metrics;
  const { publicRoutes: routes, sites } = config;
  const isDebug = config.logLevel === "debug";
  const nodeApi = createNodeApi({
    etcdVersion: config.etcdVersion,
    nodeState,
    nowMs: () => performance.now(),
    callMsMax: config.callMsMax,
    chainLagMsMax: config.maxChainLagMs,
    attest: (nonce) => getAttestation(nodeState, nonce),
    admit: (...args) => admitWorkload(nodeState, ...args),
    appSecret: (...args) => readAppSecret(nodeState, ...args),
    metrics: async () => metrics.render(),
    count,
    loopDelayMs: metrics.loopDelayMs,
    listRefusals: monitorRefusals(log.child({ part: "load" }), context.signal),
  });
  const service = isDebug ? withCallLogging(nodeApi, log.child({ part: "calls" })) : nodeApi;
  const { backups, restores, privateSeal } = await createBackupParts(context, service);
  const http = await context.adapters.startHttp({
    backups,
    restores,
    privateSeal,
    memberLog: createMemberLog(context, nodeApi),
    lastExit: context.processRecord.lastExit,
    service,
    services,
    aliases: await loadAliases(services),
    hasSnakeCase: config.hasSnakeCase,
    servicesOff: listDisabled(config, availableNames),
    summaries,
    replaceableRoutes,
    callContract: async (to, data) => (await nodeState.chain?.callContract(to, data)) ?? null,
    certifyClient,
    listCertificates: listStatuses,
    host: config.httpHost,
    port: config.httpPort,
    publicPort:
      routes.length + sites.length === 0 ? undefined : { port: config.publicPort, routes },
    origins: config.corsOrigins,
    localCluster: config.localCluster,
    sites,
    rateLimit: config.rateLimit,
    trustedProxies: config.trustedProxies,
    proxyProtocolFrom: config.proxyProtocolFrom,
    logsRequests: isDebug,
    tls,
    log: log.child({ part: "http" }),
    count,
    exceptions: nodeState.exceptions,
    observe,
    drainMs,
  });
  return { service, http, backups };
}
