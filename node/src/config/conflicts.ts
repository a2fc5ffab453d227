/** Finds variables that are valid on their own, but not together. */

import { findBackupConflicts } from "./backupSchedule.ts";
import { countKeysNeeded, isRemotePlaintext } from "./rpcUrls.ts";
import type { Schema } from "./schema.ts";
import type { Environment } from "./values.ts";

/** Checks only the variables that could be parsed. */
export function findConflicts(schema: Schema, environment: Environment): string[] {
  const problems: string[] = [];
  const timing = schema
    .pick({ HEARTBEAT_MS: true, SUSPECT_AFTER_MS: true })
    .safeParse(environment).data;
  if (timing !== undefined && timing.SUSPECT_AFTER_MS < 3 * timing.HEARTBEAT_MS) {
    const minimumText = `at least three times HEARTBEAT_MS, ${3 * timing.HEARTBEAT_MS}`;
    problems.push(`SUSPECT_AFTER_MS: expected ${minimumText}, got ${timing.SUSPECT_AFTER_MS}`);
  }
  return [
    ...problems,
    ...findRpcConflicts(schema, environment),
    ...findTlsConflicts(schema, environment),
    ...findPortConflicts(schema, environment),
    ...findBackupConflicts(environment),
  ];
}

/**
 * `FRONT_PORTS` must not include another program's port. While that program is down, a deployment could listen there
 * and receive its connections.
 */
function findPortConflicts(schema: Schema, environment: Environment): string[] {
  const names = {
    FRONT_PORTS: true,
    SHARED_PORTS: true,
    HTTP_PORT: true,
    PEER_PORT: true,
    PUBLIC_ROUTES: true,
    SITES: true,
    PUBLIC_PORT: true,
  } as const;
  const ports = schema.pick(names).safeParse(environment).data;
  if (ports?.FRONT_PORTS === undefined) return [];
  const { first, last } = ports.FRONT_PORTS;
  const shared = ports.SHARED_PORTS.flatMap(({ port, targetPort }) => [port, targetPort]);
  const publicPorts =
    ports.PUBLIC_ROUTES.length + ports.SITES.length === 0 ? [] : [ports.PUBLIC_PORT];
  const conflictingPort = [ports.HTTP_PORT, ports.PEER_PORT, ...publicPorts, ...shared].find(
    (port) => port >= first && port <= last,
  );
  if (conflictingPort === undefined) return [];
  return [
    `FRONT_PORTS: expected a range that excludes HTTP_PORT, PEER_PORT, PUBLIC_PORT and SHARED_PORTS, but it includes ${conflictingPort}`,
  ];
}

function findRpcConflicts(schema: Schema, environment: Environment): string[] {
  const names = { RPC_URLS: true, RPC_KEYS: true, RPC_QUORUM: true, RPC_PLAINTEXT: true } as const;
  const reputationNames = { REPUTATION_BOOK: true, REPUTATION_RPC_URLS: true } as const;
  const rpc = schema.pick({ ...names, ...reputationNames }).safeParse(environment).data;
  if (rpc === undefined) return [];
  const { RPC_URLS: urls, RPC_KEYS: keys = [], RPC_QUORUM: quorum = 1 } = rpc;
  const problems: string[] = [];
  if (quorum > urls.length) {
    const maximumText = `at most the number of RPC_URLS, ${urls.length}`;
    problems.push(`RPC_QUORUM: expected ${maximumText}, got ${quorum}`);
  }
  const { REPUTATION_BOOK: book, REPUTATION_RPC_URLS: bookUrls = [] } = rpc;
  const keysNeeded = countKeysNeeded([...urls, ...bookUrls]);
  if (keys.length !== keysNeeded) {
    const variablesText = bookUrls.length === 0 ? "RPC_URLS" : "RPC_URLS and REPUTATION_RPC_URLS";
    problems.push(
      `RPC_KEYS: expected one for each {key} in ${variablesText}, ${keysNeeded}, got ${keys.length}`,
    );
  }
  if (book === undefined && bookUrls.length > 0) {
    problems.push(
      "REPUTATION_RPC_URLS: expected REPUTATION_BOOK to be set as well, to the contract's address",
    );
  }
  for (const [name, list] of Object.entries({ RPC_URLS: urls, REPUTATION_RPC_URLS: bookUrls })) {
    const plaintextIndex = rpc.RPC_PLAINTEXT === "allowed" ? -1 : list.findIndex(isRemotePlaintext);
    if (plaintextIndex < 0) continue;
    const remedy = "expected https, or RPC_PLAINTEXT=allowed";
    problems.push(
      `${name}: entry ${plaintextIndex + 1} is plain http to another machine; ${remedy}`,
    );
  }
  return problems;
}

function findTlsConflicts(schema: Schema, environment: Environment): string[] {
  const names = { TLS: true, TLS_CERT: true, TLS_KEY: true, CLIENT_CA: true } as const;
  const tls = schema.pick(names).safeParse(environment).data;
  if (tls === undefined) return [];
  const { TLS, TLS_CERT, TLS_KEY, CLIENT_CA } = tls;
  if ((TLS_CERT === undefined) !== (TLS_KEY === undefined)) {
    const [missing, present] = TLS_KEY === undefined ? ["KEY", "CERT"] : ["CERT", "KEY"];
    return [`TLS_${missing}: not set; expected a file's path, as TLS_${present} is set`];
  }
  if (TLS !== undefined && TLS_CERT !== undefined) {
    return [`TLS: expected to be unset when TLS_CERT and TLS_KEY are set, got ${TLS}`];
  }
  if (CLIENT_CA !== undefined && TLS !== "attested" && TLS_CERT === undefined) {
    return [
      "CLIENT_CA: expected TLS=attested or TLS_CERT to be set as well, because client certificates need TLS",
    ];
  }
  // With TLS off, a proxy in front of this node may handle TLS.
  if (TLS !== "attested" && TLS_CERT === undefined) return [];
  const endpoint = schema.pick({ ENDPOINT: true }).safeParse(environment).data?.ENDPOINT;
  if (endpoint === undefined || endpoint.startsWith("https:")) return [];
  const cause = TLS === undefined ? "TLS_CERT" : "TLS=attested";
  return [`ENDPOINT: expected an https URL, as ${cause} enables TLS on this node`];
}
