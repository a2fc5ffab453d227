/**
 * An RPC proxy between the nodes and the chain. For each node, it can forward calls unchanged, be unreachable, respond
 * slowly, or return false responses.
 */
import { Agent, createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { z } from "zod";
import { listen } from "./peerProxy.ts";

export type RpcCall = { readonly method: string; readonly params: readonly unknown[] };
/** Turns the JSON text of the real response into a false response. */
export type Lie = (call: RpcCall, truth: string) => string;
type HttpResponse = { readonly status: number; readonly text: string };
/** Returns the response's JSON text, changed or replaced. With `null` the call is never answered. */
export type Tamper = (call: RpcCall, response: () => Promise<string>) => Promise<string | null>;
/** Like `Tamper`, but it can also refuse the call with an HTTP status. */
export type Gate = (
  call: RpcCall,
  response: () => Promise<string>,
) => Promise<string | HttpResponse | null>;
export type RpcMode =
  | { readonly kind: "true" }
  /** Connections are closed immediately. */
  | { readonly kind: "away" }
  /** Calls are accepted but never answered. */
  | { readonly kind: "hangs" }
  | { readonly kind: "slow"; readonly ms: number }
  | { readonly kind: "provider"; readonly tamper: Gate }
  | { readonly kind: "lies"; readonly lie: Lie };

/** For callers that share a URL: the mode for this connection, or null for that of the URL. */
export type FindCallerMode = (socket: Socket) => RpcMode | null;

export type RpcProxy = {
  nodeUrl(node: number): string;
  /** Applies from now on. */
  set(node: number, mode: RpcMode): void;
  close(): Promise<void>;
};

const callSchema = z.object({ method: z.string(), params: z.array(z.unknown()).default([]) });
const passThrough: RpcMode = { kind: "true" };

export async function startRpcProxy(options: {
  readonly host: string;
  /** By default any free port. */
  readonly port?: number;
  /** Read at each call, because the chain's URL need not be known yet. */
  readonly upstream: string;
  readonly findCallerMode?: FindCallerMode | undefined;
}): Promise<RpcProxy> {
  const { host } = options;
  const modes = new Map<number, RpcMode>();
  // The upstream may be another proxy in this process, which accepts one connection in each turn of the event loop. With
  // a connection for each call, a burst of calls would queue there until the nodes time out, and send it again.
  const agent = new Agent({ keepAlive: true });
  const server = createServer((incoming, response) => {
    if (incoming.method !== "POST") return void response.writeHead(405).end();
    // Any other path, such as one with an API key, counts as 0.
    const node = Number(incoming.url?.slice(1)) || 0;
    const mode = options.findCallerMode?.(incoming.socket) ?? modes.get(node) ?? passThrough;
    serve(incoming, response, mode).catch(() => response.destroy());
  });

  async function serve(incoming: IncomingMessage, response: ServerResponse, mode: RpcMode) {
    const body = await readBody(incoming);
    if (mode.kind === "away") response.destroy();
    if (mode.kind === "away" || mode.kind === "hangs") return;
    // The upstream may be a provider that hangs, so its call must end when the caller gives up.
    const abandoned = new AbortController();
    response.once("close", () => {
      if (!response.writableEnded) abandoned.abort();
    });
    const built = await buildResponse(body, mode, abandoned.signal);
    if (built === null) return;
    const send = () =>
      response.writeHead(built.status, { "content-type": "application/json" }).end(built.text);
    if (mode.kind === "slow") setTimeout(send, mode.ms);
    else send();
  }

  async function buildResponse(
    body: string,
    mode: RpcMode,
    signal: AbortSignal,
  ): Promise<HttpResponse | null> {
    const call = () => callSchema.parse(JSON.parse(body));
    if (mode.kind === "provider") {
      const tampered = await mode.tamper(call(), async () => (await forward(body, signal)).text);
      return typeof tampered === "string" ? { status: 200, text: tampered } : tampered;
    }
    const truth = await forward(body, signal);
    const isFalsified = mode.kind === "lies" && truth.status === 200;
    return isFalsified ? { status: 200, text: mode.lie(call(), truth.text) } : truth;
  }

  function forward(body: string, signal: AbortSignal): Promise<HttpResponse> {
    const headers = {
      "content-type": "application/json",
      "content-length": Buffer.byteLength(body),
    };
    return new Promise((resolve, reject) => {
      const outgoing = request(
        options.upstream,
        { method: "POST", agent, headers, signal },
        (upstreamResponse) => {
          const { statusCode: status = 502 } = upstreamResponse;
          readBody(upstreamResponse).then((text) => resolve({ status, text }), reject);
        },
      );
      outgoing.on("error", (error: NodeJS.ErrnoException) => {
        // A restarted chain has closed the pooled connections, which must not look like an additional fault.
        const wasClosed = outgoing.reusedSocket && error.code === "ECONNRESET";
        if (wasClosed && server.listening) resolve(forward(body, signal));
        else reject(error);
      });
      outgoing.end(body);
    });
  }

  const port = await listen(server, host, options.port);
  return {
    nodeUrl: (node) => `http://${host}:${port}/${node}`,
    set: (node, mode) => void modes.set(node, mode),
    close() {
      agent.destroy();
      server.closeAllConnections();
      return new Promise((resolve) => server.close(() => resolve()));
    },
  };
}

async function readBody(message: IncomingMessage): Promise<string> {
  return Buffer.concat(await Array.fromAsync<Buffer>(message)).toString("utf8");
}
