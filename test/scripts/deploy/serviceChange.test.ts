/** `deploy --release` compares a service's tables with those of the present release. */
import { writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { expect, test } from "vitest";
import { readReleases, writeReleases } from "../../../scripts/release/records.ts";
import { commitAll, runShell, writeManifest } from "../../support/serviceProject.ts";
import { useDeployBed } from "./bed/deployBed.ts";

const bed = await useDeployBed();

/** Makes the bed's folder a service's repository, in which 1.1.0 makes a table private. */
async function recordServiceReleases(routes = ""): Promise<void> {
  const project = dirname(bed.record);
  writeManifest(project);
  writeFileSync(join(project, ".gitignore"), "deployment");
  runShell(project, "git init --quiet");
  const releases = (await readReleases(bed.record)).map((release, index) => {
    const code = `import { service, table, z } from "${resolve("node/src/framework/service.ts")}";
      export default service("shop", { seats: table(z.string(), { private: ${index === 1} }) })${routes};`;
    writeFileSync(join(project, "service.ts"), code);
    const service = { name: "shop", packageHash: "00".repeat(32) };
    return { ...release, service, gitCommit: commitAll(project) };
  });
  await writeReleases(bed.record, releases);
}

test("an upgrade that makes a table private can be taken back only until it is finished", async () => {
  await recordServiceReleases();
  await bed.reset({ members: 0 });
  await bed.deployFully([...bed.listCreationArguments(), "SERVICES=/app/service.ts"]);

  bed.world.badRelease = { version: "1.1.0", defect: "crashes at the start", seed: 1 };
  expect((await bed.deploy(["--release", "1.1.0"])).code).toBe(1);
  await bed.deployFully(["--release", "1.0.0"]);

  bed.world.badRelease = null;
  await bed.deployFully(["--release", "1.1.0"]);
  await bed.expectRefusal(["--release", "1.0.0"], "a private service stays private");

  const [first = expect.fail(), ...later] = await readReleases(bed.record);
  writeFileSync(join(dirname(bed.record), "service.ts"), 'throw new Error("a mistake");');
  const broken = { ...first, gitCommit: commitAll(dirname(bed.record)) };
  await writeReleases(bed.record, [broken, ...later]);
  await bed.expectRefusal(["--release", "1.0.0"], "cannot be loaded: a mistake");
});

test("a service with a signedIn route is refused without SITES, before anything is paid", async () => {
  await recordServiceReleases('.query("GET /me", { signedIn: true }, (c) => c.caller)');
  await bed.reset({ members: 0 });
  const args = [...bed.listCreationArguments(), "SERVICES=/app/service.ts"];
  await bed.expectRefusal(args, "SITES is not set, so nobody could sign in and call GET /me");
  const { code, stdout } = await bed.deploy([...args, "SITES=https://shop.example"]);
  expect(code).toBe(0);
  expect(stdout).toMatch(/Upload the files in \S+page to https:\/\/shop\.example/);
});
