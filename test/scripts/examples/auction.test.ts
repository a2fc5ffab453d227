/** Runs the tests that the example of an auction ships, and checks what its guide says about its size. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { sharedFolder } from "../../support/folders.ts";
import { redirectImports } from "../../support/userCode.ts";

const folder = sharedFolder();
const read = (file: string) => readFileSync(join("scripts/examples/auction", file), "utf8");

writeFileSync(join(folder, "package.json"), '{"type": "module"}');
for (const file of ["Escrow.json", "service.ts", "service.test.ts"])
  writeFileSync(join(folder, file), redirectImports(read(file)));
await import(pathToFileURL(join(folder, "service.test.ts")).href);

test("the auction's service and page together have under 150 lines", () => {
  const text = ["service.ts", "page/index.html", "page/page.js"].map(read).join("");
  expect(text.trimEnd().split("\n").length).toBeLessThan(150);
});
