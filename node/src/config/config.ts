/**
 * A node's configuration: environment variables, read once.
 *
 * All problems are reported together. Each names its variable, what was wrong and what was expected. Values of URLs are
 * never repeated, as they may contain credentials. An empty variable counts as not set.
 */
import { z } from "zod";
import { type TcbStatus, tcbStatuses } from "../runtime/attestation.ts";
import { disagreements } from "./disagreements.ts";
import { otherNames, variablesIn, withOwnNames } from "./otherNames.ts";
import {
  placeholderProblems,
  readDomain,
  withGatewayDomain,
  withPlaceholders,
} from "./placeholders.ts";
import { keysNeeded, readRpcKeys, rpcUrls, withKeys } from "./rpcUrls.ts";
import {
  frontPortsMax,
  readLoopbackNetwork,
  readPortRange,
  readSharedPorts,
  type SharedPort,
  sharedPortsMax,
} from "./sharedPorts.ts";
import { mebibyte } from "./sizes.ts";
import { unknownVariables } from "./unknownVariables.ts";
import {
  oneOf,
  readAddress,
  readAgent,
  readAuthority,
  readCertificate,
  readDatabase,
  readHost,
  readHostAndPort,
  readNetworks,
  readOrigin,
  readOrigins,
  readOriginWithLogin,
  readTokenId,
  readUrl,
  secret,
  size,
  text,
  url,
  wholeNumber,
  withPassword,
} from "./values.ts";

const logLevels = ["debug", "info", "warn", "error", "silent"] as const;
export type LogLevel = (typeof logLevels)[number];

export type Config = {
  readonly rpcUrls: readonly string[];
  /** How many endpoints must agree on a change of term or roster. */
  readonly rpcQuorum: number;
  /** `0x` and 40 lower-case hex digits. */
  readonly contractAddress: string;
  /** A socket's path or an http URL; undefined for dstack's default socket. */
  readonly dstackEndpoint: string | undefined;
  /** A file; undefined if every instance of the app may derive this node's wallet. */
  readonly walletSecret: string | undefined;
  /** The address for clients: an http origin, possibly with placeholders for the node's ids. */
  readonly endpoint: string;
  readonly tls: ClientTls;
  /** PEM: the authority whose certificates name a client's user; null if there is none. */
  readonly clientAuthority: string | null;
  /** The address for members: `host:port`, possibly with placeholders. */
  readonly peerEndpoint: string;
  /** Origins whose web pages may make changes, in addition to this node's own. */
  readonly corsOrigins: readonly string[];
  /** Maximum requests per second from one caller; null if only the response time limits them. */
  readonly rateLimit: number | null;
  /** Addresses and networks, such as 10.0.0.0/8, whose `X-Forwarded-For` is believed. */
  readonly trustedProxies: readonly string[];
  /** Whether answers have names in snake_case beside ours. */
  readonly hasSnakeCase: boolean;
  readonly httpHost: string;
  readonly httpPort: number;
  /** Connections come through dstack's gateway, which passes on only so many. */
  readonly isBehindGateway: boolean;
  readonly peerHost: string;
  readonly peerPort: number;
  /** Ports of programs beside this node, which programs beside the other members may reach. */
  readonly sharedPorts: readonly SharedPort[];
  /** The first three numbers of the entrances' addresses. The fourth is a member's slot. */
  readonly sharedPortsNetwork: string;
  /** A file that tells those programs this member's slot and names; null for none. */
  readonly sharedPortsFile: string | null;
  /** Ports that deployments may have in front of their replicas, both ends included; null for none. */
  readonly frontPorts: { readonly first: number; readonly last: number } | null;
  readonly dataDir: string;
  /** A file; undefined for Intel's root. */
  readonly attestationRoot: string | undefined;
  /** The URL of the PCCS, which serves collateral. */
  readonly pccsUrl: string;
  /** PEM: accepted from the PCCS besides those that a public authority vouches for. */
  readonly pccsCertificate: string | null;
  readonly tcbStatusesAllowed: readonly TcbStatus[];
  /**
   * A file with the measurements of accepted OS images; undefined to accept any for which
   * dstack's KMS has released keys.
   */
  readonly osMeasurements: string | undefined;
  /** How often every member's attestation is verified again. */
  readonly reattestEveryMs: number;
  /** How long after its expiry collateral is used while the PCCS is away. */
  readonly collateralGraceMs: number;
  /** null to use the wallet's own token. */
  readonly tokenId: bigint | null;
  readonly heartbeatMs: number;
  readonly suspectAfterMs: number;
  readonly voteFallbackMs: number;
  /** Maximum time for a client's call. After that the client is told that the outcome is unknown. */
  readonly callMsMax: number;
  readonly confirmations: number;
  /** Maximum cost of one transaction in gwei, billionths of the chain's coin. */
  readonly transactionGweiMax: number;
  readonly checkpointEvery: number;
  readonly checkpointMs: number;
  /** How often the newest certificate is put on the chain; null for never. */
  readonly anchorEveryMs: number | null;
  /** A member that is silent for this long is removed; null for never. */
  readonly removeAfterMs: number | null;
  readonly snapshotEvery: number;
  /** Maximum memory for the store; null for the most that is safe. */
  readonly storeMemoryQuotaBytes: number | null;
  /** Maximum size of the live values in files; null for a share of the disk. */
  readonly storeDiskQuotaBytes: number | null;
  /**
   * The hash of the store's root password. If it is empty, permissions are on and no
   * password fits; null if they are off.
   */
  readonly rootPassword: string | null;
  /** Files of modules with additional services. */
  readonly services: readonly string[];
  /** Names of built-in services that this node does not load. */
  readonly servicesOff: readonly string[];
  /** A PostgreSQL database for a mirror of events and jobs; null for none. */
  readonly databaseUrl: string | null;
  /** The http origin of a Kubo node that stores this member's files; null to store them on its disk. */
  readonly ipfsApiUrl: string | null;
  /** The socket of a container engine on which this member runs deployments; null if it runs none. */
  readonly dockerSocket: string | null;
  /** Whether the state shows how much capacity that engine has, or only members can read it. */
  readonly capacity: "open" | "sealed";
  /** The memory that this member lends to deployments; null for most of the machine's. */
  readonly capacityMemoryMb: number | null;
  /**
   * A contract that receives workers' reputations, and endpoints of its chain if that is another one; null for none.
   */
  readonly reputationBook: {
    readonly address: string;
    readonly rpcUrls: readonly string[] | undefined;
  } | null;
  readonly coldStart: "all" | "majority";
  /** Ids of disk damage whose loss an operator has accepted. Later damage has another id. */
  readonly acceptedDamageIds: readonly string[];
  /** Maximum age of the chain's view for writes; null for no limit. */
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
  /** A key that the enclave creates, and that the quote contains. */
  | { readonly kind: "attested" }
  /** PEM files. The certificate's file may also contain intermediate certificates after it. */
  | { readonly kind: "files"; readonly certificate: string; readonly key: string };

export type ConfigRead =
  | { readonly ok: true; readonly config: Config; readonly warnings: readonly string[] }
  /** Includes the named files all the same, so that problems with them can be reported as well. */
  | { readonly ok: false; readonly problems: readonly string[]; readonly files: FilePaths };

export type FilePaths = Pick<Config, "attestationRoot" | "osMeasurements" | "walletSecret" | "tls">;

const thirtyDaysMs = 2_592_000_000;
/** The default in gwei, billionths of the chain's coin: a tenth of one coin. */
export const transactionGweiMax = 100_000_000;

const schema = z.object({
  RPC_URLS: rpcUrls,
  RPC_KEYS: secret("keys of letters, digits, _ and -, separated by commas", readRpcKeys).optional(),
  RPC_QUORUM: wholeNumber(1, 100).optional(),
  RPC_PLAINTEXT: oneOf(["refused", "allowed"]).default("refused"),
  CONTRACT_ADDRESS: text("an address, 0x and 40 hex digits", readAddress),
  DSTACK_SIMULATOR_ENDPOINT: url("a socket's path or an http URL", readAgent).optional(),
  WALLET_SECRET: text("a file's path", (value) => value).optional(),
  ENDPOINT: url(
    "an http URL of a host name (letters, digits, dots, hyphens) or an IPv4 address, without a path",
    withPlaceholders(readOrigin),
  ),
  PEER_ENDPOINT: text("host:port, such as 10.0.0.1:9090", withPlaceholders(readHostAndPort)),
  GATEWAY_DOMAIN: text(
    "a domain name in lower case, of at most 128 letters",
    readDomain,
  ).optional(),
  TLS: oneOf(["off", "attested"]).optional(),
  TLS_CERT: text("a file's path", (value) => value).optional(),
  TLS_KEY: text("a file's path", (value) => value).optional(),
  CLIENT_CA: text("an authority's certificate: PEM, or its base64 alone", readAuthority).optional(),
  HTTP_HOST: text("a host name or an address to listen on", readHost).default("0.0.0.0"),
  HTTP_PORT: wholeNumber(1, 65_535).default(8_080),
  PEER_HOST: text("a host name or an address to listen on", readHost).default("0.0.0.0"),
  PEER_PORT: wholeNumber(1, 65_535).default(9_090),
  SHARED_PORTS: text(
    `at most ${sharedPortsMax} of NAME:PORT, NAME:PORT=TARGET or NAME:PORT=TARGET+slot, separated by commas, each PORT once, each NAME in lower case and ending in a letter`,
    readSharedPorts,
  ).default([]),
  SHARED_PORTS_NETWORK: text(
    "the first three numbers of loopback addresses, from 127.0.1 to 127.255.254",
    readLoopbackNetwork,
  ).default("127.77.0"),
  SHARED_PORTS_FILE: text("a file's path", (value) => value).optional(),
  FRONT_PORTS: text(
    `a range of at most ${frontPortsMax} ports, such as 9000-9009`,
    readPortRange,
  ).optional(),
  DATA_DIR: text("a directory's path", (value) => value).default("data"),
  ATTESTATION_ROOT: text("a file's path", (value) => value).optional(),
  PCCS_URL: url("an http URL", readUrl).default("https://pccs.phala.network"),
  PCCS_CERTIFICATE: text("a certificate: PEM, or its base64 alone", readCertificate).optional(),
  TCB_POLICY: text(`some of ${tcbStatuses.join(", ")}, separated by commas`, readTcbPolicy).default(
    ["UpToDate", "SWHardeningNeeded"],
  ),
  OS_MEASUREMENTS: text("a file's path", (value) => value).optional(),
  REATTEST_EVERY_MS: wholeNumber(1_000, 86_400_000).default(300_000),
  COLLATERAL_GRACE_MS: wholeNumber(0, thirtyDaysMs).default(259_200_000),
  TOKEN_ID: text("a token's id, a whole number", readTokenId).optional(),
  HEARTBEAT_MS: wholeNumber(10, 60_000).default(100),
  SUSPECT_AFTER_MS: wholeNumber(30, 600_000).default(1_000),
  VOTE_FALLBACK_MS: wholeNumber(100, 600_000).default(2_000),
  CALL_MS_MAX: wholeNumber(100, 600_000).default(5_000),
  CONFIRMATIONS: wholeNumber(1, 1_000).default(1),
  TRANSACTION_GWEI_MAX: wholeNumber(1_000, 1_000_000_000_000).default(transactionGweiMax),
  CHECKPOINT_EVERY: wholeNumber(1, 1_000_000).default(1_000),
  CHECKPOINT_MS: wholeNumber(100, 3_600_000).default(5_000),
  ANCHOR_EVERY_MS: wholeNumber(1_000, thirtyDaysMs).optional(),
  REMOVE_AFTER_MS: wholeNumber(10_000, thirtyDaysMs).optional(),
  CORS_ORIGINS: text(
    "origins such as https://app.example, separated by commas",
    readOrigins,
  ).default([]),
  RATE_LIMIT: wholeNumber(1, 1_000_000).optional(),
  TRUSTED_PROXIES: text(
    "addresses or networks such as 10.0.0.0/8, separated by commas",
    readNetworks,
  ).default([]),
  SNAKE_CASE: oneOf(["off", "on"]).default("off"),
  SERVICES: text("files, separated by commas", (value) => value.split(",")).default([]),
  SERVICES_OFF: text("names, separated by commas", (value) =>
    value.split(",").map((name) => name.trim()),
  ).default([]),
  DATABASE_URL: url("postgres://user:password@host/database", readDatabase).optional(),
  DATABASE_PASSWORD: secret("a password", (value) => value).optional(),
  IPFS_API_URL: url("an http URL without a path", readOriginWithLogin).optional(),
  DOCKER_SOCKET: text("a path, such as /var/run/docker.sock", (value) => value).optional(),
  CAPACITY: oneOf(["open", "sealed"]).default("open"),
  CAPACITY_MEMORY_MB: wholeNumber(6, 16_777_216).optional(),
  REPUTATION_BOOK: text("an address, 0x and 40 hex digits", readAddress).optional(),
  REPUTATION_RPC_URLS: rpcUrls.optional(),
  ROOT_PASSWORD: secret(
    "what `dstack-cluster password` prints, or none",
    readRootPassword,
  ).optional(),
  SNAPSHOT_EVERY: wholeNumber(100, 10_000_000).default(20_000),
  STORE_MEMORY_QUOTA: size(mebibyte).optional(),
  STORE_DISK_QUOTA: size(mebibyte).optional(),
  COLD_START: oneOf(["all", "majority"]).default("all"),
  ACCEPT_DATA_LOSS: text(
    "the ids that /health names, 16 hex digits each, separated by commas",
    readDamageIds,
  ).default([]),
  MAX_CHAIN_LAG_MS: wholeNumber(1_000, 86_400_000).optional(),
  CHAIN_POLL_MS: wholeNumber(50, 3_600_000).default(60_000),
  QUOTE_AGE_MS_MAX: wholeNumber(10_000, 86_400_000).default(600_000),
  DURABILITY: oneOf(["fsync", "none"]).default("fsync"),
  LOG_LEVEL: text(logLevels.join(" or "), readLogLevel).default("info"),
  LOG_DIR: text("a directory's path", (value) => value).optional(),
});

/** Every variable that a node reads. */
export const variableNames: readonly string[] = Object.keys(schema.shape);

export type Schema = typeof schema;
export type Environment = Readonly<Record<string, string | undefined>>;
type Variables = z.output<typeof schema>;

/**
 * Reads the whole environment, and ignores variables that do not concern a node.
 *
 * @param args the node's command line
 */
export function readConfig(environment: Environment, args: readonly string[] = []): ConfigRead {
  const given = Object.fromEntries(Object.entries(environment).filter(([, value]) => value !== ""));
  const options = variablesIn(args);
  const own = withOwnNames({ ...given, ...options.set }, fits);
  const set = withGatewayDomain(own.set);
  const read = schema.safeParse(set);
  const unknown = unknownVariables(
    Object.keys(set).filter((name) => !otherNames.includes(name)),
    variableNames,
  );
  const problems = [
    ...(read.error?.issues ?? []).map(({ path, message }) => `${path.join(".")}: ${message}`),
    ...placeholderProblems(set),
    ...disagreements(schema, set),
    ...unknown.problems,
  ];
  const warnings = [...options.warnings, ...own.warnings, ...unknown.warnings];
  if (!read.success || problems.length > 0) {
    // One of the unknown variables may be the one that is missing.
    return { ok: false, problems: [...problems, ...warnings], files: filesOf(set) };
  }
  return { ok: true, config: configOf(read.data), warnings };
}

function fits(name: string, value: string): boolean {
  return schema.shape[name as keyof Variables].safeParse(value).success;
}

/** For these variables, any text is accepted as a path. */
function filesOf(set: Environment): FilePaths {
  const { ATTESTATION_ROOT, OS_MEASUREMENTS, WALLET_SECRET, TLS_CERT, TLS_KEY } = set;
  return {
    attestationRoot: ATTESTATION_ROOT,
    osMeasurements: OS_MEASUREMENTS,
    walletSecret: WALLET_SECRET,
    tls: clientTls({ TLS: undefined, TLS_CERT, TLS_KEY }),
  };
}

function configOf(variables: Variables): Config {
  const { RPC_KEYS: keys = [], REPUTATION_BOOK: book, REPUTATION_RPC_URLS: bookUrls } = variables;
  const otherKeys = keys.slice(keysNeeded(variables.RPC_URLS));
  return {
    rpcUrls: withKeys(variables.RPC_URLS, keys),
    reputationBook:
      book === undefined
        ? null
        : { address: book, rpcUrls: bookUrls && withKeys(bookUrls, otherKeys) },
    rpcQuorum: variables.RPC_QUORUM ?? majority(variables.RPC_URLS.length),
    contractAddress: variables.CONTRACT_ADDRESS,
    dstackEndpoint: variables.DSTACK_SIMULATOR_ENDPOINT,
    walletSecret: variables.WALLET_SECRET,
    endpoint: variables.ENDPOINT,
    tls: clientTls(variables),
    clientAuthority: variables.CLIENT_CA ?? null,
    peerEndpoint: variables.PEER_ENDPOINT,
    httpHost: variables.HTTP_HOST,
    httpPort: variables.HTTP_PORT,
    isBehindGateway: variables.GATEWAY_DOMAIN !== undefined,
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
    osMeasurements: variables.OS_MEASUREMENTS,
    reattestEveryMs: variables.REATTEST_EVERY_MS,
    collateralGraceMs: variables.COLLATERAL_GRACE_MS,
    tokenId: variables.TOKEN_ID ?? null,
    heartbeatMs: variables.HEARTBEAT_MS,
    suspectAfterMs: variables.SUSPECT_AFTER_MS,
    voteFallbackMs: variables.VOTE_FALLBACK_MS,
    callMsMax: variables.CALL_MS_MAX,
    confirmations: variables.CONFIRMATIONS,
    rootPassword: variables.ROOT_PASSWORD ?? null,
    corsOrigins: variables.CORS_ORIGINS,
    rateLimit: variables.RATE_LIMIT ?? null,
    trustedProxies: variables.TRUSTED_PROXIES,
    hasSnakeCase: variables.SNAKE_CASE === "on",
    services: variables.SERVICES,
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
    removeAfterMs: variables.REMOVE_AFTER_MS ?? null,
    snapshotEvery: variables.SNAPSHOT_EVERY,
    storeMemoryQuotaBytes: variables.STORE_MEMORY_QUOTA ?? null,
    storeDiskQuotaBytes: variables.STORE_DISK_QUOTA ?? null,
    coldStart: variables.COLD_START,
    acceptedDamageIds: variables.ACCEPT_DATA_LOSS,
    maxChainLagMs: variables.MAX_CHAIN_LAG_MS ?? null,
    chainPollMs: variables.CHAIN_POLL_MS,
    quoteAgeMsMax: variables.QUOTE_AGE_MS_MAX,
    durability: variables.DURABILITY,
    logLevel: variables.LOG_LEVEL,
    logDir: variables.LOG_DIR ?? null,
  };
}

function clientTls({
  TLS,
  TLS_CERT,
  TLS_KEY,
}: Pick<Variables, "TLS" | "TLS_CERT" | "TLS_KEY">): ClientTls {
  if (TLS_CERT !== undefined && TLS_KEY !== undefined) {
    return { kind: "files", certificate: TLS_CERT, key: TLS_KEY };
  }
  return { kind: TLS ?? "off" };
}

function readTcbPolicy(value: string): TcbStatus[] | undefined {
  const found = value.split(",").map((one) => tcbStatuses.find((known) => known === one.trim()));
  const statuses = found.filter((status) => status !== undefined);
  return statuses.length === found.length ? statuses : undefined;
}

function readDamageIds(value: string): string[] | undefined {
  const ids = value.split(",").map((id) => id.trim());
  return ids.every((id) => /^[0-9a-f]{16}$/.test(id)) ? ids : undefined;
}

/** Also as Python spells them. */
function readLogLevel(value: string): LogLevel | undefined {
  const level = value
    .toLowerCase()
    .replace(/^warning$/, "warn")
    .replace(/^critical$/, "error");
  return logLevels.find((known) => known === level);
}

function majority(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** "none" means that no password fits. */
function readRootPassword(value: string): string | undefined {
  if (value === "none") return "";
  return /^scrypt:[0-9a-f]{32}:[0-9a-f]{64}$/.test(value) ? value : undefined;
}
