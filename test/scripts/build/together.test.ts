import { execFile } from "node:child_process";
import { existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { countTests } from "../../../scripts/build/ci/tally.ts";
import { temporaryFolder } from "../../support/folders.ts";

const scripts = {
  "test:a": "echo noise; echo '  Tests  3 passed (3)'",
  "test:b": "echo noise >&2",
  "test:wrong": "echo first; echo 'a.ts(1,1): error TS2322: wrong type'; exit 3",
  "test:crash": "echo last words; kill -KILL $$",
  "test:orphan": "sleep 3600 & echo $! >pid",
  "test:share": "until grep 'nice 10' /proc/self/autogroup; do sleep 0.1; done",
  "test:vitest": "vitest run",
};

async function together(args: readonly string[], cwd = temporaryFolder()) {
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ type: "module", scripts }));
  const env = { ...process.env, FUZZ_SEED: "7", NO_COLOR: "1" };
  const program = resolve("scripts/build/together.ts");
  const { code = 0, stdout }: { readonly code?: number; readonly stdout: string } = await promisify(
    execFile,
  )(process.execPath, [program, ...args], { cwd, env }).catch(
    (error: unknown) => error as { readonly code: number; readonly stdout: string },
  );
  /** What is printed after the last script has ended. */
  const ending = stdout.slice(stdout.search(/^FAIL {2}\S+ \((exit code|signal)/m));
  return { code, stdout, ending };
}

test("scripts that pass print only their totals, which CI counts once", async () => {
  const { code, stdout } = await together(["test:a", "--then", "test:b"]);
  expect(stdout).toMatch(/^ok {4}test:a \(\d+ s\)\n +Tests {2}3 passed \(3\)$/m);
  expect(stdout).not.toContain("noise");
  expect(stdout).toMatch(/\n2 of 2 scripts passed in \d+ s: 3 tests passed, 0 failed\n$/);
  expect(countTests(stdout)).toEqual({ passed: 3, failed: 0 });
  expect(code).toBe(0);
});

test("a script that fails is printed in full, its error is repeated, and only later groups are left out", async () => {
  const { code, stdout, ending } = await together(["test:wrong", "test:a", "--then", "test:b"]);
  expect(stdout).toContain("\nfirst\n");
  expect(stdout).toContain("\nok    test:a");
  expect(ending).toContain(
    "FAIL  test:wrong (exit code 3)\n  a.ts(1,1): error TS2322: wrong type\n",
  );
  expect(ending).toMatch(
    /\n1 of 3 scripts passed .*\nnot run: test:b\nfailed: npm run test:wrong\n$/,
  );
  expect(code).toBe(1);
});

test("a script that is killed fails, and its last lines are repeated", async () => {
  const { code, ending } = await together(["test:crash"]);
  expect(ending).toContain("\n  last words\n");
  expect(code).toBe(1);
});

test("a process that a script leaves behind does not block the end of the run", async () => {
  const cwd = temporaryFolder();
  onTestFinished(() => void process.kill(Number(readFileSync(join(cwd, "pid"), "utf8"))));
  expect((await together(["test:orphan"], cwd)).code).toBe(0);
});

test("failed tests, broken files and crashes are repeated at the end, each with its command", async () => {
  const cwd = temporaryFolder();
  symlinkSync(resolve("node_modules"), join(cwd, "node_modules"));
  const files = {
    "vitest.config.js": `
      import { createStepReporter } from ${JSON.stringify(resolve("scripts/build/steps/vitestReporter.ts"))};
      export default { cacheDir: "cache", test: { globals: true, reporters: ["minimal", createStepReporter()] } };`,
    "sum.test.js": `test("adds", () => expect(1 + 1).toBe(3)); test("passes", () => {});`,
    "crash.test.js": `test("dies", () => process.kill(process.pid, "SIGKILL"));`,
    "broken.test.js": `throw new Error("cannot be loaded");`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const { code, stdout, ending } = await together(["test:vitest"], cwd);
  expect(ending).toMatch(
    /^ {2}sum.test.js > adds\n +expected 2 to be 3.*\n +run it alone: FUZZ_SEED=7 npx vitest run sum.test.js$/m,
  );
  expect(ending).toMatch(
    /^ {2}broken.test.js\n +cannot be loaded\n.* npx vitest run broken.test.js$/m,
  );
  expect(ending).toContain("\n  crash.test.js: did not finish\n");
  expect(countTests(stdout)).toEqual({ passed: 1, failed: 1 });
  expect(code).toBe(1);
});

test.runIf(existsSync("/proc/self/autogroup"))(
  "a script marked --idle runs in a session with low priority",
  async () => {
    expect((await together(["test:a", "--idle", "test:share"])).code).toBe(0);
  },
);
