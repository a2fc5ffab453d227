/** `release` in a service's folder, with the container engine replaced. `test/containers/serviceImage.test.ts` has a real one. */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { computeComposeHash } from "../../../scripts/release/composeHash.ts";
import { buildImages } from "../../../scripts/release/image.ts";
import { renderReleaseAppCompose } from "../../../scripts/release/machine.ts";
import { readReleases, requireRelease, writeReleases } from "../../../scripts/release/records.ts";
import { findStartProblems } from "../../../scripts/release/startProblems.ts";
import { examineFile } from "../../../scripts/verify/audit/examineFile.ts";
import { publicDigest, startFakeRegistry } from "../../support/fakeRegistry.ts";
import {
  commitAll,
  createServiceProject,
  runShell,
  writeManifest,
  writePackage,
} from "../../support/serviceProject.ts";
import { runCommand } from "../run.ts";
import { digest } from "./samples.ts";

vi.mock("../../../scripts/release/image.ts", { spy: true });

const record = "compose/releases.json";
const values = { RPC_URLS: "https://a", CONTRACT_ADDRESS: `0x${"5f".repeat(20)}` };
let project: string;
/** The files that the last build got. */
let builtFiles: readonly string[];

function enter(folder: string): string {
  const before = process.cwd();
  onTestFinished(() => process.chdir(before));
  process.chdir(folder);
  return folder;
}

beforeEach(() => {
  project = enter(createServiceProject());
  vi.mocked(buildImages)
    .mockReset()
    .mockImplementation(async ({ context }) => {
      builtFiles = readdirSync(context);
      return { node: { digest, imageId: digest }, connect: null };
    });
});

const release = (...args: readonly string[]) =>
  runCommand(["release", "--build", "registry.example/shop", "--base", `node@${digest}`, ...args]);
const render = (version: string, others = {}) =>
  renderReleaseAppCompose({ record, release: version }, { ...values, ...others }, undefined);

test("a clone's `release` releases the service, and `verify` names it and its commit", async () => {
  expect(await release()).toMatchObject({
    code: 0,
    output: expect.stringMatching(/^service +shop$/m),
  });
  expect(vi.mocked(buildImages).mock.lastCall?.[1]).toMatchObject({
    target: "service",
    variant: "core",
  });
  const file = await render("0.1.0+core");
  expect(JSON.parse(file).docker_compose_file).toMatch(
    /"SERVICES": "\/app\/service.ts",\s+"SERVICES_ON": "counter"/,
  );
  expect(await examineFile(file, record)).toHaveProperty("release", {
    service: "shop",
    version: "0.1.0+core",
    gitCommit: runShell(project, "git rev-parse HEAD"),
    reproduce: "dstack-cluster release --check 0.1.0+core",
    changedFields: [],
  });
});

test("a service in a subfolder of its repository is released with only that folder", async () => {
  enter(createServiceProject("apps/shop"));
  expect(await release()).toMatchObject({ code: 0 });
  expect(builtFiles).toContain("service.ts");
});

test("a release names the files that its image leaves out", async () => {
  writeFileSync("partner.pem", "");
  commitAll(project);
  expect((await release()).complaint).toContain("leaves out partner.pem: listed in .dockerignore");
});

test("a repository with SHA-256 gets a record that can be read again", async () => {
  runShell(project, "rm -rf .git && git init --quiet --object-format=sha256");
  const gitCommit = commitAll(project);
  expect(await release()).toMatchObject({ code: 0 });
  expect(await readReleases(record)).toMatchObject([{ gitCommit }]);
});

test("a record that could not be read again is not written", async () => {
  await release();
  const recorded = requireRelease(await readReleases(record), "0.1.0+core");
  await expect(writeReleases(record, [{ ...recorded, gitCommit: "" }])).rejects.toThrow(
    "gitCommit",
  );
  expect(await readReleases(record)).toEqual([recorded]);
});

test("a subfolder of the service releases nothing", async () => {
  mkdirSync("lib");
  process.chdir("lib");
  expect(await release()).toMatchObject({
    code: 2,
    complaint: expect.stringContaining(`cd ${project}`),
  });
});

test("uncommitted files and a newer installed package change nothing, and get a warning", async () => {
  writeFileSync(".env", "KEY=1");
  writePackage(project, 's/HEARTBEAT_MS: "100"/HEARTBEAT_MS: "200"/');
  expect((await release()).complaint).toContain(
    "lacks your uncommitted changes of dstack-cluster-1.tgz and 1 more",
  );
  expect(builtFiles).not.toContain(".env");
  expect(JSON.parse(await render("0.1.0+core")).docker_compose_file).toContain(
    '"HEARTBEAT_MS": "100"',
  );
});

test("only --full gives the optional services, without the suffix +core, and later releases keep them", async () => {
  await release("--full");
  writeManifest(project, { version: "0.2.0" });
  commitAll(project);
  await release();
  expect(vi.mocked(buildImages).mock.lastCall?.[1]).toMatchObject({ variant: "node" });
  await release("--core");
  expect((await readReleases(record)).map(({ version }) => version)).toEqual([
    "0.1.0",
    "0.2.0",
    "0.2.0+core",
  ]);
});

test("a build that is neither pushed nor saved says how to push it, which works from a later commit", async () => {
  const commit = runShell(project, "git rev-parse HEAD");
  expect((await release()).complaint).toContain(`--push --commit ${commit}`);
  commitAll(project);
  expect((await release("--commit", commit)).output).toContain("was already recorded");
});

test("the advice for a missing release names a valid image of the service's kind", async () => {
  writeManifest(project, { name: "@acme/shop" });
  commitAll(project);
  await release();
  const { complaint } = await runCommand(["release", "--check", "9.9.9"]);
  expect(complaint).toContain("release --build ghcr.io/OWNER/shop --push");
});

test("a version that is recorded for another commit is refused before the build", async () => {
  await release();
  commitAll(project);
  expect(await release()).toMatchObject({
    code: 1,
    complaint: expect.stringContaining("npm version patch"),
  });
  expect(buildImages).toHaveBeenCalledOnce();
});

test.each<readonly [string, () => unknown, string]>([
  ["no version", () => writeManifest(project, { version: undefined }), "npm version 0.1.0"],
  ["a path as its version", () => writeManifest(project, { version: "../x" }), "no valid version"],
  [
    "a stale lock file",
    () => writeManifest(project, { devDependencies: { ms: "2.1.3" } }),
    "lacks ms: run `npm install`",
  ],
  [
    "a pointer in place of the package",
    () => writeFileSync("dstack-cluster-1.tgz", "oid"),
    "without Git LFS",
  ],
  ["no lock file", () => runShell(project, "git rm package-lock.json"), "the lock file of pnpm"],
  [
    "a conflict in its lock file",
    () => writeFileSync("package-lock.json", "{\n<<<<<<< HEAD\n}"),
    "package-lock.json cannot be used",
  ],
  [
    "no package",
    () => runShell(project, "git rm *.tgz"),
    "has no dstack-cluster-1.tgz: commit that file, after `git add --force`",
  ],
  [
    "a Dockerfile of 0.6.0",
    () => runShell(project, "sed -i.old /VARIANT/d Dockerfile"),
    "cp node_modules/",
  ],
  [
    "a package from elsewhere",
    () => writeManifest(project, { dependencies: { "dstack-cluster": "git+file:///a" } }),
    "expected a copy in this folder",
  ],
])("a commit with %s is refused with the remedy", async (_, change, remedy) => {
  change();
  commitAll(project);
  expect(await release()).toMatchObject({ code: 1, complaint: expect.stringContaining(remedy) });
  expect(existsSync(record)).toBe(false);
});

test("--check prints the package's hash, and finds a record that misnames the service or adds a script", async () => {
  await release();
  const [hash] = runShell(project, "gzip -dc *.tgz | shasum -a 256").split(" ");
  const check = () => runCommand(["release", "--check", "0.1.0"]);
  expect(await check()).toMatchObject({
    code: 0,
    output: expect.stringMatching(
      RegExp(`package hash +ok +${hash}.*does not show that these two are genuine`, "s"),
    ),
  });

  const recorded = requireRelease(await readReleases(record), "0.1.0+core");
  const path = join("compose", recorded.template);
  const changed = Buffer.from(
    JSON.stringify({
      ...JSON.parse(readFileSync(path, "utf8")),
      public_logs: true,
      pre_launch_script: "id",
    }),
  );
  writeFileSync(path, changed);
  const service = { name: "bank", packageHash: `${hash}` };
  await writeReleases(record, [
    { ...recorded, service, templateHash: computeComposeHash(changed) },
  ]);
  expect(await check()).toMatchObject({
    code: 1,
    output: expect.stringMatching(
      /service +differs.*template hash +ok.*its changes +differs.*public_logs, pre_launch_script/s,
    ),
  });
});

test("a cluster cannot name other files than the release's service", async () => {
  await release();
  const recorded = requireRelease(await readReleases(record), "0.1.0+core");
  const findProblems = async (SERVICES: string) =>
    findStartProblems(await render(recorded.version, { SERVICES }), recorded);
  expect(await findProblems("/app/service.ts")).toEqual([]);
  expect(await findProblems("/app/services/shop.ts")).toEqual([
    expect.stringContaining("expected SERVICES=/app/service.ts"),
  ]);
});

test("--image records nothing that cannot be pulled, and names no check", async () => {
  const registry = await startFakeRegistry();
  const recordImage = (name: string, ...args: readonly string[]) =>
    runCommand(["release", "--image", `${registry}/${name}@${publicDigest}`, ...args]);
  expect((await recordImage("busy")).complaint).toContain("add --despite-silence");
  expect((await recordImage("missing", "--despite-silence")).complaint).toContain(
    "cannot be pulled",
  );
  expect(
    (await recordImage("single", "--connect-image", `${registry}/private@${publicDigest}`))
      .complaint,
  ).toContain("make the image public");
  expect(existsSync(record)).toBe(false);

  const { code, output } = await recordImage("busy", "--despite-silence");
  expect(code).toBe(0);
  expect(output).not.toContain("--check");
  expect(await examineFile(await render("0.1.0"), record)).toMatchObject({
    release: { reproduce: null },
  });
});

test("a record of 0.6.0 with `--image` still deploys, also beside a service's release", async () => {
  cpSync(join(import.meta.dirname, "released/9a5cc60b"), "compose", { recursive: true });
  const [before] = JSON.parse(readFileSync(record, "utf8"));
  expect(await release()).toMatchObject({ code: 0 });
  expect(JSON.parse(readFileSync(record, "utf8"))).toEqual([
    before,
    expect.objectContaining({ version: "0.1.0+core" }),
  ]);
  const file = await render("0.6.0+core", { SERVICES: "/app/services/toggles.ts" });
  expect(findStartProblems(file, before)).toEqual([]);
  expect(await examineFile(file, record)).toMatchObject({
    release: { version: "0.6.0+core", reproduce: null, changedFields: [] },
  });
});
