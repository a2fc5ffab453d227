/** A proxy at the address that the contract has for a node. It relays requests, or answers them itself. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { portOf } from "../../../support/servers.ts";

/** @returns an answer that replaces the node's; null to relay the node's answer */
export type Lie = (
  path: string,
  ask: (origin?: string) => Promise<object>,
) => Promise<object | null>;

export type NodeProxy = {
  readonly url: string;
  /** Changes the answers from now on; null: the truth. */
  lie(how: Lie | null): void;
  /** Whether to cut connections instead. */
  cut(isCut: boolean): void;
  stop(): Promise<void>;
};

export async function startNodeProxy(node: string): Promise<NodeProxy> {
  let how: Lie | null = null;
  let isCut = false;
  const server = createServer((request, response) => {
    const path = request.url ?? "/";
    if (isCut) request.socket.destroy();
    else answer(path, response).catch(() => response.destroy());
  });

  async function answer(path: string, response: ServerResponse): Promise<void> {
    const ask = async (origin = node) => (await (await fetch(`${origin}${path}`)).json()) as object;
    const lie = (await how?.(path, ask)) ?? null;
    if (lie !== null) response.writeHead(200).end(JSON.stringify(lie));
    else {
      const truth = await fetch(`${node}${path}`);
      response.writeHead(truth.status).end(await truth.text());
    }
  }

  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    url: `http://127.0.0.1:${portOf(server)}`,
    lie(changed) {
      how = changed;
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
