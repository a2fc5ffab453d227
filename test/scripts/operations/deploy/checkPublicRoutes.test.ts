import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Config } from "../../../../node/src/config/config.ts";
import { checkPublicRoutes } from "../../../../scripts/operations/deploy/checkPublicRoutes.ts";
import { noCommit, type Release } from "../../../../scripts/operations/release/records.ts";
import { temporaryFolder } from "../../../support/folders.ts";

function checkService(source: string, publicRoutes: readonly string[]) {
  const folder = temporaryFolder();
  const manifest = { type: "module", dependencies: { "dstack-cluster": "file:a.tgz" } };
  const record = join(folder, "releases.json");
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(folder, "service.ts"), source);
  writeFileSync(record, "");
  const config: Partial<Config> = {
    publicRoutes,
    services: ["/app/service.ts"],
    sites: ["https://shop.example"],
    servicesOn: [],
    servicesOff: [],
  };
  const service = { name: "shop", packageHash: "" };
  const release = { version: "1.0.0", gitCommit: noCommit, service } as Release;
  return checkPublicRoutes(config as Config, release, { record, values: {} });
}

test("the entry open is shown as the routes of the release's service", async () => {
  const kiosk = import.meta.resolve("../../../support/services/kiosk.ts");
  expect(await checkService(`export * from "${kiosk}";`, ["open", "GET /status"])).toEqual({
    refusals: [],
    warnings: [],
    served: ["POST /guess", "GET /status"],
  });
});

test("a service that fails to load in its own repository is reported with its error", async () => {
  const { warnings } = await checkService('throw new Error("SHOP_KEY is not set");', ["GET /shop"]);
  expect(warnings).toEqual([expect.stringMatching(/cannot be loaded here: .*SHOP_KEY is not set/)]);
});
