/** The node's own routes, one row each, with their handlers. */

import type { Context } from "hono";
import { quoted } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { listKeysWithOption } from "../../framework/command.ts";
import { CallError, overloaded } from "../../runtime/calls/calls.ts";
import type { Consistency, LogPage, LogRecord } from "../../runtime/nodeApi.ts";
import { toProofJson } from "../../runtime/proofs/proof.ts";
import { explainNullFields } from "../../runtime/report/live.ts";
import { sumPeerTraffic } from "../../runtime/report/peerTotals.ts";
import { getSpaceHealth } from "../../runtime/report/spaceHealth.ts";
import { rangeBytesMax } from "../../stateMachine/limits.ts";
import { type Bytes, isWithin } from "../../store/bytes.ts";
import { isPrivateKey } from "../../store/privateKeys.ts";
import type { Steps } from "../../store/steps.ts";
import { createDenialHandler, createReadFilter, readCallerRights } from "../auth/caller.ts";
import { getClientNetwork } from "../clientAddress.ts";
import { findCertificateUser, getCertificateExpiryMs } from "../credentials/certificate.ts";
import { connectionIdsMax, renewalPath } from "../credentials/connectionId.ts";
import type { RequestCredentials } from "../etcd/tokens.ts";
import { readBody } from "../message/body.ts";
import { invalid, readFields, readStringFields } from "../message/jsonBody.ts";
import { RequestError } from "../message/problem.ts";
import {
  parseLogIndex,
  readBytesParameter,
  readHex,
  readInteger,
  readQuery,
} from "../message/query.ts";
import { type HttpResponse, jsonResponse, textResponse } from "../message/response.ts";
import { getConnection } from "../streamSocket.ts";
import { findTunnel } from "../tunnelProtocol.ts";
import { computeAddedFields, joinJsonObjects, withAddedFields } from "./addedFields.ts";
import { consoleFileResponse, consolePageResponse, wantsPage } from "./console.ts";
import { docsFile, swaggerUi } from "./docs.ts";
import {
  type AppOptions,
  type Bindings,
  type Endpoint,
  getCredentials,
  getQueryString,
  type RouteDependencies,
} from "./endpoint.ts";
import { livePath } from "./live.ts";
import { describeApi } from "./openapi.ts";

const proofFields = [
  "publicKey",
  "nonce",
  "quote",
  "eventLog",
  "signature",
  "keyProof",
  "user",
] as const;

export const nodeRoutes: readonly Endpoint[] = [
  { method: "GET", path: "/", about: "this list; in a browser, the console", handle: list },
  {
    method: "GET",
    path: "/status",
    about: "this node and its view of the cluster",
    details:
      "It has the node's `name` and `tokenId` (both under `node`), its role, the leader, what the node is waiting for, and any reason why its transactions are failing or will soon fail. `attestationRoot` is `intel`, or `other` if quotes are simulated. While the contract does not name the leader yet, `leader.recorded` is false, and `unrecorded` gives the reason and the votes. `suspended` lists the members that were silent, and do not count until they have rejoined. In a CVM, `lastExit` says why the previous process has failed.",
    handle: (dependencies, context) => statusResponse(dependencies, getCredentials(context)),
  },
  {
    method: "GET",
    path: "/members",
    about: "the members, as this node sees them",
    details:
      "Each member is listed with its `name`, token and wallet, and whether this node has accepted its attestation.",
    handle: members,
  },
  {
    method: "GET",
    path: "/@cluster/tokens/{id}",
    about: "the picture of a member's token as a data: URI, or null if the contract draws none",
    details:
      "The picture is in `image`, and may be 30 seconds old. It is also null if the contract cannot be read.",
    handle: token,
  },
  {
    method: "GET",
    path: "/@cluster/holders",
    about: "who holds each member's token, and whether one address holds a quorum",
    details: "`holders` is null if the contract cannot be read.",
    handle: async ({ getHolders }) => jsonResponse({ holders: await getHolders() }),
  },
  {
    method: "GET",
    path: "/peers",
    about: "latency and traffic between this node and each other member",
    handle: peers,
  },
  {
    method: "GET",
    path: "/peers/stats",
    about: "latency and traffic, summed over all members",
    handle: ({ service }) => jsonResponse(sumPeerTraffic(service.peers())),
  },
  {
    method: "GET",
    path: "/transactions",
    about: "the last 100 transactions of this node's wallet since its start, newest first",
    details: "Each has its hash and its outcome.",
    handle: ({ service }) => jsonResponse(service.transactions()),
  },
  {
    method: "GET",
    path: "/log",
    about: "log entries; ?from=&limit=",
    query: { from: "the first index; by default the newest page", limit: "at most 1000" },
    handle: log,
  },
  {
    method: "GET",
    path: "/receipts/{index}",
    about:
      "proves that an entry is in the log; 404 receipt.notYet until a checkpoint covers it, 410 receipt.compacted once it has been compacted into a snapshot",
    handle: receipt,
  },
  {
    method: "GET",
    path: "/proof",
    about: "proves the value of a key; ?key=",
    query: { key: "a key of the store; write bytes that are not text as `%ff`" },
    handle: proof,
  },
  {
    method: "GET",
    path: "/health",
    about:
      "200 while the node is healthy; `away` lists the dependencies that are unreachable; ?verbose",
    details:
      "A node is healthy if it has recently confirmed that it has a leader, and no daemon keeps failing. Otherwise it returns 503 with the reason, and with `ready: true` if it serves requests all the same.",
    query: {
      verbose:
        "adds what is wrong with this node's own proof, the services, their failing effects, their other failures, the clock, missing channels to other members, damaged and unchecked values, when the certificates expire, and each dependency with its state, since when it has been in that state, and what it affects",
    },
    handle: health,
  },
  {
    method: "GET",
    path: "/attestation",
    about: "this node's quote, and all that is needed to verify it; ?nonce=hex",
    details: "`vmConfig` is the guest agent's `vm_config`, which dstack's own verifier needs.",
    query: {
      nonce: "up to 32 bytes of hex, to be included in the quote",
      sharedNonce:
        "in place of `nonce`, lets concurrent requests share a quote: the response lists all their `nonces`, and the quote has the SHA-256 of the text `dstack-cluster/nonces/v1,NONCE,NONCE,…`",
    },
    handle: attestation,
  },
  {
    method: "GET",
    path: "/@cluster/app-compose",
    about:
      "the measured app-compose.json, byte for byte; its SHA-256 is the compose hash in the quote",
    details: "It returns 403 if the file sets `public_tcbinfo` to `false`.",
    handle: ({ service }) => ({ ...jsonResponse(null), body: service.appCompose() }),
  },
  {
    method: "POST",
    path: "/login",
    about:
      'signs in with a wallet: {"address"} returns a message to sign; {"message", "signature"} returns a token',
    body: {
      address: "the wallet's address; the response has a `message` to sign",
      message: "the message from the first response, unchanged",
      signature: "the wallet's signature of the message (EIP-191, or EIP-1271 for a contract)",
    },
    handle: login,
  },
  {
    method: "POST",
    path: "/admission",
    about:
      "signs in a workload by its quote: {} returns a nonce; a proof over that nonce returns a certificate",
    body: {
      ...Object.fromEntries(
        proofFields.map((name) => [name, "in the same format as in /attestation"]),
      ),
      user: "members/app, for a program in a member's CVM; by default APP_ID/COMPOSE_HASH",
    },
    handle: admission,
  },
  {
    method: "POST",
    path: "/@cluster/admission/secret",
    about: "a password that all members share, for `connect --secret` in this node's CVM",
    body: {
      name: "the password's name",
      ticket: "the key that this CVM's guest agent derives for the path members-app/ticket, in hex",
    },
    handle: appSecret,
  },
  {
    method: "POST",
    path: renewalPath,
    about:
      "moves the caller's open connections to the renewed certificate of this one, for `connect`",
    body: { connections: "a list with the TLS exporter value of each connection, in hex" },
    handle: moveConnections,
  },
  {
    method: "GET",
    path: "/metrics",
    about: "metrics in Prometheus's text format",
    type: "text/plain",
    handle: metrics,
  },
  { method: "GET", path: "/openapi.json", about: "all routes as OpenAPI 3.1", handle: openapi },
  {
    method: "GET",
    path: "/docs",
    about: "interactive documentation of all routes",
    type: "text/html",
    handle: swaggerUi,
  },
  {
    method: "GET",
    path: "/redoc",
    about: "alias of /docs",
    type: "text/html",
    handle: swaggerUi,
  },
  {
    method: "GET",
    path: "/docs/{file}",
    about: "the files that /docs loads",
    type: "*/*",
    handle: (_dependencies, { req }) =>
      docsFile(req.param("file") ?? "", req.header("if-none-match")),
  },
  {
    method: "GET",
    path: livePath,
    about:
      "the console's data, with the reason for each part that is null; over a WebSocket, once a second",
    details:
      "It includes the latest elections, the store's size in `storage`, the roles that the contract grants in `contract.grants`, the leader's `failingEffects`, this node's `serviceFailures`, and recent latencies in `timings`. A WebSocket also gets it whenever the leader changes.",
    query: {
      member:
        "a member's wallet in lower case: returns that member's data, or null if it sends none",
    },
    handle: live,
  },
  {
    method: "GET",
    path: "/console/{file}",
    about: "the console's files",
    type: "*/*",
    handle: consoleFile,
  },
];

export async function statusResponse(
  { service, services, lastExit }: AppOptions,
  credentials: RequestCredentials,
): Promise<HttpResponse> {
  const status = service.status();
  const request = { service, route: "GET /status", credentials, status };
  const added = await computeAddedFields(services, request, status);
  const response = appendFields(jsonResponse(lastExit ? { ...status, lastExit } : status), added);
  return { ...response, body: `${response.body}\n` };
}

function appendFields(response: HttpResponse, fields: object): HttpResponse {
  return { ...response, body: joinJsonObjects(response.body, jsonResponse(fields).body) };
}

function members({ service }: AppOptions, { env }: Context): HttpResponse {
  const response = jsonResponse(service.members());
  if (findTunnel(getConnection(env?.incoming?.socket)) === null) return response;
  // The client library then stays with `connect`, and does not call the members' own endpoints.
  return { ...response, headers: { ...response.headers, "x-through-connect": "true" } };
}

async function token(
  { getTokenPicture }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  return jsonResponse({ image: await getTokenPicture(context.req.param("id") ?? "") });
}

function peers({ service }: AppOptions): HttpResponse {
  return jsonResponse(service.peers());
}

async function live({ service }: AppOptions, context: Context): Promise<HttpResponse> {
  const wallet = new URLSearchParams(getQueryString(context)).get("member");
  const isOwn = wallet === null || wallet === service.position().wallet;
  const report = isOwn ? service.live() : await service.peerReport(wallet);
  return jsonResponse(report && { ...report, reasons: explainNullFields(report) });
}

async function log(
  { service, services, jobs }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const query = readQuery(getQueryString(context), ["from", "limit"]);
  const limit = readInteger(query, "limit", { min: 1, max: 1_000, defaultValue: 100 });
  const latestPageStart = Math.max(1, (service.status().commitIndex ?? 0) - limit + 1);
  const from = readInteger(query, "from", {
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    defaultValue: latestPageStart,
  });
  const credentials = getCredentials(context);
  const mayRead = createReadFilter(await readCallerRights(service, credentials));
  const read = () => service.log(from, limit, mayRead);
  // Fields for clients of earlier systems are added only if the request has no parameters, as those clients send none.
  // The fields would make a large page a third larger.
  if (getQueryString(context) !== "") return jobs.inSteps(logSteps(read));
  const entries: LogRecord[] = [];
  const response = await jobs.inSteps(logSteps(read, (entry) => entries.push(entry)));
  const request = { service, route: "GET /log", credentials };
  return appendFields(response, await computeAddedFields(services, request, { entries }));
}

/**
 * Encodes a page of the log. The page ends early, after the entry that makes it exceed the store's maximum response
 * size.
 */
function* logSteps(read: () => LogPage, onEntry?: (entry: LogRecord) => void): Steps<HttpResponse> {
  const { entries, ...bounds } = read();
  const texts: string[] = [];
  let length = 0;
  for (const entry of entries) {
    const { body } = jsonResponse(entry);
    onEntry?.(entry);
    texts.push(body);
    length += body.length;
    if (length > rangeBytesMax) break;
    yield;
  }
  const response = jsonResponse(bounds);
  return { ...response, body: `{"entries":[${texts.join(",")}],${response.body.slice(1)}` };
}

async function receipt({ service }: AppOptions, context: Context): Promise<HttpResponse> {
  const index = parseLogIndex("index", context.req.param("index") ?? "");
  const credentials = getCredentials(context);
  const mayRead = createReadFilter(await readCallerRights(service, credentials));
  return jsonResponse(
    await service.receipt(index, mayRead).catch(createDenialHandler(credentials)),
  );
}

async function proof(
  dependencies: RouteDependencies,
  context: Context<Bindings>,
): Promise<HttpResponse> {
  const key = readBytesParameter(getQueryString(context), "key");
  if (isPrivateKey(key))
    throw invalid("key", "key: private keys have no proofs: expected a key that is not private");
  const isPublic = listKeysWithOption("provable", dependencies.services).some((keys) =>
    isWithin(key, keys),
  );
  if (!isPublic) await requireReadable(dependencies, context, key);
  const release = dependencies.proofShares.tryAcquire(getClientNetwork(context.env?.incoming));
  if (release === null) throw overloaded("too many proof requests are already in progress");
  const signed = await dependencies.service.proof(key).finally(release);
  // Check again, because the proof may be for a later state, in which this caller may no longer read the key.
  if (!isPublic) await requireReadable(dependencies, context, key);
  return dependencies.jobs(() => jsonResponse(toProofJson(signed)));
}

async function requireReadable(
  { service }: AppOptions,
  context: Context,
  key: Bytes,
  consistency: Consistency = "local",
): Promise<void> {
  const rights = await readCallerRights(service, getCredentials(context), consistency);
  if (createReadFilter(rights)(key)) return;
  const reason = `permission denied: ${quoted(Buffer.from(key, "latin1").toString())}`;
  createDenialHandler(getCredentials(context))(
    new CallError({ code: "command.denied", reason }, reason),
  );
}

async function health(
  { service, services, listCertificates }: AppOptions,
  context: Context,
): Promise<HttpResponse> {
  // Other parameters are ignored: monitors add parameters to bypass caches, and etcd monitors send etcd's parameters.
  const verbose = new URLSearchParams(getQueryString(context)).get("verbose");
  const isVerbose = verbose !== null && verbose !== "false" && verbose !== "0";
  const { away: outages, chain, attestation = null } = service.status();
  const verboseFields = isVerbose && {
    attestation,
    parts: await service.dependencyStatuses(),
    clock: service.clock(),
    channels: service.channelsHealth(),
    files: service.filesHealth(),
    space: getSpaceHealth(service.store),
    failingEffects: service.failingEffects(),
    serviceFailures: service.serviceFailures(),
    certificates: listCertificates?.(),
    services: services.filter(isActive).map(({ name }) => name),
  };
  const away = outages?.map(({ part }) => part);
  const storedView = chain.stored && { storedView: { ageMs: chain.ageMs } };
  const details = { ...(away && { away }), ...storedView, ...verboseFields };
  const currentHealth = service.health();
  if (!currentHealth.ok) {
    const { condition, waitingFor, isReady } = currentHealth;
    const fields = { ...details, condition, waitingFor, ...(isReady && { ready: true }) };
    throw new RequestError({ code: "node.unhealthy", details: fields }, currentHealth.reason);
  }
  const request = { service, route: "GET /health", credentials: getCredentials(context) };
  // The field `health` is for tools that monitor etcd.
  return jsonResponse(
    await withAddedFields(services, request, { ...currentHealth, health: "true", ...details }),
  );
}

/** A service without calls, daemons, timers or effects is inactive: it only reserves keys. */
const isActive = ({ calls, daemons, timers, effects }: AnyService): boolean =>
  calls.length + daemons.size + timers.size + effects.size > 0;

/** Report data has 64 bytes, and this boot's statement takes 32 of them. */
const nonceBytesMax = 32;

async function attestation(
  { service, shareQuote, unsharedQuotes }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const query = readQuery(getQueryString(context), ["nonce", "sharedNonce"]);
  const nonce = readHex(query, "nonce", nonceBytesMax);
  const sharedNonce = readHex(query, "sharedNonce", nonceBytesMax);
  const address = getClientNetwork(context.env?.incoming);
  if (nonce === null) {
    const presented =
      sharedNonce === null ? service.attestation(null) : shareQuote(sharedNonce, address);
    return jsonResponse(await presented);
  }
  if (sharedNonce !== null)
    throw invalid("sharedNonce", "expected nonce or sharedNonce, but not both");
  // With a name for each nonce, the requests of one address are served in the order of their arrival.
  const requester = { address, name: nonce, signal: context.req.raw.signal };
  return jsonResponse(await unsharedQuotes(requester, () => service.attestation(nonce)));
}

async function login(
  { service, login }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const names = ["address", "message", "signature"] as const;
  const body = await readBody(context.req.raw);
  const fields = await readStringFields(body, names, '{"address": "0x…"}');
  if (Object.keys(fields).length === 0) {
    // Only a certificate is accepted here, because a token must not be usable to obtain a newer token.
    const { socket } = getCredentials(context);
    const user = await findCertificateUser(service, socket);
    if (user !== null) {
      return jsonResponse({ token: await login.issueToken(user, getCertificateExpiryMs(socket)) });
    }
  }
  const { address = "", message, signature = "" } = fields;
  if (message !== undefined)
    return jsonResponse({ token: await login.verifyMessage(message, signature) });
  const site = context.req.header("origin") ?? new URL(context.req.url).origin;
  return jsonResponse({ message: login.createMessage(address, site) });
}

async function admission(
  { admission, admissionShares, jobs }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const body = await readBody(context.req.raw, proofBytesMax);
  const proof = await readFields(body, proofFields, "{}");
  if (Object.keys(proof).length === 0)
    return jsonResponse(await admission.createChallenge(getCredentials(context).socket));
  const release = admissionShares.tryAcquire(getClientNetwork(context.env?.incoming));
  if (release === null) throw overloaded("too many sign-ins are already in progress");
  // Parsing an event log takes milliseconds and the sender is not authenticated yet, so this goes through the job
  // queue.
  return jsonResponse(await jobs(() => admission.verifyProof(proof)).finally(release));
}

async function moveConnections(
  { admission }: RouteDependencies,
  context: Context,
): Promise<HttpResponse> {
  const body = await readBody(context.req.raw);
  const { connections: ids } = await readFields(body, ["connections"], '{"connections": ["…"]}');
  const isList = Array.isArray(ids) && ids.length <= connectionIdsMax;
  if (!isList || !ids.every((id) => typeof id === "string")) {
    const expected = `a list of at most ${connectionIdsMax} strings`;
    throw invalid("connections", `connections: expected ${expected}, got ${quoted(ids)}`);
  }
  const { socket } = getCredentials(context);
  return jsonResponse({ connections: await admission.moveConnections(socket, ids) });
}

async function appSecret({ service }: AppOptions, context: Context): Promise<HttpResponse> {
  const body = await readBody(context.req.raw);
  const example = '{"name": "postgres", "ticket": "…"}';
  const { name = "", ticket = "" } = await readStringFields(body, ["name", "ticket"], example);
  return jsonResponse({ secret: await service.appSecret(name, ticket) });
}

/** Maximum size of a workload's proof. Most of a proof is its event log. */
const proofBytesMax = 256 * 1_024;

async function metrics({ service }: AppOptions): Promise<HttpResponse> {
  return textResponse(await service.metrics());
}

/** OpenAPI documents, cached for each list of routes, because generating one takes tens of milliseconds. */
const descriptions = new WeakMap<RouteDependencies["endpoints"], HttpResponse>();

function openapi({ endpoints, service }: RouteDependencies): HttpResponse {
  const cached = descriptions.get(endpoints);
  if (cached !== undefined) return cached;
  const response = jsonResponse(describeApi(endpoints, service.status().node.version));
  descriptions.set(endpoints, response);
  return response;
}

function consoleFile(_dependencies: RouteDependencies, context: Context): HttpResponse {
  return consoleFileResponse(context.req.param("file") ?? "");
}

function list({ service, endpoints }: RouteDependencies, context: Context): HttpResponse {
  if (wantsPage(context.req.header("accept"))) {
    const tunnel = findTunnel(getConnection(context.env?.incoming?.socket));
    return consolePageResponse(service, tunnel !== null);
  }
  const rows = endpoints.map(({ method, path, about }) => ({ method, path, about }));
  return jsonResponse({ endpoints: rows });
}
