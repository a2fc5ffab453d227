/** `test/cluster/guide.test.ts` uses the served page in a browser. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, expect, test } from "vitest";
import { findPageFolder } from "../../../scripts/lib/pageFolder.ts";
import { servePage } from "../../../scripts/local/pageServer.ts";
import { sharedFolder } from "../../support/folders.ts";
import { freePort } from "../../support/processes.ts";

const project = sharedFolder();
const folder = join(project, "page");
mkdirSync(folder);
writeFileSync(join(folder, "index.html"), "the page");
writeFileSync(join(folder, "a style.css"), "the style");
writeFileSync(join(project, "page.secret"), "outside");
symlinkSync(join(project, "page.secret"), join(folder, "link"));

const port = await freePort();
const pageUrl = `http://localhost:${port}`;
const rpcUrl = `http://127.0.0.1:${await freePort()}`;
afterAll(await servePage({ folder, pageUrl, rpcUrl, chainId: 5, contract: "0xab" }));

/** Unlike `fetch`, this sends the path and the host as they are. */
function request(path: string, host = `localhost:${port}`) {
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port, path, headers: { host } }, async (response) => {
      const { "content-type": type, location } = response.headers;
      resolve({ status: response.statusCode, type, location, body: await text(response) });
    }).on("error", reject);
  });
}

test("the page's files are served with their types, beside the cluster's options", async () => {
  expect(await request("/")).toMatchObject({ type: "text/html; charset=utf-8", body: "the page" });
  expect(await request("/a%20style.css")).toMatchObject({ type: "text/css; charset=utf-8" });
  const options = { chainId: 5, contract: "0xab", rpc: `${pageUrl}/rpc` };
  expect(await request("/cluster.json")).toMatchObject({ body: JSON.stringify(options) });
});

test.each(["/../page.secret", "/..%2Fpage.secret", "/%2e%2e/page.secret", "/link", "/%00", "/no"])(
  "%s is not served",
  async (path) => {
    expect(await request(path)).toMatchObject({ status: expect.toBeOneOf([400, 404]) });
  },
);

test.each(["127.0.0.1", "other.example", "member.localhost"])(
  "a request for the host %s is sent to localhost",
  async (host) => {
    expect(await request("/", host)).toMatchObject({ status: 307, location: pageUrl, body: "" });
  },
);

test("a chain that is down gives 502", async () => {
  expect((await fetch(`${pageUrl}/rpc`, { method: "POST", body: "{}" })).status).toBe(502);
});

test.each([
  ["http://localhost:3000", "http://localhost:3000"],
  ["https://other.example", null],
])("only another server on localhost may read the chain: %s", async (origin, allowed) => {
  const { headers } = await fetch(`${pageUrl}/rpc`, { method: "OPTIONS", headers: { origin } });
  expect(headers.get("access-control-allow-origin")).toBe(allowed);
});

test("a page is found beside its service, and only there", () => {
  expect(findPageFolder(join(project, "service.ts"))).toBe(folder);
  expect(findPageFolder("scripts/examples/privateState/vault.ts")).toMatch(/privateState\/vault$/);
  expect(findPageFolder("scripts/examples/sqlite/tickets.ts")).toBeNull();
  expect(findPageFolder("")).toBeNull();
});
