/** Requests to the aliases of the optional services. */
import { expect, test } from "vitest";
import { createApp } from "../../../node/src/http/app.ts";
import { signCall, signerAddress } from "../../../node/src/services/signed.ts";
import { loneCluster, loneStore } from "../../support/loneStore.ts";
import { failing, fixture, leaderUrl } from "../http/fixture.ts";

async function sendRequest(path: string, body?: object) {
  const headers = { "content-type": "application/json" };
  const init = body && { method: "POST", headers, body: JSON.stringify(body) };
  const response = await createApp(fixture()).request(path, init);
  return { status: response.status, body: await response.json() };
}

test.each([{ toString: 1 }, { toString: null }, [1, { valueOf: 1 }]])(
  "an alias refuses a non-string parameter as its target route does: %j",
  async (limit) => {
    const query = new URLSearchParams({ limit: JSON.stringify(limit) });
    const targetResponse = await sendRequest(`/api/v1/jobs?${query}`);
    expect(targetResponse).toMatchObject({ status: 400, body: { code: "request.invalid" } });
    expect(await sendRequest("/api/jobs/query", { limit })).toEqual(targetResponse);
  },
);

test.each([".", ".."])(
  "a parameter cannot redirect an alias to another route: %s",
  async (address) => {
    const { status, body } = await sendRequest(`/api/tokenomics/balance?address=${address}`);
    expect({ status, body }).toMatchObject({
      status: 400,
      body: { detail: `address: expected a value other than "." or "..", got "${address}"` },
    });
  },
);

const key = `0x${"a1".repeat(32)}`;
const devices = "/api/idle-compute/devices";
const device = { capabilities: { cpu: 1, memory_mb: 64, docker: false, wasm: true } };
const register = "POST /api/v1/workers/register";

test("a call that is signed for an alias route is accepted and attributed to its signer", async () => {
  const signed = signCall(key, loneCluster, { route: `POST ${devices}`, body: device });
  expect(await sendRequest(devices, signed)).toMatchObject({
    status: 200,
    body: { address: signerAddress(key), whenIdle: true, capabilities: { memoryMb: 64 } },
  });
});

test("a call through an alias can be retried with the same idempotency key, even with authentication enabled", async () => {
  const app = createApp(fixture({ store: loneStore({ rootPassword: "its hash" }) }));
  const signed = signCall(key, loneCluster, { route: `POST ${devices}`, body: device });
  const headers = { "content-type": "application/json", "idempotency-key": "once" };
  const init = { method: "POST", headers, body: JSON.stringify(signed) };
  const [first, again] = [await app.request(devices, init), await app.request(devices, init)];
  expect([first.status, again.status]).toEqual([200, 200]);
  expect(await again.json()).toEqual(await first.json());
});

test("a redirect to the leader keeps the alias path that was signed", async () => {
  const app = createApp(fixture(failing({ code: "leader.elsewhere", leaderUrl })));
  const signed = signCall(key, loneCluster, { route: `POST ${devices}`, body: device });
  const init = { method: "POST", body: JSON.stringify(signed) };
  const { status, headers } = await app.request(`${devices}?forward=false`, init);
  const location = `${leaderUrl}${devices}?forward=false`;
  expect([status, headers.get("location")]).toEqual([421, location]);
});

test("a signature for one route is invalid for an equivalent or broader route", async () => {
  const capabilities = { cpu: 1, memoryMb: 64, docker: false, wasm: true };
  const body = { capabilities, whenIdle: true };
  const own = signCall(key, loneCluster, { route: register, body });
  const other = signCall(key, loneCluster, { route: `POST ${devices}`, body });
  for (const [path, sent] of [
    [devices, own],
    ["/api/v1/workers/register", other],
    [devices, { ...other, whenIdle: false }],
    [devices, { ...other, whenIdle: undefined }],
  ] as const) {
    const detail = expect.stringContaining(`signature of "POST ${path}" with the body as it was`);
    expect(await sendRequest(path, sent)).toMatchObject({
      status: 401,
      body: { code: "signature.wrong", detail },
    });
  }
  expect(await sendRequest(devices, other)).toMatchObject({ status: 200 });
});

test("a field that is sent under two names is refused, and so is an unknown status", async () => {
  expect(await sendRequest("/api/nodes/query", { min_vram: 8, minVram: 9 })).toMatchObject({
    status: 400,
    body: { detail: "min_vram and minVram are the same: expected one of them" },
  });
  const headers = { "content-type": "application/json" };
  const init = { method: "PUT", headers, body: JSON.stringify({ status: "flying" }) };
  const response = await createApp(fixture()).request("/api/jobs/j1/status", init);
  expect(await response.json()).toMatchObject({
    status: 409,
    detail: expect.stringMatching(/^status: expected open, pending, /),
  });
});

test("a body that becomes a URL's query is limited to the size of a query", async () => {
  expect(await sendRequest("/api/jobs/query", { status: "€".repeat(6_000) })).toMatchObject({
    status: 413,
    body: { detail: "the body: expected at most 16384 bytes" },
  });
  expect(await sendRequest("/api/jobs/query", { limit: 5 })).toMatchObject({
    status: 200,
    body: [],
  });
});

test("a route alias may take a path parameter from the query string", async () => {
  const address = `0x${"a1".repeat(20)}`;
  const own = await sendRequest(`/api/v1/governance/accounts/${address}`);
  const { status, body } = await sendRequest(`/api/tokenomics/balance?address=${address}`);
  expect([status, body]).toEqual([200, own.body]);
  expect((await sendRequest("/api/tokenomics/balance")).body).toMatchObject({
    status: 400,
    code: "request.invalid",
    detail: expect.stringContaining("address"),
  });
});
