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
import { rangeBytesMax } from "../../stateMachine/limits.ts";
import { type Bytes, isWithin } from "../../store/bytes.ts";
import type { Steps } from "../../store/steps.ts";
import { createDenialHandler, createReadFilter, readCallerRights } from "../auth/caller.ts";
import { getClientNetwork } from "../clientAddress.ts";
import { findCertificateUser, getCertificateExpiryMs } from "../credentials/certificate.ts";
import { type Answer, answerJson, answerText } from "../message/answer.ts";
import { readBody } from "../message/body.ts";
import { readFields, readTexts } from "../message/jsonBody.ts";
import { RequestError } from "../message/problem.ts";
import { bytesIn, hex, position, readQuery, wholeNumber } from "../message/query.ts";
import { computeAddedFields, withAddedFields } from "./addedFields.ts";
import { answerFile, answerPage, wantsPage } from "./console.ts";
import { docsFile, swaggerUi } from "./docs.ts";
import {
  type AppOptions,
  type Bindings,
  type Endpoint,
  type Parts,
  searchOf,
  shownIn,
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
    handle: status,
  },
  {
    method: "GET",
    path: "/members",
    about: "the members, as this node sees them",
    handle: members,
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
    handle: ({ service }) => answerJson(sumPeerTraffic(service.peers())),
  },
  {
    method: "GET",
    path: "/transactions",
    about: "the last 100 transactions of this node's wallet since its start, newest first",
    handle: ({ service }) => answerJson(service.transactions()),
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
      "proves an entry; 404 receipt.notYet until a checkpoint covers it, 410 receipt.compacted once only the snapshot holds it",
    handle: receipt,
  },
  {
    method: "GET",
    path: "/proof",
    about: "proves what a key holds; ?key=",
    query: { key: "a key of the store; write bytes that are not text as `%ff`" },
    handle: proof,
  },
  {
    method: "GET",
    path: "/health",
    about: "200 while in touch with the cluster; `away` names parts that do not answer; ?verbose",
    query: {
      verbose: "adds the services, the clock, and each part with since when and what it affects",
    },
    handle: health,
  },
  {
    method: "GET",
    path: "/attestation",
    about: "this node's quote, and all that is needed to verify it; ?nonce=hex",
    query: { nonce: "up to 32 bytes of hex, which the quote then holds" },
    handle: attestation,
  },
  {
    method: "POST",
    path: "/login",
    about: 'signs in with a wallet: {"address"} gives a message; it and its "signature", a token',
    body: {
      address: "the wallet's: the answer has a `message` to sign",
      message: "as it was given",
      signature: "the wallet's, over the message (EIP-191, or EIP-1271 for a contract)",
    },
    handle: login,
  },
  {
    method: "POST",
    path: "/admission",
    about: "signs in a workload by its quote: {} gives a nonce; a proof over it, a certificate",
    body: {
      ...Object.fromEntries(proofFields.map((name) => [name, "as /attestation has it"])),
      user: "members/app, for a program in a member's CVM; without it APP_ID/COMPOSE_HASH",
    },
    handle: admission,
  },
  { method: "GET", path: "/metrics", about: "for Prometheus", type: "text/plain", handle: metrics },
  { method: "GET", path: "/openapi.json", about: "all routes as OpenAPI 3.1", handle: openapi },
  {
    method: "GET",
    path: "/docs",
    about: "all routes, to read and to try out",
    type: "text/html",
    handle: swaggerUi,
  },
  {
    method: "GET",
    path: "/redoc",
    about: "another name of /docs",
    type: "text/html",
    handle: swaggerUi,
  },
  {
    method: "GET",
    path: "/docs/{file}",
    about: "the files that /docs loads",
    type: "*/*",
    handle: (_parts, { req }) => docsFile(req.param("file") ?? "", req.header("if-none-match")),
  },
  {
    method: "GET",
    path: livePath,
    about:
      "the console's data, with the reason for each part that is null; over a WebSocket, once a second",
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

async function status({ service, services }: AppOptions, context: Context): Promise<Answer> {
  const request = { service, route: "GET /status", shown: shownIn(context) };
  return answerJson(await withAddedFields(services, request, service.status()));
}

function members({ service }: AppOptions): Answer {
  return answerJson(service.members());
}

function peers({ service }: AppOptions): Answer {
  return answerJson(service.peers());
}

function live({ service }: AppOptions): Answer {
  const report = service.live();
  return answerJson({ ...report, reasons: explainNullFields(report) });
}

async function log({ service, services, jobs }: Parts, context: Context): Promise<Answer> {
  const query = readQuery(searchOf(context), ["from", "limit"]);
  const limit = wholeNumber(query, "limit", { min: 1, max: 1_000, otherwise: 100 });
  const latest = Math.max(1, (service.status().commitIndex ?? 0) - limit + 1);
  const from = wholeNumber(query, "from", {
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    otherwise: latest,
  });
  const shown = shownIn(context);
  const mayRead = createReadFilter(await readCallerRights(service, shown));
  const read = () => service.log(from, limit, mayRead);
  // Clients of earlier systems send no parameters. Their fields would make a large page a third larger.
  if (searchOf(context) !== "") return jobs.inSteps(logSteps(read));
  const entries: LogRecord[] = [];
  const answer = await jobs.inSteps(logSteps(read, (entry) => entries.push(entry)));
  const request = { service, route: "GET /log", shown };
  const added = answerJson(await computeAddedFields(services, request, { entries })).body;
  if (added === "{}") return answer;
  return { ...answer, body: `${answer.body.slice(0, -1)},${added.slice(1)}` };
}

/** A page ends early, after the entry with which it has grown as long as the longest answer of the store. */
function* logSteps(read: () => LogPage, onEntry?: (entry: LogRecord) => void): Steps<Answer> {
  const { entries, ...bounds } = read();
  const texts: string[] = [];
  let length = 0;
  for (const entry of entries) {
    const { body } = answerJson(entry);
    onEntry?.(entry);
    texts.push(body);
    length += body.length;
    if (length > rangeBytesMax) break;
    yield;
  }
  const answer = answerJson(bounds);
  return { ...answer, body: `{"entries":[${texts.join(",")}],${answer.body.slice(1)}` };
}

async function receipt({ service }: AppOptions, context: Context): Promise<Answer> {
  const index = position("index", context.req.param("index") ?? "");
  const shown = shownIn(context);
  const mayRead = createReadFilter(await readCallerRights(service, shown));
  return answerJson(await service.receipt(index, mayRead).catch(createDenialHandler(shown)));
}

async function proof(parts: Parts, context: Context<Bindings>): Promise<Answer> {
  const key = bytesIn(searchOf(context), "key");
  const isOpen = listKeysWithOption("provable", parts.services).some((keys) => isWithin(key, keys));
  if (!isOpen) await requireReadable(parts, context, key);
  const leave = parts.proofShares.take(getClientNetwork(context.env?.incoming));
  if (leave === null) throw overloaded("too many proofs are asked for already");
  const signed = await parts.service.proof(key).finally(leave);
  // The proof may be of a later moment, when this caller may no longer read the key.
  if (!isOpen) await requireReadable(parts, context, key);
  return parts.jobs(() => answerJson(toProofJson(signed)));
}

async function requireReadable(
  { service }: AppOptions,
  context: Context,
  key: Bytes,
  consistency: Consistency = "local",
): Promise<void> {
  const rights = await readCallerRights(service, shownIn(context), consistency);
  if (createReadFilter(rights)(key)) return;
  const reason = `permission denied: ${quoted(Buffer.from(key, "latin1").toString())}`;
  createDenialHandler(shownIn(context))(new CallError({ code: "command.denied", reason }, reason));
}

async function health({ service, services }: AppOptions, context: Context): Promise<Answer> {
  // Other parameters are ignored: monitors add some to get past caches, and etcd's have their own.
  const verbose = new URLSearchParams(searchOf(context)).get("verbose");
  const isVerbose = verbose !== null && verbose !== "false" && verbose !== "0";
  const details = isVerbose && {
    parts: await service.parts(),
    clock: service.clock(),
    services: services.filter(isAtWork).map(({ name }) => name),
  };
  const away = service.status().away?.map(({ part }) => part);
  const more = { ...(away && { away }), ...details };
  const now = service.health();
  if (!now.ok) throw new RequestError({ code: "node.unhealthy", more }, now.reason);
  const request = { service, route: "GET /health", shown: shownIn(context) };
  // The field `health` is for monitors of etcd.
  return answerJson(await withAddedFields(services, request, { ...now, health: "true", ...more }));
}

/** Others only reserve keys. */
const isAtWork = ({ calls, daemons, timers, effects }: AnyService): boolean =>
  calls.length + daemons.size + timers.size + effects.size > 0;

/** Report data has 64 bytes, and this boot's statement takes 32 of them. */
const nonceBytesMax = 32;

async function attestation({ service }: AppOptions, context: Context): Promise<Answer> {
  const query = readQuery(searchOf(context), ["nonce"]);
  return answerJson(await service.attestation(hex(query, "nonce", nonceBytesMax)));
}

async function login({ service, login }: Parts, context: Context): Promise<Answer> {
  const names = ["address", "message", "signature"] as const;
  const body = await readBody(context.req.raw);
  const given = await readTexts(body, names, '{"address": "0x…"}');
  if (Object.keys(given).length === 0) {
    // Only a certificate is accepted here, because a token must not prolong itself.
    const { socket } = shownIn(context);
    const user = await findCertificateUser(service, socket);
    if (user !== null) {
      return answerJson({ token: await login.issueToken(user, getCertificateExpiryMs(socket)) });
    }
  }
  const { address = "", message, signature = "" } = given;
  if (message !== undefined) return answerJson({ token: await login.accept(message, signature) });
  const site = context.req.header("origin") ?? new URL(context.req.url).origin;
  return answerJson({ message: login.offer(address, site) });
}

async function admission({ admission, jobs }: Parts, context: Context): Promise<Answer> {
  const body = await readBody(context.req.raw, proofBytesMax);
  const proof = await readFields(body, proofFields, "{}");
  if (Object.keys(proof).length === 0) return answerJson(admission.offer());
  // Reading an event log takes milliseconds, before anything is known about the sender.
  return answerJson(await jobs(() => admission.accept(proof)));
}

/** Most of a proof is the event log. */
const proofBytesMax = 256 * 1_024;

async function metrics({ service }: AppOptions): Promise<Answer> {
  return answerText(await service.metrics());
}

/** Cached for each list of routes: a description takes some ten milliseconds to make. */
const descriptions = new WeakMap<Parts["endpoints"], Answer>();

function openapi({ endpoints, service }: Parts): Answer {
  const known = descriptions.get(endpoints);
  if (known !== undefined) return known;
  const made = answerJson(describeApi(endpoints, service.status().node.version));
  descriptions.set(endpoints, made);
  return made;
}

function consoleFile(_parts: Parts, context: Context): Answer {
  return answerFile(context.req.param("file") ?? "");
}

function list({ service, endpoints }: Parts, context: Context): Answer {
  if (wantsPage(context.req.header("accept"))) return answerPage(service);
  const rows = endpoints.map(({ method, path, about }) => ({ method, path, about }));
  return answerJson({ endpoints: rows });
}
