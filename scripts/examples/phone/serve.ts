/**
 * Serves a page that makes a browser run wasm jobs while the page is open: `serve.ts MEMBER [PORT] [HOST]`.
 *
 * It also forwards a worker's calls to the member, so the cluster needs no `CORS_ORIGINS`, and a phone can work for a
 * local cluster. It forwards nothing else, because anyone who reaches a member has full access unless permissions are
 * enabled.
 */
import { readFile } from "node:fs/promises";
import { stripTypeScriptTypes } from "node:module";
import type { AddressInfo } from "node:net";
import { serve } from "@hono/node-server";
import { type Context, Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { printError, printLine } from "../../lib/terminal.ts";

const [member = "", port = "8090", hostname = "127.0.0.1"] = process.argv.slice(2);
if (!URL.canParse(member) || !/^\d+$/.test(port)) {
  printError("expected: serve.ts http://127.0.0.1:8081 [8090] [0.0.0.0]");
  process.exit(2);
}

const scriptHeaders = { "content-type": "text/javascript" };
const readAsset = (path: string) => readFile(new URL(path, import.meta.url), "utf8");
const app = new Hono().use(bodyLimit({ maxSize: 1_048_576 }));

app.get("/", async (c) => c.html(await readAsset("index.html")));
for (const name of ["page.js", "market.js", "run.js"]) {
  app.get(`/${name}`, async (c) => c.body(await readAsset(name), 200, scriptHeaders));
}
app.get("/typedCall.js", async (c) => {
  const source = await readAsset("../../../node/src/services/typedCall.ts");
  return c.body(stripTypeScriptTypes(source), 200, scriptHeaders);
});
for (const name of ["@noble/curves", "@noble/hashes", "@bjorn3/browser_wasi_shim"]) {
  const folder = import.meta.resolve(name);
  app.get(`/${name}/:file{(?:abstract/)?[\\w-]+(?:\\.js)?}`, async (c) => {
    const file = new URL(`${c.req.param("file")?.replace(/\.js$/, "")}.js`, folder);
    const text = await readFile(file, "utf8").catch(() => null);
    return text === null ? c.notFound() : c.body(text, 200, scriptHeaders);
  });
}

const id = ":id{[cj]\\d+}";
const readPaths = ["/status", "/api/v1/jobs/available", "/ipfs/:cid{\\w+}"];
const writePaths = [
  ...["register", "heartbeat"].map((action) => `/api/v1/workers/${action}`),
  ...["claim", "heartbeat", "complete", "fail", "release"].map(
    (action) => `/api/v1/jobs/${id}/${action}`,
  ),
  "/api/v1/content",
];
for (const path of readPaths) app.get(path, forward);
for (const path of writePaths) app.post(path, forward);

async function forward({ req }: Context): Promise<Response> {
  const { pathname, search } = new URL(req.url);
  const { method } = req;
  const type = req.header("content-type") ?? "application/octet-stream";
  const payload = method === "POST" && {
    body: await req.arrayBuffer(),
    headers: { "content-type": type },
  };
  const response = await fetch(new URL(pathname + search, member), { method, ...payload }).catch(
    () => Response.json({ detail: "the member is unreachable" }, { status: 502 }),
  );
  // A file from the cluster must not run as a page of this origin, because the origin stores the worker's key.
  const headers = {
    "content-type": "application/octet-stream",
    "x-content-type-options": "nosniff",
  };
  return new Response(response.body, { status: response.status, headers });
}

serve({ fetch: app.fetch, port: Number(port), hostname }, (listening: AddressInfo) => {
  printLine(`open http://${hostname}:${listening.port}/`);
});
