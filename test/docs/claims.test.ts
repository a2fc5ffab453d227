import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

test("each claim against hosts names a test that exists", () => {
  const rows = readFileSync("test/docs/claims.md", "utf8").match(/^\|.*/gm)?.slice(2) ?? [];
  expect(rows).not.toEqual([]);
  const missing = rows.filter((row) => {
    const [file = "", title = ""] = row.split(/ ?\| ?/).slice(3);
    const path = file.endsWith(".sol") ? `contracts/test/${file}` : `test/${file}.test.ts`;
    return title === "" || !readFileSync(path, "utf8").includes(title);
  });
  expect(missing).toEqual([]);
});
