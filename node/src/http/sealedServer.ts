/**
 * Serves `/sealed` on the public port: this member's key, and the calls that pages encrypt to it.
 *
 * Safety assumes: the gateway reads and changes everything outside the seal. So the outer response to a call that was
 * decrypted is always the same, and nothing about that call goes into its headers or into the public metrics.
 *
 * Anyone can make a member decrypt. So requests wait in a fair queue, which gets a part of each turn of the event loop.
 */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { service as defineService } from "../framework/service.ts";
import { createOverloadError } from "../runtime/calls/calls.ts";
import { createCommandBudget } from "../runtime/calls/commandBudget.ts";
import { clientMsMax, clientWork } from "../runtime/lib/clientWork.ts";
import { sealResponse } from "../sealed/call.ts";
import { chunkedResponseType, openChunkedRequest } from "../sealed/chunks.ts";
import { type Exchange, sealedBytesMax } from "../sealed/encapsulation.ts";
import { createKeyRing } from "../sealed/keyRing.ts";
import { sealedKeyPurpose } from "../sealed/keyStatement.ts";
import { createTickets } from "../sealed/tickets.ts";
import { handleError } from "./app.ts";
import { getClientNetwork } from "./clientAddress.ts";
import type { ListenerOptions } from "./listener.ts";
import { createFairQueue } from "./load/fairQueue.ts";
import type { Connections } from "./load/slowReaders.ts";
import { tooLarge } from "./message/body.ts";
import { RequestError } from "./message/problem.ts";
import { writeResponse } from "./message/requestId.ts";
import { jsonResponse } from "./message/response.ts";
import type { AppOptions } from "./routes/endpoint.ts";
import { sealedPath } from "./routes/table.ts";
import { createSealedApp, type InnerResponse } from "./sealedApp.ts";

/** As many as the port has connections for short calls in a CVM. The last request waits for less than a second. */
const waitingMax = 1_024;
/** Each call counts as at least this large, so that the budget of bytes also limits the number of calls. */
const callBytesMin = 16_384;
const noStore = { "cache-control": "no-store" };
/** The last two ask proxies to pass on each chunk at once. */
const outerHeaders = {
  ...noStore,
  "content-type": chunkedResponseType,
  incremental: "?1",
  "x-accel-buffering": "no",
};
const refusals = {
  unknown: `the body: expected a request that is sealed to the key of GET ${sealedPath}`,
  repeated: "the body: this member has received the same request before",
};

export type SealedServer = (response: ServerResponse, connections: Connections) => Promise<void>;

export function createSealedServer(options: AppOptions & ListenerOptions): SealedServer {
  const { service, count, log } = options;
  const ring = createKeyRing(() => performance.now(), openChunkedRequest);
  const signer = { ...defineService("sealed", {}), name: sealedKeyPurpose };
  const tickets = createTickets(() => performance.now());
  const serveInner = createSealedApp(options, {
    isFresh: tickets.isFresh,
    getSecrets: () => service.getServiceContext(signer),
  });
  const queue = createFairQueue(waitingMax, "sealedCalls");
  const budget = createCommandBudget();
  let sliceEndsMs = 0;

  async function open(sealed: Uint8Array) {
    if (performance.now() > sliceEndsMs)
      sliceEndsMs = await clientWork.runLater(() => performance.now() + clientMsMax / 2);
    return await ring.open(sealed);
  }

  async function sendKey(response: ServerResponse): Promise<void> {
    const key = await ring.statement(service.getServiceContext(signer));
    writeResponse(response, jsonResponse({ ...key, ticket: tickets.issue() }), noStore);
  }

  async function serveCall(response: ServerResponse, connections: Connections): Promise<void> {
    const { req: request } = response;
    // No browser pipelines. Otherwise one connection could hold many places in the queue, and many streams.
    if (response.socket === null)
      throw createOverloadError("this connection has another request in progress");
    const signal = signalDisconnect(response);
    const sealed = await readSealedBody(request);
    const bytes = Math.max(sealed.length, callBytesMin);
    budget.reserve(bytes);
    try {
      const name = String(request.socket.remotePort);
      const opened = await queue({ address: getClientNetwork(request), name, signal }, () =>
        open(sealed),
      );
      if (typeof opened === "string")
        throw new RequestError({ code: "request.invalid", name: "body" }, refusals[opened]);
      const inner = await serveInner(opened.request, request.socket, signal);
      response.writeHead(200, outerHeaders);
      // The budget is released now, because a stream may stay open for days.
      void sendSealed({ response, connections, signal }, opened.exchange, inner, options);
    } finally {
      budget.release(bytes);
    }
  }

  return async (response, connections) => {
    try {
      await (response.req.method === "POST" ? serveCall(response, connections) : sendKey(response));
    } catch (error) {
      writeResponse(response, handleError(log, sealedPath, error, response));
    }
    count("http_requests_total", { path: sealedPath, status: String(response.statusCode) });
  };
}

/** The listener lives as long as a stream. Inside `serveCall`, its closure would keep the request in memory. */
function signalDisconnect(response: ServerResponse): AbortSignal {
  const disconnected = new AbortController();
  response.once("close", () => response.writableFinished || disconnected.abort());
  return disconnected.signal;
}

/** @throws RequestError request.tooLarge, request.malformed */
async function readSealedBody(request: IncomingMessage): Promise<Uint8Array> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const piece of request.iterator({ destroyOnReturn: false })) {
      bytes += piece.length;
      if (bytes > sealedBytesMax) break;
      pieces.push(piece);
    }
  } catch {
    throw new RequestError({ code: "request.malformed" }, "the body: it was cut off");
  }
  if (bytes > sealedBytesMax) throw tooLarge(sealedBytesMax);
  return Buffer.concat(pieces);
}

type Outer = {
  readonly response: ServerResponse;
  readonly connections: Connections;
  /** Aborted if the connection is lost. */
  readonly signal: AbortSignal;
};

/** After any failure the last chunk is missing, so the page cannot take a part for the whole. */
async function sendSealed(
  { response, connections, signal }: Outer,
  exchange: Exchange,
  { head, body }: InnerResponse,
  { limits }: ListenerOptions,
): Promise<void> {
  try {
    for await (const chunks of sealResponse(exchange, head, body)) {
      const hasRoom = response.write(chunks);
      connections.recordResponse(chunks.length);
      if (hasRoom) continue;
      const stalled = setTimeout(
        () => connections.drop(response.req.socket, "stalled"),
        limits.readTimeoutMs,
      );
      await once(response, "drain", { signal }).finally(() => clearTimeout(stalled));
    }
    response.end();
  } catch {
    response.destroy();
  }
}
