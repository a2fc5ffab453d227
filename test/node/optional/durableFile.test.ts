import { expect, test } from "vitest";
import { listFileMovers } from "../lib/fileMovers.ts";

test("no optional system renames, links or syncs files, except for these reasons", () => {
  const reasons = {
    "scripts/optional/jobs/worker/attempt.ts": "gives an input a second name",
  };
  const found = listFileMovers().filter((file) => file.includes("/optional/"));
  expect(found).toEqual(Object.keys(reasons));
});
