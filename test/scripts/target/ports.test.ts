import { expect, test } from "vitest";
import { findBasePort } from "../../../scripts/target/ports.ts";

test("who looks for ports at the same time gets others", async () => {
  const found = await Promise.all(Array.from({ length: 6 }, () => findBasePort(3)));
  expect(new Set(found).size).toBe(found.length);
});
