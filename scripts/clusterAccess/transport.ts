/**
 * The HTTP transport of all commands. It sends each request once to one node, and does not follow redirects.
 * The client library chooses the node, and retries the requests that are safe to retry.
 */
import type { IncomingMessage } from "node:http";
import { Agent } from "node:https";
import type { Duplex } from "node:stream";
import { openRequest, type RequestOptions } from "../../node/src/lib/httpRequest.ts";
import { waitForResponse } from "../../node/src/lib/httpResponse.ts";
import { connectTls, type TlsOptions } from "./tls.ts";

export type TransportOptions = TlsOptions & {
  /**
   * Whether later requests reuse a TLS connection. Otherwise each request has a new handshake, which checks the node's
   * key again.
   */
  readonly keepAlive?: boolean;
  /** How long such a connection is kept while it is idle. */
  readonly idleMs?: number;
};

export type HttpRequest = {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | undefined;
  /** Aborts the handshake, the request and the reading of the response. */
  readonly signal?: AbortSignal | undefined;
};

export type Transport = {
  /**
   * Resolves once the response's headers have arrived.
   * @throws PinMismatchError; the socket's error; the signal's abort reason
   */
  send(url: URL, request: HttpRequest): Promise<IncomingMessage>;
  /** Wraps `send` in the standard `fetch` interface, which the client library expects. */
  readonly fetch: typeof fetch;
  /** Closes the TLS connections. Idle connections do not keep the process running. */
  close(): void;
};

/** The HTTP agent passes a request's options to `createConnection` when it needs a new connection. */
type SecureRequestOptions = RequestOptions & {
  readonly openSocket?: () => Promise<Duplex>;
};

/** Shorter than the keep-alive timeout of a Node.js server. */
const idleTimeoutMs = 4_000;
const statusesWithoutBody = [204, 205, 304];

export function createTransport({
  keepAlive = false,
  idleMs = idleTimeoutMs,
  ...tls
}: TransportOptions): Transport {
  // Each transport has its own pool, so a connection is never reused for another pin.
  const agent = new Agent({ keepAlive, timeout: idleMs });
  agent.createConnection = (options, done) => {
    const { openSocket } = options as SecureRequestOptions;
    // The agent ignores the socket argument if it gets an error.
    const fail = done as (error: Error) => void;
    void openSocket?.().then((socket) => done?.(null, socket), fail);
    return undefined;
  };

  async function send(url: URL, request: HttpRequest): Promise<IncomingMessage> {
    const { method = "GET", headers, body, signal } = request;
    signal?.throwIfAborted();
    // For DELETE, node:http would send the body with neither a length nor chunked encoding.
    const length = body === undefined ? {} : { "content-length": Buffer.byteLength(body) };
    const options = { method, headers: { ...headers, ...length }, signal };
    const secureOptions: SecureRequestOptions = {
      ...options,
      agent,
      openSocket: async () => (await connectTls(url, { ...tls, signal })).setNoDelay(),
    };
    const outgoing = openRequest(url, url.protocol === "https:" ? secureOptions : options);
    return waitForResponse(outgoing.end(body)).catch((error: unknown) => {
      throw signal?.aborted === true ? signal.reason : error;
    });
  }

  return {
    send,
    async fetch(input, init) {
      const url = new URL(input instanceof Request ? input.url : input);
      // A Request refuses a URL with a password, so it gets only the origin.
      const request = new Request(input instanceof Request ? input : url.origin, init);
      const incoming = await send(url, {
        method: request.method,
        headers: Object.fromEntries(request.headers),
        body: request.body === null ? undefined : new Uint8Array(await request.arrayBuffer()),
        // Prefer the caller's signal: a Request's own signal stops following it once the Request is garbage-collected.
        signal: init?.signal ?? request.signal,
      });
      return toResponse(incoming);
    },
    close: () => agent.destroy(),
  };
}

/** For nodes that speak plain HTTP, as through `connect`, or whose certificate an authority has signed. */
export const defaultTransport = createTransport({ pin: null, keepAlive: true });

/** Whether nothing listens on the port, so that the request was not sent. */
export function isConnectionRefused(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "ECONNREFUSED";
}

function toResponse(incoming: IncomingMessage): Response {
  const { statusCode: status = 0, headersDistinct } = incoming;
  const headers = Object.entries(headersDistinct).flatMap(([name, values = []]) =>
    values.map((value): [string, string] => [name, value]),
  );
  if (statusesWithoutBody.includes(status)) {
    incoming.resume();
    return new Response(null, { status, headers });
  }
  const chunks: AsyncIterator<Buffer> = incoming[Symbol.asyncIterator]();
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done === true) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => void incoming.destroy(),
  });
  return new Response(body, { status, headers });
}
