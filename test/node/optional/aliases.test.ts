/** The optional services' aliases map the routes of earlier systems to current calls, depending on the request. */
import { expect, test } from "vitest";
import { resolveAlias, translateFields } from "../../../node/src/framework/alias.ts";
import { aliases, services } from "../../../node/src/services/registry.ts";

const calls = new Map(services.flatMap((of) => of.calls.map((call) => [call.route, call])));
const findAlias = (route: string) => aliases.find((one) => one.route === route) ?? expect.fail();
const translateBody = (route: string, body: object) => {
  const alias = findAlias(route);
  return translateFields(alias, calls.get(resolveAlias(alias, body).to)?.options.body, body);
};

test("each job status maps to a call, and other values are refused", () => {
  const alias = findAlias("PUT /api/jobs/:id/status");
  const resolveStatus = (status: unknown) => resolveAlias(alias, { status, fence: 7 }).to;
  for (const [status, call] of [
    ...[["open", "release"] as const, ["preparing", "claim"] as const],
    ...[["submitted", "complete"] as const, ["expired", "expire"] as const],
  ]) {
    expect(resolveStatus(status)).toBe(`POST /api/v1/jobs/:id/${call}`);
  }
  for (const other of ["__proto__", "constructor", "flying", { toString: null }, undefined]) {
    expect(() => resolveStatus(other)).toThrow("status.unreachable");
  }
  expect(translateBody("PUT /api/jobs/:id/status", { status: "running", fence: 7 })).toEqual({
    state: "running",
    fence: 7,
  });
  expect(translateBody("PUT /api/jobs/:id/status", { status: "expired" })).toBeUndefined();
});

test("aliased field names are translated, also from snake_case, and others are kept", () => {
  const route = "POST /api/tokenomics/vote";
  const requestBody = { proposal_id: "1", support: "for", constructor: "mine", some_thing: 1 };
  expect(translateBody(route, requestBody)).toEqual({
    proposal: "1",
    side: "for",
    constructor: "mine",
    some_thing: 1,
  });
  const device = translateBody("POST /api/idle-compute/devices", {
    capabilities: { memory_mb: 1 },
  });
  expect(device).toEqual({ capabilities: { memoryMb: 1 }, whenIdle: true });
});

test("a field sent under two names is refused, because a signature does not cover their order", () => {
  const route = "POST /api/scheduler/jobs";
  const requirements = { memory_mb: 64, memoryMb: 65 };
  expect(() => translateBody(route, { requirements })).toThrow("request.invalid");
  expect(() => translateBody(route, { review_seconds: 1, reviewSeconds: 2 })).toThrow(
    "request.invalid",
  );
});

test("a status change without a fencing token pauses or resumes a job, and a call without a status updates the job", () => {
  for (const route of ["PUT /api/jobs/:id/status", "PATCH /api/scheduler/jobs/:id"]) {
    expect(translateBody(route, { status: "paused" })).toEqual({ paused: true });
    for (const status of ["open", "pending", "running"]) {
      expect(translateBody(route, { status })).toEqual({ paused: false });
    }
  }
  expect(translateBody("PATCH /api/scheduler/jobs/:id", { priority: 3 })).toEqual({ priority: 3 });
});

test.each([
  [{ minVram: 24 }, 24_576],
  [{ min_vram: "1.5" }, 1_536],
  [{ minVram: 8_192 }, 8_192],
  [{ minVramMb: 24 }, 24],
  [{ minVram: "much" }, "much"],
])("a GPU's memory may be in GB or in MB: %j", (parameters, minVramMb) => {
  const query = calls.get("GET /api/v1/workers")?.options.query;
  expect(translateFields(findAlias("GET /api/nodes"), query, parameters)).toEqual({
    onlineOnly: true,
    minVramMb,
  });
});

test.each([{ activeOnly: "false" }, { active_only: "false" }])(
  "/api/nodes lists offline workers with %j",
  (parameters) => {
    const query = calls.get("GET /api/v1/workers")?.options.query;
    expect(translateFields(findAlias("GET /api/nodes"), query, parameters)).toEqual({
      activeOnly: "false",
    });
  },
);
