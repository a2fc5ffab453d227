/** Releases of a small repository, with an image that has already been pushed. */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { cp, mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeEach, expect, test, vi } from "vitest";
import type { ClusterValues } from "../../../scripts/release/appCompose.ts";
import { renderReleaseAppCompose } from "../../../scripts/release/machine.ts";
import { makeRelease } from "../../../scripts/release/make.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { digest } from "./samples.ts";

vi.mock("../../../scripts/release/registry.ts", () => ({
  findPullProblem: async () => null,
}));

const execute = promisify(execFile);
const epochSeconds = 1_700_000_000;
let repository: string;
let record: string;
let notes: string[];

beforeEach(async () => {
  repository = temporaryFolder();
  record = join(repository, "compose/releases.json");
  notes = [];
  await mkdir(join(repository, "compose"));
  await write("package.json", '{"version":"1.0.0"}');
  await write("compose/Dockerfile", "ARG NODE_IMAGE=node:24-slim\n");
  await write("compose/dstack.yaml", `services:\n  a:\n    image: \${NODE_IMAGE:?x}\n`);
  await git("init", "--quiet");
  await commit();
});

async function write(path: string, text: string): Promise<void> {
  await writeFile(join(repository, path), text);
}

async function git(...args: readonly string[]): Promise<string> {
  const author = ["-c", "user.name=a", "-c", "user.email=a@example.org"];
  const env = { ...process.env, GIT_COMMITTER_DATE: `${epochSeconds} +0000` };
  return (await execute("git", [...author, ...args], { cwd: repository, env })).stdout.trim();
}

async function commit(): Promise<void> {
  await git("add", "--all");
  await git("commit", "--quiet", "--message", "a");
}

const image = `ghcr.io/x/y@${digest}`;
const make = (options: { version?: string; image?: string; revision?: string } = {}) =>
  makeRelease({
    repository,
    record,
    version: options.version ?? "1.0.0",
    revision: options.revision ?? "HEAD",
    source: { kind: "pushed", image: options.image ?? image },
    base: null,
    log: (text) => notes.push(text),
  });

test("a release records its commit, its image, and the hash of the template that it writes", async () => {
  const head = await git("rev-parse", "HEAD");
  const { release, isNew } = await make();

  const file = await readFile(join(repository, "compose", release.template));
  expect(isNew).toBe(true);
  expect(release).toEqual({
    version: "1.0.0",
    gitCommit: head,
    sourceDateEpoch: epochSeconds,
    platform: "linux/amd64",
    baseImage: "node:24-slim",
    image,
    imageDigest: digest,
    imageId: null,
    template: "releases/1.0.0/template.json",
    templateHash: createHash("sha256").update(file).digest("hex"),
    reproduce: "nothing: `release` did not build its image",
  });
  expect(JSON.parse(await readFile(record, "utf8"))).toEqual([release]);
  expect(JSON.parse(file.toString())).toMatchObject({
    docker_compose_file: `services:\n  a:\n    image: ${image}\n`,
  });
  expect(notes.join("\n")).not.toContain("warning");
});

test("a release is made from the commit, regardless of the working tree", async () => {
  await write("compose/dstack.yaml", "changed");
  await write("package.json", "changed");
  const { release } = await make();
  await commit();
  expect(await make({ revision: release.gitCommit })).toEqual({ release, isNew: false });
});

test("another image under a released version is refused, and changes no file", async () => {
  const { release } = await make();
  const other = `ghcr.io/x/y@sha256:${"ef".repeat(32)}`;
  await expect(make({ image: other })).rejects.toThrow(
    /^release 1\.0\.0 is already recorded with different values: image ghcr.*expected a new version$/,
  );
  expect(JSON.parse(await readFile(record, "utf8"))).toEqual([release]);
  const file = await readFile(join(repository, "compose", release.template), "utf8");
  expect(file).toContain(digest);
});

test("a commit of another version is refused", async () => {
  await expect(make({ version: "1.1.0" })).rejects.toThrow(
    /^package\.json of commit [0-9a-f]{40} has version 1\.0\.0; expected 1\.1\.0: run `npm version 1\.1\.0 .*commit/,
  );
  await expect(stat(record)).rejects.toThrow(/ENOENT/);
});

test("a compose file with an unpinned image is refused", async () => {
  await write("compose/dstack.yaml", `a:\n  image: \${NODE_IMAGE}\nb:\n  image: caddy:2\n`);
  await commit();
  await expect(make()).rejects.toThrow(
    "compose/dstack.yaml: line 4 names an image without digest, caddy:2: expected name@sha256:…",
  );
});

test("an unknown revision is refused with git's message", async () => {
  await expect(make({ revision: "v9" })).rejects.toThrow(/^git log failed: .*v9/s);
});

test("a core release is recorded beside the full one, and a cluster can ask only for its services", async () => {
  await cp(new URL("../../../compose", import.meta.url), join(repository, "compose"), {
    recursive: true,
  });
  await write("compose/releases.json", "[]");
  await commit();
  const full = (await make()).release;
  const coreImage = `ghcr.io/x/y@sha256:${"ef".repeat(32)}`;
  const core = (await make({ version: "1.0.0+core", image: coreImage })).release;
  expect(JSON.parse(await readFile(record, "utf8"))).toEqual([full, core]);

  const values = { RPC_URLS: "https://a", CONTRACT_ADDRESS: `0x${"5f".repeat(20)}` };
  const render = async (release: string, others: ClusterValues = {}) => {
    const text = await renderReleaseAppCompose(
      { record, release },
      { ...values, ...others },
      undefined,
    );
    return JSON.parse(text).docker_compose_file;
  };
  expect(await render("1.0.0")).toContain('"SERVICES_ON": "all"');
  expect(await render("1.0.0+core")).toContain('"SERVICES_ON": "counter"');
  expect(await render("1.0.0+core")).toContain(coreImage);
  await expect(render("1.0.0+core", { SERVICES_ON: "flags" })).rejects.toThrow(
    "with release 1.0.0+core, SERVICES_ON: asks for the service flags",
  );
});

test("a core release of a commit without that image is refused", async () => {
  await expect(make({ version: "1.0.0+core" })).rejects.toThrow("has no core image");
});
