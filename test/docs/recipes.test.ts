/** Runs the services of two guides with their tests, as they are printed. */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { sharedFolder } from "../support/folders.ts";

const folder = sharedFolder();
const toUrl = (path: string) => pathToFileURL(resolve(path)).href;
/** The package's own name leads to `dist/`, which may be older than the sources. */
const modules: Readonly<Record<string, string>> = {
  "dstack-cluster/service": toUrl("node/src/framework/service.ts"),
  "dstack-cluster/contracts": toUrl("node/src/services/contracts/library.ts"),
  "dstack-cluster/testing": toUrl("node/src/testing/inMemory.ts"),
  viem: import.meta.resolve("viem"),
};

test.each([
  ["contracts.md", "bank.ts"],
  ["webhooks.md", "payments.ts"],
])("the test in %s passes with the page's service", async (page, file) => {
  const blocks = [...readFileSync(join("docs", page), "utf8").matchAll(/^```ts\n(.*?)^```/gms)];
  const [service = "", check = ""] = blocks.map(([, code = ""]) =>
    code.replaceAll(/from "(.+?)"/g, (_, name) => `from "${modules[name] ?? name}"`),
  );
  writeFileSync(join(folder, "package.json"), '{"type": "module"}');
  writeFileSync(join(folder, "Escrow.json"), '{"bytecode": {"object": "0x6000"}}');
  writeFileSync(join(folder, file), service);
  writeFileSync(join(folder, `check-${file}`), check);
  expect(check).toContain("assert.deepEqual");
  await import(toUrl(join(folder, `check-${file}`)));
});
