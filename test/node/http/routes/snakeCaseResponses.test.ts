import { expect, test } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { inBothCases } from "../../../../node/src/http/routes/snakeCaseResponses.ts";
import { services } from "../../../../node/src/services/registry.ts";
import { fixture } from "../fixture.ts";

test("camelCase fields get a snake_case copy at every depth, and no field is replaced", () => {
  const inner = { memoryMb: 1, memory_mb: 1 };
  expect(inBothCases([{ lastUse: [{ memoryMb: 1 }], aB: 1, a_b: 2, none: null }])).toEqual([
    { lastUse: [inner], last_use: [inner], aB: 1, a_b: 2, none: null },
  ]);
});

test.each([
  { env: { apiKey: "1" } },
  { args: { order: { paidBy: "anna" } } },
  { parameters: { myLimit: 1, JOB_FEE: 2 } },
  { transactions: [{ chainId: "0x1" }] },
  { ballot: { primaryType: "Ballot", domain: { chainId: 1 } } },
  { paid: { "0xAbCd": "1" } },
])("user-defined names are left unchanged: %j", (value) => {
  expect(inBothCases(value)).toEqual(value);
});

test.each(["/api/v1/workers/stats/overview", "/api/idle-compute/stats"])(
  "the response of %s has snake_case fields only if SNAKE_CASE is set",
  async (path) => {
    const sendRequest = (hasSnakeCase: boolean, method = "GET") =>
      createApp({ ...fixture(), services, hasSnakeCase }).request(path, { method });
    const camelCaseBody = (await (await sendRequest(false)).json()) as object;
    expect(camelCaseBody).not.toHaveProperty("jobs_completed");
    expect(await (await sendRequest(true)).json()).toMatchObject({
      ...camelCaseBody,
      jobs_completed: 0,
    });
    expect((await sendRequest(true, "HEAD")).status).toBe(200);
  },
);
