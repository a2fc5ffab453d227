/** A proxy at the address that the contract has for a node. It relays requests, or answers them itself. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { portOf } from "../../support/servers.ts";

/** @returns a response that replaces the node's; null to relay the node's response */
export type ResponseOverride = (
  path: string,
  fetchUpstream: (origin?: string) => Promise<object>,
) => Promise<object | null>;

export type NodeProxy = {
  readonly url: string;
  /** Overrides the responses from now on; null relays them unchanged. */
  lie(override: ResponseOverride | null): void;
  /** Whether to cut connections instead. */
  cut(isCut: boolean): void;
  stop(): Promise<void>;
};

export async function startNodeProxy(node: string): Promise<NodeProxy> {
  let override: ResponseOverride | null = null;
  let isCut = false;
  const server = createServer((request, response) => {
    const path = request.url ?? "/";
    if (isCut) request.socket.destroy();
    else respond(path, response).catch(() => response.destroy());
  });

  async function respond(path: string, response: ServerResponse): Promise<void> {
    const fetchUpstream = async (origin = node) =>
      (await (await fetch(`${origin}${path}`)).json()) as object;
    const lie = (await override?.(path, fetchUpstream)) ?? null;
    if (lie !== null) response.writeHead(200).end(JSON.stringify(lie));
    else {
      const upstream = await fetch(`${node}${path}`);
      response.writeHead(upstream.status).end(await upstream.text());
    }
  }

  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${portOf(server)}`,
    lie(changed) {
      override = changed;
    },
    cut(changed) {
      isCut = changed;
    },
    async stop() {
      server.closeAllConnections();
      server.close();
      await once(server, "close");
    },
  };
}
