/** Tries the ends of every range of numbers that an error or the help states. */
import { expect, test } from "vitest";
import { listAllRanges } from "./ranges.ts";

test("every numeric option accepts both ends of its stated range, and nothing beyond them", async () => {
  const ranges = await listAllRanges();
  expect(ranges.length).toBeGreaterThan(80);
  expect(ranges.map(({ name }) => name)).toEqual(
    expect.arrayContaining(["restore bump-revision", "soak hours"]),
  );
  for (const { name, min, max, findError } of ranges) {
    for (const end of [min, max]) expect.soft(findError(`${end}`), `${name} ${end}`).toBeNull();
    for (const beyond of [min - 1, max + 1])
      expect.soft(findError(`${beyond}`), `${name} ${beyond}`).not.toBeNull();
  }
});
