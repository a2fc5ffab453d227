import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";

const scripts = {
  "test:a": "echo this is a",
  "test:b": "echo this is b >&2",
  "test:wrong": "echo this is wrong; exit 3",
  "test:share": "until grep 'nice 10' /proc/self/autogroup; do sleep 0.1; done",
};

async function together(...names: readonly string[]) {
  const cwd = temporaryFolder();
  await writeFile(join(cwd, "package.json"), JSON.stringify({ scripts }));
  const args = [resolve("scripts/build/together.ts"), ...names];
  return spawnSync(process.execPath, args, { cwd, encoding: "utf8", timeout: 120_000 });
}

test("scripts that pass, pass together, and all that they print is shown", async () => {
  const { status, stdout } = await together("test:a", "test:b");
  expect(stdout).toContain("\nthis is a\n");
  expect(stdout).toContain("\nthis is b\n");
  expect(stdout).toMatch(/\n2 of 2 scripts passed in \d+ s: test:a, test:b\n$/);
  expect(status).toBe(0);
});

test("one that fails is named, and ends none of the others", async () => {
  const { status, stdout } = await together("test:wrong", "test:a");
  expect(stdout).toContain("\nthis is a\n");
  expect(stdout.trimEnd().split("\n").at(-1)).toBe("failed: npm run test:wrong");
  expect(status).toBe(1);
});

test.runIf(existsSync("/proc/self/autogroup"))(
  "an idle one has a session of low priority",
  async () => {
    const { status, stdout } = await together("test:a", "--idle", "test:share");
    expect(stdout).toMatch(/^\/autogroup-\d+ nice 10$/m);
    expect(status).toBe(0);
  },
);
