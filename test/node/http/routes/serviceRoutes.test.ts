/** A raw route's response reaches the client as the service made it. */
import { expect, test } from "vitest";
import { service } from "../../../../node/src/framework/service.ts";
import { host, start } from "../wire.ts";

const own = {
  etag: '"1"',
  "access-control-allow-origin": "https://shop.example",
  "access-control-expose-headers": "etag",
  "x-request-id": "mine",
};

async function fetchRaw(path: string): Promise<Response> {
  const files = service("files", {})
    .raw("GET /own", {}, async () => {
      const cookies = ["a=1", "b=2"].map((cookie): [string, string] => ["set-cookie", cookie]);
      return new Response("file", { status: 206, headers: [...Object.entries(own), ...cookies] });
    })
    .raw("GET /plain", {}, async () => new Response("file"))
    .raw("GET /moved", {}, async () => Response.redirect("http://localhost/own", 307))
    .raw("GET /passed", {}, () => fetch("data:text/plain,passed"))
    .raw("GET /object", {}, async () => ({ status: 200, body: "?" }) as unknown as Response);
  const { server } = await start({ getServiceContext: () => ({}) as never }, { services: [files] });
  return fetch(`http://${host}:${server.port}${path}`, { redirect: "manual" });
}

test("a raw route's own status and headers win", async () => {
  const { status, headers } = await fetchRaw("/own");
  expect(status).toBe(206);
  expect(Object.fromEntries(headers)).toMatchObject(own);
  expect(headers.getSetCookie()).toEqual(["a=1", "b=2"]);
});

test("a page may read every header of a raw route that sets none for CORS", async () => {
  expect(Object.fromEntries((await fetchRaw("/plain")).headers)).toMatchObject({
    "access-control-allow-origin": "*",
    "access-control-expose-headers": "*",
  });
});

test("a raw route may return a redirect, or a response that it has fetched", async () => {
  expect((await fetchRaw("/moved")).headers.get("location")).toBe("http://localhost/own");
  expect(await (await fetchRaw("/passed")).text()).toBe("passed");
});

test("a raw route that returns no Response fails with that reason", async () => {
  const response = await fetchRaw("/object");
  expect(response.status).toBe(500);
  expect(await response.text()).toContain("something else than a Response");
});
