import { expect, test } from "vitest";
import { z } from "zod";
import { services } from "../../../../node/src/services/registry.ts";
import { largestValue, type Schema } from "../../../../scripts/lab/largestCalls/largestValue.ts";

const bytesMax = 100_000;
const bodies = services.flatMap(({ calls }) =>
  calls.flatMap(({ route, options: { body } }) => (body === undefined ? [] : [{ route, body }])),
);

test.each(bodies)("$route accepts the largest body that its schema describes", ({ body }) => {
  const schema = z.toJSONSchema(body, { io: "input", unrepresentable: "any" });
  const value = largestValue(schema as Schema, bytesMax);
  // Rules that the schema cannot express, such as fields that exclude one another, are "custom".
  const { issues = [] } = body.safeParse(value).error ?? {};
  expect(issues.filter(({ code }) => code !== "custom")).toEqual([]);
});

test("an unbounded list fills the available bytes", () => {
  const value = largestValue({ type: "array", items: { type: "integer", maximum: 9 } }, 1_000);
  expect(JSON.stringify(value).length).toBeGreaterThan(900);
  expect(JSON.stringify(value).length).toBeLessThanOrEqual(1_000);
});
