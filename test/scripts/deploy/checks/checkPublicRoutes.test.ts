import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Config } from "../../../../node/src/config/config.ts";
import { checkPublicRoutes } from "../../../../scripts/deploy/checks/checkPublicRoutes.ts";
import { noCommit, type Release } from "../../../../scripts/release/records.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const exportKiosk = `export * from "${import.meta.resolve("../../../support/services/kiosk.ts")}";`;

function checkService(source: string, publicRoutes: readonly string[]) {
  const folder = temporaryFolder();
  const manifest = { type: "module", dependencies: { "dstack-cluster": "file:a.tgz" } };
  const record = join(folder, "releases.json");
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(folder, "service.ts"), source);
  writeFileSync(record, "");
  writeFileSync(join(folder, ".gitignore"), "releases.json");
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
  expect(await checkService(exportKiosk, ["open", "GET /status"])).toEqual({
    refusals: [],
    warnings: [],
    served: ["POST /guess", "GET /status"],
  });
});

test.each([[["GET /shop"]], [[]]])(
  "a service that fails to load is refused with its error, if the public routes are %j",
  async (routes) => {
    const { refusals } = await checkService('throw new Error("SHOP_KEY is not set");', routes);
    expect(refusals).toEqual([expect.stringMatching(/cannot be loaded: .*SHOP_KEY is not set/)]);
  },
);

test("a service is loaded in its own folder, which has only the files of its image", async () => {
  const read = (file: string) =>
    checkService(`process.getBuiltinModule("fs").readFileSync("${file}"); ${exportKiosk}`, []);
  expect((await read("package.json")).refusals).toEqual([]);
  expect((await read("releases.json")).refusals).toEqual([
    expect.stringMatching(/ENOENT.*\nThe image leaves out releases.json: ignored by Git/),
  ]);
});
