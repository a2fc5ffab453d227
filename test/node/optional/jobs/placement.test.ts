import { afterEach, expect, test, vi } from "vitest";
import { sampleRows } from "../../../../node/src/optional/jobs/placement.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

test.each([
  ["all rows are scanned", 1_000],
  ["there are too many rows to scan", 20],
])("sampling eventually selects every row, where %s", (_, seenMost) => {
  const ids = Array.from({ length: 256 }, (_, at) => at.toString(16).padStart(2, "0"));
  const rows = {
    *entries(prefix = "") {
      for (const id of ids) if (id.startsWith(prefix)) yield [id, id] as [string, string];
    },
  };
  const taken = new Set<string>();
  for (let draw = 0; draw < 256; draw += 8) {
    vi.spyOn(Math, "random").mockReturnValue(draw / 256);
    const some = sampleRows(rows, "", 8, () => true, seenMost);
    expect(some).toHaveLength(8);
    for (const id of some) taken.add(id);
  }
  expect(taken.size).toBe(ids.length);
});
