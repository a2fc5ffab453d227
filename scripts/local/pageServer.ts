/**
 * Serves a service's web page for a local cluster or a rehearsal, with the two files that `deploy` adds in production.
 *
 * A browser does not trust the rehearsal's certificate authority, so this server also forwards requests to the
 * rehearsal's gateway. Each member keeps its own host name, because browsers limit the connections to each origin.
 */
import { once } from "node:events";
import { readFile, realpath } from "node:fs/promises";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { request } from "node:https";
import { join, sep } from "node:path";
import { pipeline } from "node:stream";
import { getRequestListener } from "@hono/node-server";
import { Hono } from "hono";
import { cors } from "hono/cors";
import { getMimeType } from "hono/utils/mime";
import type { RosterOptions } from "../../node/client/roster.ts";
import { host } from "../clusterAccess/ports.ts";
import { pageBundleName, readPageBundle } from "../lib/pageBundle.ts";
import { pageOptionsName } from "../lib/pageFolder.ts";

type Gateway = { readonly port: number; readonly ca: string };

type PageServerOptions = Omit<RosterOptions, "rpc"> & {
  readonly folder: string;
  /** On localhost. */
  readonly pageUrl: string;
  readonly rpcUrl: string;
  readonly gateway?: Gateway;
};

/** @returns a function that stops the server */
export async function servePage(options: PageServerOptions): Promise<() => void> {
  const { pageUrl, gateway } = options;
  const serve = getRequestListener(createApp(options).fetch, { overrideGlobalObjects: false });
  const server = createServer((incoming, response) => {
    const name = URL.parse(`http://${incoming.headers.host}`)?.hostname ?? "";
    if (name === "localhost") void serve(incoming, response);
    else if (gateway && name.endsWith(".localhost")) forward(gateway, name, incoming, response);
    // Passkeys refuse an IP address, and another site must not read the files under a name of its own.
    else response.writeHead(307, { location: pageUrl }).end();
  });
  await once(server.listen(Number(new URL(pageUrl).port), host), "listening");
  return () => server.close().closeAllConnections();
}

function createApp(options: PageServerOptions): Hono {
  const { folder, pageUrl, rpcUrl, gateway: _, ...cluster } = options;
  let bundle: Promise<string> | null = null;
  return (
    new Hono()
      .get(`/${pageOptionsName}`, ({ json }) => json({ ...cluster, rpc: `${pageUrl}/rpc` }))
      .get(`/${pageBundleName}`, async ({ body }) => {
        bundle ??= readPageBundle();
        return body(await bundle, 200, { "content-type": "text/javascript" });
      })
      // For a page that another development server serves, with copies of those two files.
      .use(
        "/rpc",
        cors({ origin: (origin) => (URL.parse(origin)?.hostname === "localhost" ? origin : null) }),
      )
      // A rehearsal's chain does not allow calls from other origins.
      .post("/rpc", async ({ req, body }) => {
        const headers = { "content-type": "application/json" };
        const init = { method: "POST", headers, body: await req.text() };
        const text = await fetch(rpcUrl, init).then(
          (response) => response.text(),
          () => null,
        );
        return text === null ? body(null, 502) : body(text, 200, headers);
      })
      .get("*", async ({ req, body, notFound }) => {
        const path = req.path.replace(/\/$/, "/index.html");
        const content = await readInside(folder, path).catch(() => null);
        const type = getMimeType(path) ?? "application/octet-stream";
        return content === null ? notFound() : body(content, 200, { "content-type": type });
      })
  );
}

/** @returns null if the path or a link leads out of the folder */
async function readInside(folder: string, path: string): Promise<Uint8Array<ArrayBuffer> | null> {
  const [root, file] = await Promise.all([realpath(folder), realpath(join(folder, path))]);
  return file.startsWith(root + sep) ? await readFile(file) : null;
}

function forward(
  { port, ca }: Gateway,
  servername: string,
  incoming: IncomingMessage,
  response: ServerResponse,
): void {
  const { method, url: path } = incoming;
  const headers = { ...incoming.headers, host: `${servername}:${port}` };
  const outgoing = request({ host, port, servername, ca, method, path, headers }, (upstream) => {
    response.writeHead(upstream.statusCode ?? 502, upstream.headers).flushHeaders();
    pipeline(upstream, response, () => undefined);
  });
  response.once("close", () => outgoing.destroy());
  incoming.pipe(outgoing.on("error", () => response.destroy()));
}
