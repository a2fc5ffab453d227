/** Whole nodes as a page sees them: listed by an RPC endpoint, and each behind a gateway that a test controls. */
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect } from "vitest";
import { freePort } from "../../../support/processes.ts";
import { serveHttp } from "../../../support/servers.ts";
import type { Simulator } from "../../../support/simulator.ts";
import { contract, startRpcEndpoint } from "../../client/rpcEndpoint.ts";
import { controlAnchors } from "./anchors.ts";
import { createTestBed, type TestNode, until, type Variables } from "./testBed.ts";

/** Sends the page's request to a member, by default to the one that it is meant for. */
export type Forward = (instance?: number) => Promise<Response>;
type Intercept = (forward: Forward, instance: number) => Promise<Response>;

const defaults = {
  SERVICES: join(import.meta.dirname, "../../../support/services/board.ts"),
  SITES: "http://localhost:3000",
  ROOT_PASSWORD: "none",
  ANCHOR_EVERY_MS: "2592000000",
};

export async function startPageBed(simulator: Simulator, size: number, variables: Variables = {}) {
  const bed = createTestBed(simulator, size);
  const { openChain } = controlAnchors(bed);
  const ports: number[] = [];
  const nodes: TestNode[] = [];
  const findUrl = (instance: number) => `http://127.0.0.1:${ports[instance]}`;
  const waitForPort = (instance: number) =>
    until(async () => expect((await fetch(`${findUrl(instance)}/sealed`)).ok).toBe(true));
  const choose = (instance: number) =>
    [
      { ...defaults, ...variables, PUBLIC_PORT: `${ports[instance]}` },
      { instance, adapters: { openChain } },
    ] as const;
  for (let instance = 0; instance < size; instance += 1) {
    ports.push(await freePort());
    const isLast = instance === size - 1;
    nodes.push(await (isLast ? bed.serve : bed.start)(...choose(instance)));
    await until(() => expect(bed.chain.listings.size).toBe(instance + 1));
  }
  await Promise.all(nodes.map((_, instance) => waitForPort(instance)));
  const members = [...bed.chain.listings].map(([wallet, { endpoint }]) => ({ wallet, endpoint }));
  const rpc = await startRpcEndpoint(members);
  const { gateway, listen } = createGateway(findUrl);
  const memberUrls: Record<string, string> = {};
  for (const [instance, { endpoint }] of members.entries())
    memberUrls[endpoint] = `${await listen()}/${instance}`;
  return {
    members,
    rpc,
    gateway,
    options: { chainId: 1, contract, rpc: rpc.url, memberUrls },
    stop: (instance: number) => (nodes[instance] ?? expect.unreachable()).stop(),
    async restart(instance: number): Promise<void> {
      await nodes[instance]?.stop();
      nodes[instance] = await bed.serve(...choose(instance));
      await waitForPort(instance);
    },
    /** Moves the clocks of the page and the nodes forward. */
    skip(ms: number): void {
      bed.stepClock(ms);
      bed.setClockSpeed(1);
    },
  };
}

function createGateway(findUrl: (instance: number) => string) {
  const links = new Map<number, AbortController>();
  const findLink = (instance: number) => links.getOrInsert(instance, new AbortController());
  const gateway = {
    /** Ends the connections to a member, and refuses new ones until `heal`. */
    cut: (instance: number) => findLink(instance).abort(),
    heal: () => links.clear(),
    /** Such as `POST /0/sealed`. */
    requests: [] as string[],
    /** All headers and bodies, in both directions. */
    bytes: [] as Uint8Array[],
    /** Each takes the place of the gateway for one call. To throw is to cut the connection. */
    nextCalls: [] as Intercept[],
    /** Takes the place of the gateway for all requests for keys. */
    onKey: null as Intercept | null,
  };
  const listen = () =>
    serveHttp(async (request, response) => {
      const { method = "GET", url = "" } = request;
      const [, target = "", path = ""] = /^\/(\d)(.*)$/.exec(url) ?? [];
      const closed = new AbortController();
      response.once("close", () => closed.abort());
      try {
        const body = await buffer(request);
        gateway.requests.push(`${method} ${url}`);
        gateway.bytes.push(Buffer.from(request.rawHeaders.join()), body);
        const signal = AbortSignal.any([closed.signal, findLink(Number(target)).signal]);
        const init = { method, body: method === "POST" ? body : null, signal };
        const forward = (instance = Number(target)) => fetch(findUrl(instance) + path, init);
        const intercept = method === "POST" ? gateway.nextCalls.shift() : gateway.onKey;
        const reply = await (intercept?.(forward, Number(target)) ?? forward());
        gateway.bytes.push(Buffer.from([...reply.headers].join()));
        const origin = reply.headers.get("access-control-allow-origin") ?? "";
        response.writeHead(reply.status, { "access-control-allow-origin": origin });
        for await (const piece of reply.body ?? []) {
          gateway.bytes.push(piece);
          response.write(piece);
        }
        response.end();
      } catch {
        response.destroy();
      }
    });
  return { gateway, listen };
}
