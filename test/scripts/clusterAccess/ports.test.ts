import { expect, test } from "vitest";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";

test("concurrent searches for free ports return different ports", async () => {
  const found = await Promise.all(Array.from({ length: 6 }, () => findBasePort(3)));
  expect(new Set(found).size).toBe(found.length);
});
