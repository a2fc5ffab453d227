/** The ways in which a load reaches the service. */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { createClient, type Domain } from "../../../../node/client/index.ts";
import { openCluster } from "../../../../node/client/page.ts";
import { type Connection, formatRequest, openConnection } from "../load/connection.ts";
import type { HttpRequest } from "../subject.ts";

/** The leader of a cluster, or the baseline, which has only `url`. */
export type Target = {
  readonly url: string;
  readonly publicUrl: string;
  /** The rows of the table. Other amounts are derived from it. */
  readonly size: number;
  /** The rows of the table with an index. */
  readonly indexedSize: number;
  readonly chain: Domain & { readonly rpc: string; readonly endpoints: readonly string[] };
  /** Aborted when the load ends, which closes its connections. */
  readonly signal: AbortSignal;
};

export type Route = `${string} /${string}`;

/** @returns the result @throws Error unless the call succeeded */
export type Send = (route: Route, body?: object) => Promise<unknown>;

/** A plain HTTP/1.1 connection, which costs the client little. It makes one call at a time. */
export function connect(
  { url, signal }: Pick<Target, "url" | "signal">,
  createHeaders: () => Readonly<Record<string, string>> = () => ({}),
): Send {
  let connection: Connection | null = null;
  let pending = Promise.withResolvers<string>();
  signal.addEventListener("abort", () => connection?.close());
  return async (route, content) => {
    pending = Promise.withResolvers();
    // A server may close an idle connection during another system's round.
    if (!connection?.isOpen()) {
      connection = openConnection(new URL(url), {
        onResponse({ status, body }) {
          if (status === 200) pending.resolve(body);
          else pending.reject(new Error(`the status was ${status}: ${body}`));
        },
        onEnd: () => pending.reject(new Error("the connection was closed")),
      });
    }
    const [method, path] = route.split(" ") as [HttpRequest["method"], string];
    const body = content === undefined ? null : JSON.stringify(content);
    connection.send(formatRequest({ url: url + path, method, body }, createHeaders()), 0);
    return JSON.parse(await pending.promise);
  };
}

export function connectLibrary({ url }: Target): Send {
  const service = createClient({ members: [url] }).service();
  return (route, body) => service.call(route, { body });
}

/** Like the other loads, it calls the leader: every endpoint of the contract gets the leader's URL. */
export async function connectPage({ publicUrl, chain }: Target): Promise<Send> {
  const memberUrls = Object.fromEntries(chain.endpoints.map((endpoint) => [endpoint, publicUrl]));
  const service = (await openCluster({ ...chain, memberUrls })).service();
  return (route, body) => service.call(route, { body });
}

/**
 * Opens an event stream at the public port.
 * @returns a function that waits until the stream has sent this text, and rejects if the stream ends
 */
export async function openStream(
  { publicUrl, signal }: Target,
  path: string,
): Promise<(text: string) => Promise<void>> {
  const headers = { accept: "text/event-stream" };
  const request = get(publicUrl + path, { headers, signal, agent: false });
  // The abort at the end of the load is reported as an error.
  request.on("error", () => undefined);
  const [response] = (await once(request, "response")) as [IncomingMessage];
  if (response.statusCode !== 200) throw new Error(`a stream's status was ${response.statusCode}`);
  const pieces = response.setEncoding("latin1")[Symbol.asyncIterator]();
  return async (text) => {
    let received = "";
    while (!received.includes(text)) {
      const piece = await pieces.next();
      if (piece.done) throw new Error("a stream has ended");
      received += piece.value;
    }
  };
}
