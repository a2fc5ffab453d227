/** What the server provides to every service, shown by one with parameters in its paths. */
import { expect, test } from "vitest";
import { tableSteps } from "../../../../node/src/framework/query.ts";
import { service, table, value, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { addMissingPermission } from "../../../../node/src/http/routes/calls.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import { flags } from "../../../../node/src/services/flags/index.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { failing, fixture, leaderUrl } from "../fixture.ts";

const on = { on: true, percent: 100, version: 1 };

async function sendRequest(
  app: ReturnType<typeof createApp>,
  call: string,
  body?: object,
  key?: string,
) {
  const [method = "", path = ""] = call.split(" ", 2);
  const headers = { "content-type": "application/json", ...(key && { "idempotency-key": key }) };
  const init = { method, headers, ...(body && { body: JSON.stringify(body) }) };
  const response = await app.request(path, init);
  const text = await response.text();
  return { status: response.status, headers: response.headers, body: text && JSON.parse(text) };
}

test.each([
  ["a%2Fb", "a/b"],
  ["100%25", "100%"],
  ["%2541", "%41"],
  ["%C3%BC%20%F0%9F%98%80", "ü 😀"],
  ["a%3Fb%23c%5Cd+", "a?b#c\\d+"],
])("the path parameter %s is decoded as %j", async (encoded, decoded) => {
  const app = createApp(fixture());
  expect(await sendRequest(app, `PUT /flags/${encoded}`, { on: true })).toMatchObject({
    status: 200,
  });
  expect((await sendRequest(app, "GET /flags")).body).toEqual({ [decoded]: on });
  expect((await sendRequest(app, `GET /flags/${encoded}/`)).body).toEqual(on);
});

test.each(["%ff", "%C3", "100%"])(
  "the parameter %s is refused because it is not UTF-8",
  async (name) => {
    const { status, body } = await sendRequest(createApp(fixture()), `GET /flags/${name}`);
    expect({ status, ...body }).toMatchObject({ status: 400, code: "request.invalid" });
    expect(body.detail).toBe(`the path: expected UTF-8, percent-encoded, got "/flags/${name}"`);
  },
);

test("a service's refusal is a problem document with CORS headers", async () => {
  const app = createApp(fixture());
  const { headers, body } = await sendRequest(app, "GET /flags/a");
  expect(headers.get("content-type")).toBe("application/problem+json");
  expect(headers.get("access-control-allow-origin")).toBe("*");
  expect(body).toEqual({
    type: "urn:dstack-cluster:problem:flag.unknown",
    title: "flag.unknown",
    status: 404,
    code: "flag.unknown",
    detail: 'there is no flag "a": GET /flags lists them',
    outcome: "definite",
    name: "a",
  });
  await sendRequest(app, "PUT /flags/a", { on: true });
  const changed = await sendRequest(app, "PUT /flags/a", { on: false, version: 0 });
  expect(changed.body).toMatchObject({ status: 409, code: "flag.changed", version: 1 });
  expect(changed.headers.get("content-type")).toBe("application/problem+json");
});

test("a command without a result returns 204", async () => {
  const app = createApp(fixture());
  await sendRequest(app, "PUT /flags/a", { on: true });
  const { status, headers, body } = await sendRequest(app, "DELETE /flags/a");
  expect([status, headers.get("content-length"), body]).toEqual([204, null, ""]);
});

test("a repeated idempotency key returns the first response, even an error, and is valid for only one command", async () => {
  const app = createApp(fixture());
  const first = await sendRequest(app, "DELETE /flags/a", undefined, "k");
  expect(first.status).toBe(404);
  await sendRequest(app, "PUT /flags/a", { on: true });
  expect((await sendRequest(app, "DELETE /flags/a", undefined, "k")).body).toEqual(first.body);
  expect((await sendRequest(app, "DELETE /flags/b", undefined, "k")).body).toMatchObject({
    status: 422,
    code: "idempotency.mismatch",
  });
});

test("HEAD responds like GET, without the body", async () => {
  const app = createApp(fixture());
  const { status, headers, body } = await sendRequest(app, "HEAD /flags");
  expect([status, headers.get("content-length"), body]).toEqual([200, "2", ""]);
  expect((await sendRequest(app, "HEAD /flags/a")).status).toBe(404);
  expect((await sendRequest(app, "HEAD /increment")).status).toBe(405);
});

test("an anonymous caller gets 401, and a denied user is told which permission is missing", async () => {
  const app = createApp(fixture({ store: loneStore({ rootPassword: "its hash" }) }));
  for (const call of ["GET /flags", "DELETE /flags/a"]) {
    expect((await sendRequest(app, call)).body).toMatchObject({
      status: 401,
      code: "request.unauthorized",
    });
  }
  const reason = "permission denied";
  const denied = new CallError({ code: "command.denied", reason }, reason);
  const denyRoute = (route: string) => {
    const call = flags.calls.find((each) => each.route === route) ?? expect.fail();
    return () => addMissingPermission({ definition: flags, call })(denied);
  };
  const expectedMessage = (what: string) => `${reason}: ${what} "dstack-cluster/flags"`;
  expect(denyRoute("GET /flags")).toThrow(
    expectedMessage("GET /flags takes the permission to read"),
  );
  expect(denyRoute("PUT /flags/:name")).toThrow(
    expectedMessage("PUT /flags/:name takes the permission to write"),
  );
});

test("a redirect to the leader keeps the path and the query", async () => {
  const elsewhere = createApp(fixture(failing({ code: "leader.elsewhere", leaderUrl })));
  const path = "/flags/a%2Fb%5C%25?forward=false";
  const { status, headers } = await sendRequest(elsewhere, `PUT /${path}`, { on: true });
  expect([status, headers.get("location")]).toEqual([421, leaderUrl + path]);
});

test("a service's query parameters are validated by its schema", async () => {
  const texts = service("texts", { last: value(z.string()) });
  texts.query(
    "GET /texts",
    { query: z.object({ most: z.coerce.number().max(9) }) },
    ({ query }) => query,
  );
  texts.command("POST /texts", { body: z.json() }, ({ body }) => body);
  const app = createApp({ ...fixture(), services: [texts] });
  expect((await sendRequest(app, "GET /texts?most=7")).body).toEqual({ most: 7 });
  expect((await sendRequest(app, "GET /texts?most=a")).body).toMatchObject({
    status: 400,
    detail: 'query.most: expected a number up to 9, got "a"',
  });
  expect((await sendRequest(app, "GET /texts?least=1")).body).toMatchObject({
    status: 400,
    detail: 'unknown query parameter "least": expected most or consistency',
  });
});

test("a query with a body proposes no command", async () => {
  const sums = service("sums", {}).query(
    "POST /sum",
    { body: z.array(z.int()) },
    ({ body, chain }) => ({ sum: body.reduce((sum, one) => sum + one, 0), on: chain.chainId }),
  );
  const chain = { chainId: 7, contract: leaderUrl, confirmations: 1 };
  const appOptions = fixture({
    getServiceContext: () => ({ chain }) as ReturnType<NodeApi["getServiceContext"]>,
  });
  const app = createApp({ ...appOptions, services: [sums] });
  expect(await sendRequest(app, "POST /sum?consistency=local", [1, 2], "k")).toMatchObject({
    status: 200,
    body: { sum: 3, on: 7 },
  });
  expect((await sendRequest(app, "POST /sum", ["a"])).body).toMatchObject({
    status: 400,
    code: "request.invalid",
  });
  expect(appOptions.asked).toEqual([["query", "local"]]);
});

test("a body that is nested too deeply is refused", async () => {
  const anything = service("anything", {});
  anything.command("POST /json", { body: z.json() }, () => 1);
  anything.command("POST /unknown", { body: z.unknown() }, () => 1);
  const appOptions = fixture();
  const app = createApp({ ...appOptions, services: [anything] });
  const body = "[".repeat(20_000) + "]".repeat(20_000);
  for (const path of ["/json", "/unknown"]) {
    const response = await app.request(path, { method: "POST", body });
    const detail = "body: nested too deep, expected at most 1000 levels";
    expect(await response.json()).toMatchObject({ status: 400, code: "request.invalid", detail });
  }
  expect(appOptions.asked).toEqual([]);
});

test("a long body from a caller without permission is refused before it is parsed", async () => {
  const appOptions = fixture({ store: loneStore({ rootPassword: "its hash" }) });
  const app = createApp(appOptions);
  for (const [length, status] of [
    [100, 400],
    [100_000, 401],
  ] as const) {
    const response = await app.request("/increment", { method: "POST", body: "[".repeat(length) });
    expect(response.status).toBe(status);
  }
});

test("other requests proceed while a query runs in steps, and the query sees one revision", async () => {
  let isWritten = false;
  const rows = service("rows", { rows: table(z.int()) })
    .command("POST /rows", ({ rows }) => rows.set("a", 1))
    .query("GET /rows/count", function* ({ rows }) {
      const first = rows.size;
      while (!isWritten) yield;
      return [first, rows.size];
    });
  const store = loneStore({}, [rows]);
  const app = createApp({ ...fixture({ store }), services: [rows] });
  const counting = sendRequest(app, "GET /rows/count");
  expect((await sendRequest(app, "POST /rows")).status).toBe(204);
  isWritten = true;
  expect((await counting).body).toEqual([0, 0]);
  expect((await sendRequest(app, "GET /rows/count")).body).toEqual([1, 1]);
});

test("a large table is read in steps", async () => {
  const store = loneStore();
  const app = createApp(fixture({ store }));
  for (let at = 0; at < 200; at += 1) await sendRequest(app, `PUT /flags/f${at}`, { on: true });
  const call = flags.calls.find(({ route }) => route === "GET /flags") ?? expect.fail();
  const steps = await store.read("local", (state, at, lookup) => {
    const seen = { term: 1, index: 1, consistency: "local", ageMs: 0 } as const;
    const chain = () => expect.fail();
    const local = { store: state, at, lookup, seen, nowMs: 0, chain };
    return [...tableSteps(flags, call, { params: {}, query: null, caller: null }, local)].length;
  });
  expect(steps).toBeGreaterThan(3);
  expect(Object.keys((await sendRequest(app, "GET /flags")).body)).toHaveLength(200);
});

test("a table stream needs permission for its table, and HEAD starts no stream", async () => {
  const headers = { accept: "text/event-stream" };
  const closed = createApp(fixture({ store: loneStore({ rootPassword: "its hash" }) }));
  const denied = await closed.request("/flags", { headers });
  expect(await denied.json()).toMatchObject({ status: 401, code: "request.unauthorized" });
  const headResponse = await createApp(fixture()).request("/flags", { method: "HEAD", headers });
  expect(headResponse.headers.get("content-type")).toBe("application/json");
});

test("a table stream tells nginx not to buffer it", async () => {
  const request = { headers: { accept: "text/event-stream" } };
  const { headers, body } = await createApp(fixture()).request("/flags", request);
  await body?.cancel();
  expect(headers.get("x-accel-buffering")).toBe("no");
});

test("a query that throws fails with a definite outcome, so clients do not retry it", async () => {
  const slips = service("slips", { rows: table(z.int()) })
    .query("GET /slips", () => {
      throw new Error("a slip");
    })
    .query("GET /slips/odd", () => {
      throw new Proxy({}, { getPrototypeOf: () => expect.fail() });
    })
    .query("GET /slips/bigint", () => 1n);
  const appOptions = fixture();
  const app = createApp({ ...appOptions, services: [slips] });
  for (const path of ["", "/odd", "/bigint"]) {
    const expected = { status: 500, code: "command.failed", outcome: "definite" };
    expect((await sendRequest(app, `GET /slips${path}`)).body).toMatchObject(expected);
  }
  expect((await sendRequest(app, "GET /slips")).body).toMatchObject({ detail: "slips: a slip" });
  expect(appOptions.logged.filter((line) => line.startsWith("a service failed"))).toHaveLength(4);
});

test("a schema or a query that never ends fails only that request, with 500", async () => {
  const endless = service("endless", { rows: table(z.int()) })
    .command("POST /endless", { body: z.string().regex(/^(a+)+$/) }, ({ body }) => body)
    .query("GET /endless", () => {
      for (;;);
    })
    .watch("GET /endless/rows", () => {
      for (;;);
    });
  const counted: unknown[] = [];
  const count = (...one: unknown[]) => void counted.push(one);
  const app = createApp({ ...fixture(), services: [endless], count });
  const body = JSON.stringify(`${"a".repeat(60)}b`);
  const calls = [
    app.request("/endless", { method: "POST", body }),
    app.request("/endless"),
    app.request("/endless/rows"),
    app.request("/endless/rows", { headers: { accept: "text/event-stream" } }),
  ];
  for (const response of await Promise.all(calls)) {
    expect(await response.json()).toMatchObject({
      status: 500,
      code: "command.failed",
      outcome: "definite",
      detail: expect.stringMatching(/^endless: it was terminated after \d+ ms/),
    });
  }
  const failures = counted.filter((one) => String(one).startsWith("service_failures_total"));
  expect(failures).toHaveLength(4);
});

test("a large body with very many problems, or whose check never ends, is the caller's fault", async () => {
  const lists = service("lists", {})
    .command("POST /list", { body: z.array(z.object({ guest: z.string() })) }, () => undefined)
    .command("POST /text", { body: z.string().regex(/^(a+)+$/) }, () => undefined);
  const counted: unknown[] = [];
  const app = createApp({ ...fixture(), services: [lists], count: (name) => counted.push(name) });
  const post = async (path: string, body: unknown) =>
    (await app.request(path, { method: "POST", body: JSON.stringify(body) })).json();
  expect(await post("/list", Array(10_000).fill({}))).toMatchObject({
    status: 400,
    problems: ["body.0.guest: expected a text, got nothing"],
  });
  expect(await post("/text", `${"a".repeat(20_000)}b`)).toMatchObject({
    status: 400,
    detail: expect.stringContaining("too long to check"),
  });
  expect(counted).not.toContain("service_failures_total");
});
