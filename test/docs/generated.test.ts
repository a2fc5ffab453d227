import { expect, test } from "vitest";
import { findStalePages } from "../../scripts/build/manual/files.ts";
import { generatePages } from "../../scripts/build/manual/pages.ts";

test("the generated pages of the manual are up to date", () => {
  const stale = findStalePages(generatePages());

  expect(stale, "These pages are out of date or left over. Run: npm run docs").toEqual([]);
});
