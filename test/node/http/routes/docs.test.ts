import { expect, test } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { services } from "../../../../node/src/services/registry.ts";
import { fixture } from "../fixture.ts";

const app = createApp({ ...fixture(), services });

test("the /docs page loads only files that this node serves", async () => {
  const response = await app.request("/docs");
  expect(response.headers.get("content-security-policy")).toMatch(
    /default-src 'none'; script-src 'self';/,
  );
  const html = await response.text();
  expect(html).not.toMatch(/<script>|https?:|style=/);
  const loaded = [...html.matchAll(/(?:src|(?<!<a )href)="(\/[^"]+)"/g)].map(([, url = ""]) => url);
  expect(loaded.length).toBeGreaterThan(1);
  for (const url of loaded) {
    const file = await app.request(url);
    expect([url, file.status]).toEqual([url, 200]);
    expect(file.headers.get("content-type")).toMatch(/^text\/(css|javascript)/);
    expect(file.headers.get("x-content-type-options")).toBe("nosniff");
  }
});

test("the page links to /openapi.json for clients without JavaScript", async () => {
  const html = await (await app.request("/docs")).text();
  expect(html).toMatch(/<noscript>.*<a href="\/openapi\.json">.*<\/noscript>/);
});

test("/redoc shows the same page as /docs", async () => {
  const [docs, redoc] = await Promise.all([app.request("/docs"), app.request("/redoc")]);
  expect([redoc.status, await redoc.text()]).toEqual([200, await docs.text()]);
});

test("a file that the browser has cached gets 304 Not Modified", async () => {
  const url = "/docs/begin-swagger-ui.js";
  const etag = (await app.request(url)).headers.get("etag") ?? "";
  const again = await app.request(url, { headers: { "if-none-match": `W/"other", ${etag}` } });
  expect([again.status, await again.text()]).toEqual([304, ""]);
});

test.each(["package.json", "..%2f..%2fpackage.json", "__proto__", "constructor"])(
  "/docs serves no file other than its own assets: %s",
  async (name) => {
    const response = await app.request(`/docs/${name}`);
    expect(response.status).toBe(404);
    expect(await response.json()).toMatchObject({ code: "request.unknownPath" });
  },
);
