/** Runs the services of two guides with their tests, as they are printed. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { sharedFolder } from "../support/folders.ts";
import { redirectImports } from "../support/userCode.ts";

const folder = sharedFolder();

test.each([
  ["contracts.md", "bank.ts"],
  ["effects-and-events.md", "payments.ts"],
])("the test in %s passes with the page's service", async (page, file) => {
  const text = readFileSync(join("docs/build", page), "utf8");
  const blocks = [...text.slice(text.indexOf(`\`${file}\`:`)).matchAll(/^```ts\n(.*?)^```/gms)];
  const [service = "", check = ""] = blocks.map(([, code = ""]) => redirectImports(code));
  writeFileSync(join(folder, "package.json"), '{"type": "module"}');
  writeFileSync(join(folder, "Escrow.json"), '{"bytecode": {"object": "0x6000"}}');
  writeFileSync(join(folder, file), service);
  writeFileSync(join(folder, `check-${file}`), check);
  expect(check).toContain("assert.deepEqual");
  await import(pathToFileURL(join(folder, `check-${file}`)).href);
});
