/**
 * A node's configuration: environment variables, read once.
 *
 * All problems are reported together. Each problem names its variable, what was wrong and what was expected. Messages
 * never include a URL, as it may contain credentials. An empty variable counts as not set, except for
 * SERVICES_ON: a list that is empty by mistake must not turn on every service.
 */

import type { z } from "zod";
import type { TcbStatus } from "../runtime/attestation.ts";
import { otherSystemsVariableNames, parseArguments, resolveAliases } from "./aliases.ts";
import { type BackupScheduleConfig, toBackupSchedule } from "./backupSchedule.ts";
import { findConflicts } from "./conflicts.ts";
import { findPlaceholderProblems, withGatewayDomain } from "./placeholders.ts";
import { countKeysNeeded, withKeys } from "./rpcUrls.ts";
import { schema } from "./schema.ts";
import type { SharedPort } from "./sharedPorts.ts";
import { findUnknownVariables } from "./unknownVariables.ts";
import type { Environment, LogLevel } from "./values.ts";
import { withPassword } from "./values.ts";

export type Config = {
  readonly rpcUrls: readonly string[];
  /** How many RPC endpoints must agree on a change of term or roster. */
  readonly rpcQuorum: number;
  /** `0x` and 40 lower-case hex digits. */
  readonly contractAddress: string;
  /** A socket's path or an http URL; undefined for dstack's default socket. */
  readonly dstackEndpoint: string | undefined;
  /**
   * Path of the file with the wallet's secret; undefined if every instance of the app may derive this node's wallet.
   */
  readonly walletSecret: string | undefined;
  /** The address for clients: an http origin, possibly with placeholders for the node's ids. */
  readonly endpoint: string;
  readonly tls: ClientTls;
  /** The CA certificates (PEM) for client certificates, which identify a client's user. */
  readonly clientAuthorities: readonly string[];
  /** The address for members: `host:port`, possibly with placeholders. */
  readonly peerEndpoint: string;
  /** Origins whose web pages may make changes, in addition to this node's own. */
  readonly corsOrigins: readonly string[];
  readonly localCluster: string | undefined;
  /** Maximum requests per second from one caller; null for no rate limit. */
  readonly rateLimit: number | null;
  /** Addresses and networks, such as 10.0.0.0/8, whose `X-Forwarded-For` is trusted. */
  readonly etcdVersion: string;
  readonly trustedProxies: readonly string[];
  /** Addresses and networks whose connections to the client port and the member port must begin with a PROXY header. */
  readonly proxyProtocolFrom: readonly string[];
  /** Path of a file in which the node reports its health to dstack's guest agent; null for none. */
  readonly healthFile: string | null;
  /** Whether responses also have each field under its snake_case name. */
  readonly hasSnakeCase: boolean;
  readonly httpHost: string;
  readonly httpPort: number;
  /** Routes such as "GET /status", which need no permission, and are served on `publicPort` too. */
  readonly publicRoutes: readonly string[];
  /** Origins whose web pages may make sealed calls on `publicPort`. */
  readonly sites: readonly string[];
  readonly publicPort: number;
  readonly peerHost: string;
  readonly peerPort: number;
  /** Ports of programs that run next to this node, and that programs next to the other members may connect to. */
  readonly sharedPorts: readonly SharedPort[];
  /** The first three octets of the addresses on which shared ports listen. The fourth is a member's slot. */
  readonly sharedPortsNetwork: string;
  /** Path of a file from which the programs with shared ports can read this member's slot and names; null for none. */
  readonly sharedPortsFile: string | null;
  /** The range of ports (inclusive) on which a deployment may accept connections for its replicas; null for none. */
  readonly frontPorts: { readonly first: number; readonly last: number } | null;
  readonly dataDir: string;
  /** Path of the root certificate for attestation; undefined to use Intel's root. */
  readonly attestationRoot: string | undefined;
  /** The URL of the PCCS, which serves collateral. */
  readonly pccsUrl: string;
  /** A TLS certificate (PEM) that is accepted from the PCCS, in addition to certificates signed by a public CA. */
  readonly pccsCertificate: string | null;
  readonly tcbStatusesAllowed: readonly TcbStatus[];
  /** How long a platform is still accepted after Intel has raised the TCB level. */
  readonly tcbGraceMs: number;
  readonly refusesAppOsMismatch: boolean;
  /**
   * Path of a file with the measurements of accepted OS images; undefined to accept any image for which dstack's KMS
   * has released keys.
   */
  readonly osMeasurements: string | undefined;
  /** How often every member's attestation is verified again. */
  readonly reattestEveryMs: number;
  /** How long after its expiry collateral is used while the PCCS is unreachable. */
  readonly collateralGraceMs: number;
  /** The membership token to register with; null to use the wallet's own token. */
  readonly tokenId: bigint | null;
  readonly heartbeatMs: number;
  readonly suspectAfterMs: number;
  readonly voteFallbackMs: number;
  /** null: a new leader always waits until the contract names it. */
  readonly chainWaitMs: number | null;
  /** Maximum time for a client's call. After that the client is told that the outcome is unknown. */
  readonly callMsMax: number;
  readonly confirmations: number;
  /** Maximum cost of one transaction in gwei, billionths of the chain's coin. */
  readonly transactionGweiMax: number;
  readonly checkpointEvery: number;
  readonly checkpointMs: number;
  /** How often the newest checkpoint certificate is written to the chain; null for never. */
  readonly anchorEveryMs: number | null;
  readonly appAnchorsPerDay: number;
  /** A member that is silent for this long is removed; null for never. */
  readonly removeAfterMs: number | null;
  readonly snapshotEvery: number;
  /** Maximum memory for the store; null to use the largest safe value. */
  readonly storeMemoryQuotaBytes: number | null;
  /** Maximum size of the live values in files; null for a share of the disk. */
  readonly storeDiskQuotaBytes: number | null;
  readonly storeAnonymousQuotaBytes: number | null;
  /**
   * The hash of the store's root password. If it is empty, access control is enabled and no password is accepted. null
   * disables access control.
   */
  readonly rootPassword: string | null;
  /** Paths of modules that define additional services. */
  readonly services: readonly string[];
  /** Names of the built-in services that this node loads; null for all that its image has. */
  readonly servicesOn: readonly string[] | null;
  /** Names of built-in services that this node does not load. */
  readonly servicesOff: readonly string[];
  /** A PostgreSQL database for a mirror of events and jobs; null for none. */
  readonly databaseUrl: string | null;
  /** The http origin of a Kubo node that stores this member's files; null to store them on its disk. */
  readonly ipfsApiUrl: string | null;
  /** The socket of a container engine on which this member runs deployments; null if it runs none. */
  readonly dockerSocket: string | null;
  /**
   * Whether that container engine's capacity is visible in the state ("open"), or only members can read it ("sealed").
   */
  readonly capacity: "open" | "sealed";
  /** The memory that this member makes available to deployments; null to use most of the machine's memory. */
  readonly capacityMemoryMb: number | null;
  /** A contract that receives workers' reputations, with RPC endpoints if it is on another chain; null for none. */
  readonly reputationBook: {
    readonly address: string;
    readonly rpcUrls: readonly string[] | undefined;
  } | null;
  /** The age recipients to which backups are encrypted. */
  readonly backupRecipients: readonly string[];
  /** The other clusters that may restore this one's private state, and those whose private state it may restore. */
  readonly privateBackupRecipients: readonly string[];
  readonly privateBackupSigners: readonly string[];
  /** null if the members write no backups by themselves. */
  readonly backupSchedule: BackupScheduleConfig | null;
  readonly coldStart: "all" | "majority";
  /**
   * Ids of the cases of disk damage for which an operator has accepted data loss. Each new case of damage gets a new
   * id.
   */
  readonly acceptedDamageIds: readonly string[];
  /** Whether root may restore a backup while the cluster is empty. With simulated quotes it always may. */
  readonly allowsRestore: boolean;
  /** How long workloads are served by the last view of the contract. */
  readonly chainGraceMs: number;
  /** Writes are refused while this node's view of the chain is older than this; null for no limit. */
  readonly maxChainLagMs: number | null;
  /** How often the contract is read while no change is expected. */
  readonly chainPollMs: number;
  readonly quoteAgeMsMax: number;
  readonly durability: "fsync" | "none";
  readonly logLevel: LogLevel;
  /** A directory for a copy of the log; null for standard output alone. */
  readonly logDir: string | null;
};

/** The TLS settings for clients. */
export type ClientTls =
  | { readonly kind: "off" }
  /** The enclave generates the TLS key, and the quote attests to it. */
  | { readonly kind: "attested" }
  /** PEM files. The certificate's file may also contain intermediate certificates after it. */
  | { readonly kind: "files"; readonly certificate: string; readonly key: string };

export type ReadConfigResult =
  | { readonly ok: true; readonly config: Config; readonly warnings: readonly string[] }
  /** Includes the configured file paths even on failure, so that problems with those files can be reported as well. */
  | { readonly ok: false; readonly problems: readonly string[]; readonly files: FilePaths };

export type FilePaths = Pick<Config, "attestationRoot" | "osMeasurements" | "walletSecret" | "tls">;

/** Every variable that a node reads. */
export const variableNames: readonly string[] = Object.keys(schema.shape);

type Variables = z.output<typeof schema>;

/**
 * Reads the whole environment, and ignores variables that do not concern a node.
 *
 * @param args the node's command line
 */
export function readConfig(
  environment: Environment,
  args: readonly string[] = [],
): ReadConfigResult {
  const nonEmpty = Object.fromEntries(
    Object.entries(environment).filter(([name, value]) => value !== "" || name === "SERVICES_ON"),
  );
  const options = parseArguments(args);
  const resolved = resolveAliases({ ...nonEmpty, ...options.variables });
  const environmentVariables = withGatewayDomain(resolved.variables);
  const parsed = schema.safeParse(environmentVariables);
  const unknownVariables = findUnknownVariables(
    Object.keys(environmentVariables).filter((name) => !otherSystemsVariableNames.includes(name)),
    variableNames,
  );
  const problems = [
    ...(parsed.error?.issues ?? []).map(({ path, message }) => `${path.join(".")}: ${message}`),
    ...findPlaceholderProblems(environmentVariables),
    ...findConflicts(schema, environmentVariables),
    ...unknownVariables.problems,
  ];
  const warnings = [...options.warnings, ...resolved.warnings, ...unknownVariables.warnings];
  if (!parsed.success || problems.length > 0) {
    // Include the warnings: an unknown variable may be a misspelling of one that is missing.
    return {
      ok: false,
      problems: [...problems, ...warnings],
      files: readFilePaths(environmentVariables),
    };
  }
  return { ok: true, config: toConfig(parsed.data), warnings };
}

/** Reads the file paths without validation, since these variables accept any text. */
function readFilePaths(environment: Environment): FilePaths {
  const { ATTESTATION_ROOT, OS_MEASUREMENTS, WALLET_SECRET, TLS_CERT, TLS_KEY } = environment;
  return {
    attestationRoot: ATTESTATION_ROOT,
    osMeasurements: OS_MEASUREMENTS,
    walletSecret: WALLET_SECRET,
    tls: toClientTls({ TLS: undefined, TLS_CERT, TLS_KEY }),
  };
}

function toConfig(variables: Variables): Config {
  const { RPC_KEYS: keys = [], REPUTATION_BOOK: book, REPUTATION_RPC_URLS: bookUrls } = variables;
  const reputationKeys = keys.slice(countKeysNeeded(variables.RPC_URLS));
  return {
    rpcUrls: withKeys(variables.RPC_URLS, keys),
    reputationBook:
      book === undefined
        ? null
        : { address: book, rpcUrls: bookUrls && withKeys(bookUrls, reputationKeys) },
    rpcQuorum: variables.RPC_QUORUM ?? majority(variables.RPC_URLS.length),
    contractAddress: variables.CONTRACT_ADDRESS,
    dstackEndpoint: variables.DSTACK_SIMULATOR_ENDPOINT,
    walletSecret: variables.WALLET_SECRET,
    endpoint: variables.ENDPOINT,
    tls: toClientTls(variables),
    clientAuthorities: variables.CLIENT_CA ?? [],
    peerEndpoint: variables.PEER_ENDPOINT,
    httpHost: variables.HTTP_HOST,
    httpPort: variables.HTTP_PORT,
    publicRoutes: variables.PUBLIC_ROUTES,
    sites: variables.SITES,
    publicPort: variables.PUBLIC_PORT,
    peerHost: variables.PEER_HOST,
    peerPort: variables.PEER_PORT,
    sharedPorts: variables.SHARED_PORTS,
    sharedPortsNetwork: variables.SHARED_PORTS_NETWORK,
    sharedPortsFile: variables.SHARED_PORTS_FILE ?? null,
    frontPorts: variables.FRONT_PORTS ?? null,
    dataDir: variables.DATA_DIR,
    attestationRoot: variables.ATTESTATION_ROOT,
    pccsUrl: variables.PCCS_URL,
    pccsCertificate: variables.PCCS_CERTIFICATE ?? null,
    tcbStatusesAllowed: variables.TCB_POLICY,
    tcbGraceMs: variables.TCB_GRACE_MS,
    refusesAppOsMismatch: variables.APP_OS_MISMATCH === "refuse",
    osMeasurements: variables.OS_MEASUREMENTS,
    reattestEveryMs: variables.REATTEST_EVERY_MS,
    collateralGraceMs: variables.COLLATERAL_GRACE_MS,
    tokenId: variables.TOKEN_ID ?? null,
    heartbeatMs: variables.HEARTBEAT_MS,
    suspectAfterMs: variables.SUSPECT_AFTER_MS,
    voteFallbackMs: variables.VOTE_FALLBACK_MS,
    chainWaitMs: variables.CHAIN_WAIT_MS === "forever" ? null : variables.CHAIN_WAIT_MS,
    callMsMax: variables.CALL_MS_MAX,
    confirmations: variables.CONFIRMATIONS,
    rootPassword: variables.ROOT_PASSWORD ?? null,
    corsOrigins: variables.CORS_ORIGINS,
    localCluster: variables.LOCAL_CLUSTER,
    rateLimit: variables.RATE_LIMIT ?? null,
    etcdVersion: variables.REPORTED_ETCD_VERSION,
    trustedProxies: variables.TRUSTED_PROXIES,
    proxyProtocolFrom: variables.PROXY_PROTOCOL_FROM,
    healthFile: variables.HEALTH_FILE ?? null,
    hasSnakeCase: variables.SNAKE_CASE === "on",
    services: variables.SERVICES,
    servicesOn: variables.SERVICES_ON === "all" ? null : variables.SERVICES_ON,
    servicesOff: variables.SERVICES_OFF,
    databaseUrl: withPassword(variables.DATABASE_URL, variables.DATABASE_PASSWORD),
    ipfsApiUrl: variables.IPFS_API_URL ?? null,
    dockerSocket: variables.DOCKER_SOCKET ?? null,
    capacity: variables.CAPACITY,
    capacityMemoryMb: variables.CAPACITY_MEMORY_MB ?? null,
    transactionGweiMax: variables.TRANSACTION_GWEI_MAX,
    checkpointEvery: variables.CHECKPOINT_EVERY,
    checkpointMs: variables.CHECKPOINT_MS,
    anchorEveryMs: variables.ANCHOR_EVERY_MS ?? null,
    appAnchorsPerDay: variables.APP_ANCHORS_PER_DAY,
    removeAfterMs: variables.REMOVE_AFTER_MS ?? null,
    snapshotEvery: variables.SNAPSHOT_EVERY,
    storeMemoryQuotaBytes: variables.STORE_MEMORY_QUOTA ?? null,
    storeDiskQuotaBytes: variables.STORE_DISK_QUOTA ?? null,
    storeAnonymousQuotaBytes: variables.STORE_ANONYMOUS_QUOTA ?? null,
    backupRecipients: variables.BACKUP_RECIPIENTS,
    privateBackupRecipients: variables.PRIVATE_BACKUP_RECIPIENTS,
    privateBackupSigners: variables.PRIVATE_BACKUP_SIGNERS,
    backupSchedule: toBackupSchedule(variables),
    coldStart: variables.COLD_START,
    acceptedDamageIds: variables.ACCEPT_DATA_LOSS,
    allowsRestore: variables.ALLOW_RESTORE === "on",
    chainGraceMs: variables.CHAIN_GRACE_MS,
    maxChainLagMs: variables.MAX_CHAIN_LAG_MS ?? null,
    chainPollMs: variables.CHAIN_POLL_MS,
    quoteAgeMsMax: variables.QUOTE_AGE_MS_MAX,
    durability: variables.DURABILITY,
    logLevel: variables.LOG_LEVEL,
    logDir: variables.LOG_DIR ?? null,
  };
}

function toClientTls({
  TLS,
  TLS_CERT,
  TLS_KEY,
}: Pick<Variables, "TLS" | "TLS_CERT" | "TLS_KEY">): ClientTls {
  if (TLS_CERT !== undefined && TLS_KEY !== undefined) {
    return { kind: "files", certificate: TLS_CERT, key: TLS_KEY };
  }
  return { kind: TLS ?? "off" };
}

function majority(count: number): number {
  return Math.floor(count / 2) + 1;
}
