import { z } from "zod";
import { type TcbStatus, tcbGrace, tcbStatuses } from "../runtime/attestation.ts";
import { backupScheduleSchema } from "./backupSchedule.ts";
import { readDomain, withPlaceholders } from "./placeholders.ts";
import { readRpcKeys, rpcUrls } from "./rpcUrls.ts";
import {
  frontPortsMax,
  readLoopbackNetwork,
  readPortRange,
  readSharedPorts,
  sharedPortsMax,
} from "./sharedPorts.ts";
import { mebibyte } from "./sizes.ts";
import {
  oneOf,
  readAddress,
  readAgentEndpoint,
  readAuthorities,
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
  wholeNumberOrForever,
} from "./values.ts";

export const logLevels = ["debug", "info", "warn", "error", "silent"] as const;

export type LogLevel = (typeof logLevels)[number];

export const thirtyDaysMs = 2_592_000_000;

/** The default limit on a transaction's cost, in gwei (billionths of the chain's coin): a tenth of one coin. */
export const transactionGweiMax = 100_000_000;

export const schema = z.object({
  RPC_URLS: rpcUrls,
  RPC_KEYS: secret("keys of letters, digits, _ and -, separated by commas", readRpcKeys).optional(),
  RPC_QUORUM: wholeNumber(1, 100).optional(),
  RPC_PLAINTEXT: oneOf(["refused", "allowed"]).default("refused"),
  CONTRACT_ADDRESS: text("an address, 0x and 40 hex digits", readAddress),
  DSTACK_SIMULATOR_ENDPOINT: url("a socket's path or an http URL", readAgentEndpoint).optional(),
  WALLET_SECRET: text("a file's path", (value) => value).optional(),
  ENDPOINT: url(
    "an http URL of a host name (letters, digits, dots, hyphens) or an IPv4 address, without a path",
    withPlaceholders(readOrigin),
  ),
  PEER_ENDPOINT: text("host:port, such as 10.0.0.1:9090", withPlaceholders(readHostAndPort)),
  GATEWAY_DOMAIN: text(
    "a domain name in lower case, of at most 128 characters",
    readDomain,
  ).optional(),
  TLS: oneOf(["off", "attested"]).optional(),
  TLS_CERT: text("a file's path", (value) => value).optional(),
  TLS_KEY: text("a file's path", (value) => value).optional(),
  CLIENT_CA: text(
    "a CA certificate, or several: PEM, or their base64 contents separated by commas",
    readAuthorities,
  ).optional(),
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
  PCCS_CERTIFICATE: text(
    "a certificate: PEM, or only its base64 content",
    readCertificate,
  ).optional(),
  TCB_POLICY: text(`some of ${tcbStatuses.join(", ")}, separated by commas`, readTcbPolicy).default(
    ["UpToDate", "SWHardeningNeeded"],
  ),
  TCB_GRACE_MS: wholeNumber(0, tcbGrace.daysMax * tcbGrace.dayMs).default(
    tcbGrace.daysDefault * tcbGrace.dayMs,
  ),
  OS_MEASUREMENTS: text("a file's path", (value) => value).optional(),
  REATTEST_EVERY_MS: wholeNumber(1_000, 86_400_000).default(300_000),
  COLLATERAL_GRACE_MS: wholeNumber(0, thirtyDaysMs).default(259_200_000),
  TOKEN_ID: text("a token's id, a whole number", readTokenId).optional(),
  HEARTBEAT_MS: wholeNumber(10, 60_000).default(100),
  SUSPECT_AFTER_MS: wholeNumber(30, 600_000).default(1_000),
  VOTE_FALLBACK_MS: wholeNumber(100, 600_000).default(2_000),
  CHAIN_WAIT_MS: wholeNumberOrForever(0, 600_000).default(500),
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
  MEASURED_SERVICE: text("the name of a service", (value) => value).optional(),
  PROXY_PROTOCOL_FROM: text(
    "addresses or networks such as 10.0.0.0/8, separated by commas",
    readNetworks,
  ).default([]),
  HEALTH_FILE: text("a file's path", (value) => value).optional(),
  SNAKE_CASE: oneOf(["off", "on"]).default("off"),
  SERVICES: text("files, separated by commas", (value) => value.split(",")).default([]),
  SERVICES_ON: text("all, none, or names separated by commas", readServicesOn).default("all"),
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
    "the output of `dstack-cluster password`, or none",
    readRootPassword,
  ).optional(),
  SNAPSHOT_EVERY: wholeNumber(100, 10_000_000).default(20_000),
  STORE_MEMORY_QUOTA: size(mebibyte).optional(),
  STORE_DISK_QUOTA: size(mebibyte).optional(),
  STORE_ANONYMOUS_QUOTA: size(mebibyte).optional(),
  BACKUP_RECIPIENTS: secret(
    "public keys of age, such as age1…, separated by commas",
    readRecipients,
  ).default([]),
  PRIVATE_BACKUP_RECIPIENTS: secret(
    "the recipients of other clusters, such as age1…, separated by commas",
    readRecipients,
  ).default([]),
  PRIVATE_BACKUP_SIGNERS: secret(
    "the signers of other clusters, 64 hex digits each, separated by commas",
    readSigners,
  ).default([]),
  ...backupScheduleSchema.shape,
  COLD_START: oneOf(["all", "majority"]).default("all"),
  ACCEPT_DATA_LOSS: text(
    "the ids that /health reports, 16 hex digits each, separated by commas",
    readDamageIds,
  ).default([]),
  ALLOW_RESTORE: oneOf(["off", "on"]).default("off"),
  MAX_CHAIN_LAG_MS: wholeNumber(1_000, 86_400_000).optional(),
  CHAIN_POLL_MS: wholeNumber(50, 3_600_000).default(60_000),
  QUOTE_AGE_MS_MAX: wholeNumber(10_000, 86_400_000).default(600_000),
  DURABILITY: oneOf(["fsync", "none"]).default("fsync"),
  LOG_LEVEL: text(logLevels.join(" or "), readLogLevel).default("info"),
  LOG_DIR: text("a directory's path", (value) => value).optional(),
});

export type Schema = typeof schema;

export function readTcbPolicy(value: string): TcbStatus[] | undefined {
  const matches = value
    .split(",")
    .map((entry) => tcbStatuses.find((known) => known === entry.trim()));
  const statuses = matches.filter((status) => status !== undefined);
  return statuses.length === matches.length ? statuses : undefined;
}

export function readDamageIds(value: string): string[] | undefined {
  const ids = value.split(",").map((id) => id.trim());
  return ids.every((id) => /^[0-9a-f]{16}$/.test(id)) ? ids : undefined;
}

function readServicesOn(value: string): "all" | string[] | undefined {
  if (value.trim() === "all") return "all";
  if (value.trim() === "none") return [];
  const names = value.split(",").map((name) => name.trim());
  return names.some((name) => ["", "all", "none"].includes(name)) ? undefined : names;
}

/** `age-keygen -y` prints the recipients of several keys on several lines, and age's files of recipients have comments. */
export function splitRecipients(value: string): string[] {
  return value
    .replace(/^\s*#.*/gm, "")
    .trim()
    .split(/\s*[,\n]\s*/);
}

function readRecipients(value: string): string[] | undefined {
  const recipients = splitRecipients(value);
  return recipients.every((recipient) => /^age1[0-9a-z]{58,}$/.test(recipient))
    ? recipients
    : undefined;
}

function readSigners(value: string): string[] | undefined {
  const signers = value.split(",").map((signer) => signer.trim().toLowerCase());
  return signers.every((signer) => /^[0-9a-f]{64}$/.test(signer)) ? signers : undefined;
}

/** Also accepts Python's level names, `warning` and `critical`. */
export function readLogLevel(value: string): LogLevel | undefined {
  const level = value
    .toLowerCase()
    .replace(/^warning$/, "warn")
    .replace(/^critical$/, "error");
  return logLevels.find((known) => known === level);
}

/** "none" means that no password is accepted. */
export function readRootPassword(value: string): string | undefined {
  if (value === "none") return "";
  return /^scrypt:[0-9a-f]{32}:[0-9a-f]{64}$/.test(value) ? value : undefined;
}
