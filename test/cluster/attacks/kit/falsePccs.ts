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
/** Returns the answer to serve instead of the truth. If the promise never settles, the node keeps waiting. */
export type Serve = (path: string, truth: () => Promise<Served>) => Promise<Served>;

export type FalsePccs = {
  /** The value for PCCS_URL. */
  readonly url: string;
  /** The number of requests so far. */
  asked(): number;
  /** Changes the answers from now on; without an argument, serves the truth. */
  serve(how?: Serve): void;
  stop(): Promise<void>;
};

const truthfully: Serve = (_, truth) => truth();

/** @param upstream the real PCCS; it need not run yet */
export async function startFalsePccs(upstream: string): Promise<FalsePccs> {
  let asked = 0;
  let serve = truthfully;
  const server = createServer(({ url = "/" }, response) => {
    asked += 1;
    serve(url, () => servedAt(`${upstream}${url}`))
      .then(({ status, headers, body }) =>
        pipeline(Readable.from(body), response.writeHead(status, headers)),
      )
      // The real PCCS is away, or the client has closed the connection.
      .catch(() => response.destroy());
  });
  const port = await listen(server, "127.0.0.1");
  return {
    url: `http://127.0.0.1:${port}`,
    asked: () => asked,
    serve(how = truthfully) {
      serve = how;
    },
    async stop() {
      server.close();
      server.closeAllConnections();
      await once(server, "close");
    },
  };
}

async function servedAt(url: string): Promise<Served> {
  const answer = await fetch(url);
  const headers = Object.fromEntries(
    [...answer.headers].filter(([name]) => !/^(connection|content-length|keep-alive)$/.test(name)),
  );
  return { status: answer.status, headers, body: [new Uint8Array(await answer.arrayBuffer())] };
}
