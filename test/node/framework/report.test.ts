import { expect, test } from "vitest";
import { service, table, z } from "../../../node/src/framework/service.ts";
import { inMemory } from "../../../node/src/testing/inMemory.ts";

const heights = service("heights", {
  told: table(z.number()),
});
const height = heights.report("height", z.number(), ({ told, member, cluster, input, refuse }) => {
  if (!cluster.members.includes(member)) refuse(403, "member.unknown");
  told.set(member, input);
});
heights.query("GET /height", ({ told }) => Math.max(0, ...[...told.entries()].map(([, at]) => at)));

test("each member reports only its own value, and clients cannot send member reports", () => {
  const cluster = inMemory([heights]);
  const [first, second] = cluster.cluster.members;
  cluster.report(height, 7, [first ?? expect.unreachable()]);
  cluster.report(height, 9, [second ?? expect.unreachable()]);
  expect(cluster.call("GET /height").body).toBe(9);
  expect(() => cluster.report(height, 11, ["0xstranger"])).toThrow("member.unknown");
  expect(() => cluster.call("height", { body: 11 })).toThrow("no service declares");
});
