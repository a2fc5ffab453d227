import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";

const anvilPackage = {
  dependency: "@foundry-rs/anvil",
  source: "@foundry-rs/anvil-x",
  file: "bin/anvil",
};
let folder: string;

beforeEach(() => {
  folder = temporaryFolder();
  const { PATH: path = "" } = process.env;
  vi.stubEnv("PATH", `${folder}${delimiter}${path}`);
  vi.stubEnv("XDG_CACHE_HOME", join(folder, "cache"));
  vi.resetModules();
  vi.spyOn(process.stderr, "write").mockReturnValue(true);
});

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

/** Replaces npm with a script that records each call. */
function stubNpm(script: string): void {
  const file = join(folder, "npm");
  writeFileSync(file, `#!/bin/sh\necho "$@" >>${folder}/calls\n${script}\n`);
  chmodSync(file, 0o755);
}

async function fetchProgram(): Promise<string> {
  const { npmProgram } = await import("../../../scripts/lib/npmProgram.ts");
  return npmProgram(anvilPackage, "install it yourself");
}

test("npm fetches a program once, in the version that the project is tested with", async () => {
  stubNpm('bin="$3/node_modules/@foundry-rs/anvil-x/bin"; mkdir -p "$bin"; touch "$bin/anvil"');
  const program = await fetchProgram();
  expect(existsSync(program)).toBe(true);
  expect(await fetchProgram()).toBe(program);
  const calls = readFileSync(join(folder, "calls"), "utf8").trim().split("\n");
  const { devDependencies } = JSON.parse(readFileSync("package.json", "utf8"));
  expect(calls).toEqual([expect.stringContaining(`@${devDependencies["@foundry-rs/anvil"]}`)]);
});

test("a failed npm download is reported with npm's reason and the remedy", async () => {
  stubNpm("printf 'npm error code E404\\nnpm error 404 Not Found\\n' >&2; exit 1");
  await expect(fetchProgram()).rejects.toThrow(
    /anvil-x \S+ cannot be fetched \(404 Not Found\); install it yourself/,
  );
});
