/** An RPC endpoint that forwards calls. On request it lies, delays or fails. */

import { once } from "node:events";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { RpcCall, Tamper } from "../../scripts/local/network/rpcProxy.ts";

export type { RpcCall, Tamper };

export type RpcProxy = {
  readonly url: string;
  readonly calls: readonly RpcCall[];
  /** Applies to all calls from now on. */
  tamper(currentTamper: Tamper): void;
  stop(): Promise<void>;
};

export async function startRpcProxy(upstream: string): Promise<RpcProxy> {
  const calls: RpcCall[] = [];
  let currentTamper: Tamper = (_, upstreamResponse) => upstreamResponse();
  const server: Server = createServer((request, response) => {
    let body = "";
    request.on("data", (chunk: Buffer) => {
      body += chunk.toString();
    });
    request.on("end", () => {
      const call = JSON.parse(body) as RpcCall;
      calls.push(call);
      currentTamper(call, () => forward(upstream, body)).then(
        (upstreamResponse) => reply(response, upstreamResponse),
        () => response.destroy(),
      );
    });
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  const port = typeof address === "object" && address !== null ? address.port : 0;
  return {
    url: `http://127.0.0.1:${port}`,
    calls,
    tamper(changed) {
      currentTamper = changed;
    },
    async stop() {
      server.closeAllConnections();
      server.close();
      await once(server, "close");
    },
  };
}

async function forward(upstream: string, body: string): Promise<string> {
  const headers = { "content-type": "application/json" };
  return await (await fetch(upstream, { method: "POST", headers, body })).text();
}

function reply(response: ServerResponse, upstreamResponse: string | null): void {
  if (upstreamResponse !== null) response.writeHead(200).end(upstreamResponse);
}
