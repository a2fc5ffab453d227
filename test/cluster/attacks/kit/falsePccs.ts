/** The PCCS as a host shows it to its node: the real one, or anything else that speaks HTTP. */
import { once } from "node:events";
import { createServer } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { listen } from "../../../../scripts/local/network/peerProxy.ts";

export type Served = {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** May be endless. */
  readonly body: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
};
/** Returns the response to serve instead of the real one. If the promise never settles, the node keeps waiting. */
export type Serve = (path: string, truth: () => Promise<Served>) => Promise<Served>;

export type FalsePccs = {
  /** The value for PCCS_URL. */
  readonly url: string;
  /** The number of requests so far. */
  asked(): number;
  /** Changes the responses from now on. Without an argument, serves the real ones. */
  serve(how?: Serve): void;
  stop(): Promise<void>;
};

const passThrough: Serve = (_, truth) => truth();

/** @param upstream the real PCCS; it need not run yet */
export async function startFalsePccs(upstream: string): Promise<FalsePccs> {
  let requestCount = 0;
  let serve = passThrough;
  const server = createServer(({ url = "/" }, response) => {
    requestCount += 1;
    serve(url, () => fetchUpstream(`${upstream}${url}`))
      .then(({ status, headers, body }) =>
        pipeline(Readable.from(body), response.writeHead(status, headers)),
      )
      // The real PCCS is unreachable, or the client has closed the connection.
      .catch(() => response.destroy());
  });
  const port = await listen(server, "127.0.0.1");
  return {
    url: `http://127.0.0.1:${port}`,
    asked: () => requestCount,
    serve(how = passThrough) {
      serve = how;
    },
    async stop() {
      server.close();
      server.closeAllConnections();
      await once(server, "close");
    },
  };
}

async function fetchUpstream(url: string): Promise<Served> {
  const response = await fetch(url);
  const headers = Object.fromEntries(
    [...response.headers].filter(
      ([name]) => !/^(connection|content-length|keep-alive)$/.test(name),
    ),
  );
  return { status: response.status, headers, body: [new Uint8Array(await response.arrayBuffer())] };
}
