/**
 * Serves a page with which a browser does wasm jobs while it is open: `serve.ts MEMBER [PORT] [HOST]`.
 *
 * It also passes a worker's calls on to the member, so the cluster needs no `CORS_ORIGINS`, and a phone can work for a
 * local cluster. It passes on nothing else: without permissions, whoever reaches a member may do everything.
 */
import { readFile } from "node:fs/promises";
import { stripTypeScriptTypes } from "node:module";
import type { AddressInfo } from "node:net";
import { serve } from "@hono/node-server";
import { type Context, Hono } from "hono";
import { bodyLimit } from "hono/body-limit";
import { complain, say } from "../../lib/terminal.ts";

const [member = "", port = "8090", hostname = "127.0.0.1"] = process.argv.slice(2);
if (!URL.canParse(member) || !/^\d+$/.test(port)) {
  complain("expected: serve.ts http://127.0.0.1:8081 [8090] [0.0.0.0]");
  process.exit(2);
}

const script = { "content-type": "text/javascript" };
const here = (path: string) => readFile(new URL(path, import.meta.url), "utf8");
const app = new Hono().use(bodyLimit({ maxSize: 1_048_576 }));

app.get("/", async (c) => c.html(await here("index.html")));
for (const name of ["page.js", "market.js", "run.js"]) {
  app.get(`/${name}`, async (c) => c.body(await here(name), 200, script));
}
app.get("/typedCall.js", async (c) => {
  const source = await here("../../../node/src/services/typedCall.ts");
  return c.body(stripTypeScriptTypes(source), 200, script);
});
for (const name of ["@noble/curves", "@noble/hashes", "@bjorn3/browser_wasi_shim"]) {
  const folder = import.meta.resolve(name);
  app.get(`/${name}/:file{(?:abstract/)?[\\w-]+(?:\\.js)?}`, async (c) => {
    const file = new URL(`${c.req.param("file")?.replace(/\.js$/, "")}.js`, folder);
    const text = await readFile(file, "utf8").catch(() => null);
    return text === null ? c.notFound() : c.body(text, 200, script);
  });
}

const id = ":id{[cj]\\d+}";
const reads = ["/status", "/api/v1/jobs/available", "/ipfs/:cid{\\w+}"];
const writes = [
  ...["register", "heartbeat"].map((act) => `/api/v1/workers/${act}`),
  ...["claim", "heartbeat", "complete", "fail", "release"].map(
    (act) => `/api/v1/jobs/${id}/${act}`,
  ),
  "/api/v1/content",
];
for (const path of reads) app.get(path, passOn);
for (const path of writes) app.post(path, passOn);

async function passOn({ req }: Context): Promise<Response> {
  const { pathname, search } = new URL(req.url);
  const { method } = req;
  const type = req.header("content-type") ?? "application/octet-stream";
  const sent = method === "POST" && {
    body: await req.arrayBuffer(),
    headers: { "content-type": type },
  };
  const answer = await fetch(new URL(pathname + search, member), { method, ...sent }).catch(() =>
    Response.json({ detail: "the member does not answer" }, { status: 502 }),
  );
  // A file of the cluster must not run as a page of this origin, which has the key.
  const headers = {
    "content-type": "application/octet-stream",
    "x-content-type-options": "nosniff",
  };
  return new Response(answer.body, { status: answer.status, headers });
}

serve({ fetch: app.fetch, port: Number(port), hostname }, (listening: AddressInfo) => {
  say(`open http://${hostname}:${listening.port}/`);
});
