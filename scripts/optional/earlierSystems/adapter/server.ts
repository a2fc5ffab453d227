/**
 * The adapter's HTTP server. It executes the writes of VeriFrame and Fog Compute clients, and forwards reads to a
 * member.
 *
 * Safety assumes: anything that can reach this machine's loopback may use the key, except for web pages.
 */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage, Server } from "node:http";
import type { Duplex } from "node:stream";
import { createAdaptorServer } from "@hono/node-server";
import { type Context, Hono, type HonoRequest } from "hono";
import { cors } from "hono/cors";
import { WebSocket, WebSocketServer } from "ws";
import { CallError, RefusedError } from "../../../../node/client/errors.ts";
import { readBody } from "../../../../node/src/http/message/body.ts";
import { JsonError } from "../../../../node/src/http/message/parse.ts";
import { problemResponse, RequestError } from "../../../../node/src/http/message/problem.ts";
import { inBothCases } from "../../../../node/src/http/routes/snakeCaseResponses.ts";
import { clientHeaders } from "../../../../node/src/lib/httpRequest.ts";
import { MemberError, type OpenMembers, openMembers } from "../../../clusterAccess/members.ts";
import { memberUrl } from "../../../clusterAccess/request.ts";
import { defaultTransport } from "../../../clusterAccess/transport.ts";
import { UsageError } from "../../../lib/command.ts";
import { describeError } from "../../../lib/failure.ts";
import type { Extension, Forward, ForwardTarget } from "./extension.ts";
import { parseBody, refuse } from "./fields.ts";
import { isLegacyPath, toLegacyResponse } from "./legacyResponses.ts";
import { findList, type RequestInput, readList } from "./lists.ts";
import type { Program } from "./program.ts";
import type { WriteHandler } from "./writes.ts";

export type ServerOptions = Program & {
  readonly members: readonly string[];
  readonly token?: string;
  /** The origins whose web pages may call the adapter. */
  readonly origin: readonly string[];
  /** The address of the adapter's key. */
  readonly address: string;
  readonly writes: Readonly<Record<string, WriteHandler>>;
  /** The routes and responses that only one system's clients use. */
  readonly extensions?: readonly Extension[];
  /** Called when the worker that uses the adapter's key polls for jobs. */
  readonly onPoll: () => Promise<void>;
  readonly stopSignal: AbortSignal;
};

type ServerContext = ServerOptions & { readonly failover: OpenMembers };

const availablePath = "/api/v1/jobs/available";
const bodyBytesMax = 65_536;
const responseMsMax = 10_000;
const unsentBytesMax = 1_048_576;

export function createServer(settings: ServerOptions): Server {
  const failover = openMembers(settings.members, { discovers: true });
  const options: ServerContext = { ...settings, failover };
  const app = new Hono({ strict: false });
  app.use((context, next) => {
    const refusal = checkOrigin(options, (name) => context.req.header(name));
    return refusal === null ? next() : refuse(403, "request.origin", refusal);
  });
  app.use(cors({ origin: [...options.origin], credentials: true }));
  const forwardFor: Forward = (context, target) =>
    context.req.path === availablePath
      ? listAvailableJobs(options, context, target?.search)
      : forward(options, context, target);
  const writes = { ...options.writes };
  for (const extension of options.extensions ?? []) {
    extension.addRoutes(app, forwardFor);
    Object.assign(writes, extension.writes);
  }
  for (const [route, write] of Object.entries(writes)) {
    const [method = "", path = ""] = route.split(" ");
    app.on(method, path, async ({ req }) => {
      const client = { authorization: req.header("authorization"), disconnected: req.raw.signal };
      const input = { ...req.query(), ...parseBody(await readBody(req.raw, bodyBytesMax)) };
      // An empty header is not a key.
      const key = req.header("idempotency-key") || undefined;
      const result = await write(input, req.param("id") ?? "", key, client);
      return Response.json(await convertResponse(options, req.path, result));
    });
  }
  app.get(availablePath, (context) => listAvailableJobs(options, context));
  // Events have no time, so the statistics cover all of them, whatever `hours` asks for.
  app.get("/api/v1/events/summary/stats", (context) => forward(options, context, { search: "" }));
  app.get("/api/v1/events", (context) => forward(options, context, eventsOverrides(context)));
  app.get("*", (context) => forward(options, context));
  // These POST requests only read.
  app.post("/api/:what{nodes|jobs}/query", (context) => forward(options, context));
  app.notFound(({ req }) => {
    const expected = `expected a member for it, or one of ${Object.keys(writes).join(", ")}`;
    return refuse(
      404,
      "call.unknown",
      `the adapter does not sign ${req.method} ${req.path}: ${expected}`,
    );
  });
  app.onError(toErrorResponse);
  const server = createAdaptorServer({ fetch: app.fetch, overrideGlobalObjects: false }) as Server;
  const sockets = new WebSocketServer({ noServer: true, maxPayload: 1_024 });
  // Open WebSockets would keep the process from ending.
  options.stopSignal.addEventListener("abort", () => {
    server.close().closeAllConnections();
    for (const client of sockets.clients) client.terminate();
  });
  return server.on("upgrade", (...input) => relay(options, sockets, ...input));
}

async function convertResponse({ extensions = [] }: ServerContext, path: string, body: unknown) {
  for (const extension of extensions) {
    const converted = await extension.convertResponse(path, body);
    if (converted !== undefined) return converted;
  }
  return toLegacyResponse(path, body);
}

/**
 * Browsers name a page's site in `Origin`, or else indicate in `Sec-Fetch-Site` that a page sent the request. A `Host`
 * other than localhost means that somebody has pointed a DNS name at this machine (DNS rebinding).
 *
 * @returns the reason for refusing the request, or null if it is admitted
 */
function checkOrigin(
  { origin: origins }: ServerOptions,
  header: (name: string) => string | undefined,
): string | null {
  if (!/^(localhost|127\.0\.0\.1)(:\d+)?$/i.test(header("host") ?? "")) {
    return "Host: expected localhost or 127.0.0.1";
  }
  const [origin, site = "none"] = [header("origin"), header("sec-fetch-site")];
  const isAdmitted = origin === undefined ? site === "none" : origins.includes(origin);
  return isAdmitted
    ? null
    : "the request comes from a web page: expected one of the adapter's --origin";
}

/** Legacy clients read the `detail` field, and only if the content type is `application/json`. */
function toErrorResponse(error: Error): Response {
  if (error instanceof RequestError) {
    const { status, body } = problemResponse(error);
    return Response.json(JSON.parse(body), { status });
  }
  const isInvalid = error instanceof UsageError || error instanceof JsonError;
  const outcome = error instanceof CallError ? error.outcome : "indefinite";
  const fallbackProblem = isInvalid
    ? { status: 400, code: "request.invalid", outcome: "definite" }
    : { status: 502, code: "adapter.failed", outcome };
  const problem = {
    detail: error.message,
    ...(error instanceof RefusedError ? error.problem : fallbackProblem),
  };
  return Response.json(problem, { status: problem.status });
}

/**
 * The client's worker always runs the same program, whichever program a job names. So only the jobs for that program
 * are listed.
 */
async function listAvailableJobs(
  options: ServerContext,
  context: Context,
  search = new URL(context.req.url).search,
): Promise<Response> {
  const query = new URLSearchParams(search);
  const worker = query.get("worker_address") ?? query.get("worker");
  if (worker?.toLowerCase() === options.address) await options.onPoll();
  const program = options.image ?? options.module;
  const isWanted = ({ image, module }: Program) =>
    program === undefined || program === (image ?? module);
  const prepare = (jobs: readonly Program[]) => jobs.filter(isWanted);
  return await forward(options, context, { search, prepare });
}

const chainFilters = ["source", "contract_address", "from_block", "to_block"];

/** VeriFrame's events of jobs and workers happen in the cluster. Only a query with a chain filter gets the chain's events. */
function eventsOverrides({ req }: Context): ForwardTarget {
  const { searchParams } = new URL(req.url);
  if (!chainFilters.some((name) => searchParams.has(name))) searchParams.set("source", "cluster");
  return { path: "/api/v1/events", search: `?${searchParams}` };
}

async function forward(
  options: ServerContext,
  { req }: Context,
  target: ForwardTarget = {},
): Promise<Response> {
  const requestUrl = new URL(req.url);
  const { path = requestUrl.pathname, search = requestUrl.search, prepare } = target;
  const body = req.method === "POST" ? await readBody(req.raw, bodyBytesMax) : null;
  const send = (input: RequestInput) => sendToMembers(options, req, path, input);
  const list = findList(req.path);
  const response = await (list === undefined
    ? send({ search, body })
    : readList(list, { search, body }, send, prepare));
  const { status, ok } = response;
  const type = response.headers.get("content-type") ?? "application/octet-stream";
  if (!type.includes("json") || !isLegacyPath(req.path)) {
    // Otherwise nginx holds event streams back.
    const responseHeaders = { "content-type": type, "x-accel-buffering": "no" };
    return new Response(response.body, { status, headers: responseHeaders });
  }
  const responseBody: unknown = await response.json();
  return Response.json(ok ? await convertResponse(options, req.path, responseBody) : responseBody, {
    status,
  });
}

/** Sends a client's request to one member after another, until one can serve it. A request with a body is a POST. */
async function sendToMembers(
  { failover, token }: ServerContext,
  req: HonoRequest,
  path: string,
  { search, body }: RequestInput,
): Promise<Response> {
  const headers = {
    accept: req.header("accept") ?? "*/*",
    "content-type": "application/json",
    ...(token !== undefined && { authorization: token }),
    // A member that fails to respond may have executed the write. The next member must not execute it again.
    ...(body !== null && { "idempotency-key": req.header("idempotency-key") || randomUUID() }),
  };
  const init = body === null ? {} : { method: "POST", body };
  /** The 503 responses received so far. The client gets the last one if no member can serve the request. */
  const unavailable: Response[] = [];

  async function sendToMember(member: string, unhealthy: AbortSignal): Promise<Response> {
    // Only the wait for the headers is limited: a stream or a file may take longer.
    const timeout = new AbortController();
    const timer = setTimeout(
      () => timeout.abort(new Error("the request timed out")),
      responseMsMax,
    );
    const signal = AbortSignal.any([timeout.signal, unhealthy]);
    try {
      const url = memberUrl(member, path + search);
      const response = await defaultTransport.fetch(url, { ...init, headers, signal });
      if (response.status >= 300 && response.status < 400) {
        await response.body?.cancel();
        throw new Error("unexpected redirect");
      }
      if (response.status !== 503) return abortWhenUnhealthy(response, member, failover);
      unavailable.push(new Response(await response.arrayBuffer(), response));
      throw new Error("status 503");
    } catch (cause) {
      throw new MemberError(`${member}: ${describeError(cause)}`, { cause, isTemporary: false });
    } finally {
      clearTimeout(timer);
    }
  }

  return await failover.send(sendToMember).catch((cause: unknown) => {
    const lastUnavailable = unavailable.at(-1);
    if (lastUnavailable !== undefined) return lastUnavailable;
    throw new Error(`no member responded: ${describeError(cause)}`, { cause });
  });
}

/** Aborts an event stream when its member becomes unhealthy, so that the client reconnects. */
function abortWhenUnhealthy(response: Response, member: string, failover: OpenMembers): Response {
  const isStream = response.headers.get("content-type")?.startsWith("text/event-stream");
  if (response.body === null || isStream !== true) return response;
  const { signal, stop } = failover.watch(member);
  const { readable, writable } = new TransformStream();
  void response.body.pipeTo(writable, { signal }).then(stop, stop);
  return new Response(readable, response);
}

/** Relays a member's WebSocket until that member becomes unhealthy. */
function relay(
  options: ServerContext,
  sockets: WebSocketServer,
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
): void {
  const { failover, token } = options;
  const { url = "" } = request;
  const rejectUpgrade = (status: string) =>
    socket.end(`HTTP/1.1 ${status}\r\nconnection: close\r\n\r\n`);
  socket.on("error", () => socket.destroy());
  const refusal = checkOrigin(options, (name) => request.headers[name]?.toString());
  if (refusal !== null || !/^\/[^#]*$/.test(url)) return void rejectUpgrade("403 Forbidden");
  const headers = { ...clientHeaders, ...(token !== undefined && { authorization: token }) };
  const clientClosed = new AbortController();
  socket.once("close", () => clientClosed.abort());

  async function connectToMember(member: string, signal: AbortSignal): Promise<void> {
    const source = new WebSocket(memberUrl(member, url), {
      headers,
      handshakeTimeout: responseMsMax,
    });
    source.on("error", () => source.terminate());
    // The member's first message may arrive together with the handshake, so the listeners must be added here, not after
    // the promise resolves.
    source.once("open", () => {
      const health = failover.watch(member);
      health.signal.addEventListener("abort", () => source.terminate());
      source.once("close", health.stop);
      socket.once("close", () => source.terminate());
      sockets.handleUpgrade(request, socket, head, (client) => forwardMessages(source, client));
    });
    await once(source, "open", { signal }).catch((cause: unknown) => {
      source.terminate();
      throw new MemberError(`${member}: ${describeError(cause)}`, { cause, isTemporary: false });
    });
  }

  failover
    .send(connectToMember, { signal: clientClosed.signal })
    .catch(() => rejectUpgrade("502 Bad Gateway"));
}

function forwardMessages(source: WebSocket, client: WebSocket): void {
  client.on("error", () => client.terminate());
  source.once("close", () => client.close());
  source.on("message", (data) => {
    try {
      client.send(JSON.stringify(inBothCases(JSON.parse(String(data)))));
      if (client.bufferedAmount > unsentBytesMax) client.terminate();
    } catch {
      client.terminate();
    }
  });
}
