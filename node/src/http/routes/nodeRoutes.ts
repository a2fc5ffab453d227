/** The node's own routes, one row each. The short handlers are here, and the others in the files `…Handlers.ts`. */

import type { Context } from "hono";
import { explainNullFields } from "../../runtime/report/live.ts";
import { sumPeerTraffic } from "../../runtime/report/peerTotals.ts";
import { renewalPath } from "../credentials/connectionId.ts";
import { type HttpResponse, jsonResponse, textResponse } from "../message/response.ts";
import { getConnection } from "../streamSocket.ts";
import { findTunnel } from "../tunnelProtocol.ts";
import { consoleFileResponse, consolePageResponse, wantsPage } from "./console.ts";
import { docsFile, swaggerUi } from "./docs.ts";
import {
  type AppOptions,
  type Endpoint,
  getCredentials,
  getQueryString,
  type RouteDependencies,
} from "./endpoint.ts";
import { attestation, log, proof, receipt } from "./evidenceHandlers.ts";
import { livePath } from "./live.ts";
import { describeApi } from "./openapi.ts";
import { admission, appSecret, login, moveConnections, proofFields } from "./signInHandlers.ts";
import { health, statusResponse } from "./statusHandlers.ts";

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
      "It includes the latest elections, the store's size in `storage`, the roles that the contract grants in `contract.grants`, the leader's `failingEffects`, this node's `serviceFailures`, its `refusals` for load, and recent latencies in `timings`. A WebSocket also gets it whenever the leader changes.",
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

async function metrics({ service }: AppOptions): Promise<HttpResponse> {
  return textResponse(await service.metrics());
}

/** OpenAPI documents, cached for each list of routes, because generating one takes tens of milliseconds. */
const descriptions = new WeakMap<RouteDependencies["endpoints"], HttpResponse>();

function openapi({ endpoints, service }: RouteDependencies): HttpResponse {
  return descriptions.getOrInsertComputed(endpoints, () =>
    jsonResponse(describeApi(endpoints, service.status().node.version)),
  );
}

function consoleFile(_dependencies: RouteDependencies, context: Context): HttpResponse {
  return consoleFileResponse(context.req.param("file") ?? "");
}

function list(dependencies: RouteDependencies, context: Context): HttpResponse {
  if (wantsPage(context.req.header("accept"))) {
    const tunnel = findTunnel(getConnection(context.env?.incoming?.socket));
    return consolePageResponse(dependencies, tunnel !== null);
  }
  const rows = dependencies.endpoints.map(({ method, path, about }) => ({ method, path, about }));
  return jsonResponse({ endpoints: rows });
}
