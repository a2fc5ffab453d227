/** The scripts in scripts/failures, against one cluster of a plain `npm start`. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import {
  failureScripts,
  launchFailureScript,
  runFailureScript,
} from "../../scripts/failures/run.ts";
import {
  callScript,
  runScript,
  startArgs,
  waitForOutput,
} from "../../scripts/local/start/command.ts";
import { sharedFolder, temporaryFolder } from "../../support/folders.ts";

const dataDir = join(sharedFolder(), "data");
const cluster = { DSTACK_CLUSTER_DATA_DIR: dataDir };

beforeAll(async () => {
  const place = { dataDir, basePort: await findBasePort(3) };
  expect(await runScript("start", startArgs(place, "--detach"))).toMatchObject({ code: 0 });
});

afterAll(async () => {
  await callScript("stop", ["--data-dir", dataDir]);
});

/** An environment whose `curl` runs these lines of shell first. `$curl` is the real one. */
function withCurl(lines: string): Readonly<Record<string, string>> {
  const folder = temporaryFolder();
  const real = execFileSync("sh", ["-c", "command -v curl"], { encoding: "utf8" }).trim();
  const script = `#!/bin/sh\ncurl='${real}'\n${lines}\nexec "$curl" "$@"\n`;
  writeFileSync(join(folder, "curl"), script, { mode: 0o755 });
  const { PATH } = process.env;
  return { ...cluster, PATH: `${folder}${delimiter}${PATH}` };
}

test.each(failureScripts)("the failure script %s passes, and heals the cluster", async (name) => {
  const { code, output } = await runFailureScript(name, cluster);
  expect(output).toMatch(/All members are healthy\.\n.*\n.*PASSED: every member reads \d+ = /);
  expect(output.includes("Freezing node")).toBe(name === "isolate-leader");
  expect(code).toBe(0);
});

test("isolate-leader fails if a cluster with fault injection refuses the partition", async () => {
  const file = join(dataDir, "cluster.json");
  const record = readFileSync(file, "utf8");
  writeFileSync(file, JSON.stringify({ ...JSON.parse(record), faults: true }, null, 2));
  onTestFinished(() => writeFileSync(file, record));
  const { code, output } = await runFailureScript("isolate-leader", cluster);
  expect(output).toMatch(/Cutting the leader.*FAILED: error: /s);
  expect(output).not.toContain("Freezing");
  expect(code).toBe(1);
});

test("a failure script fails if an acknowledged increment is missing", async () => {
  const dropsThird = 'case "$*" in *"Idempotency-Key: "*"-3 "*) printf 200; exit ;; esac';
  const { code, output } = await runFailureScript("isolate-leader", withCurl(dropsThird));
  expect(output).toMatch(
    /FAILED: node1 reads \d+, expected \d+: an acknowledged increment was lost/,
  );
  expect(code).toBe(1);
});

test("a script reports its wait; if interrupted, it heals its fault, and exits with 1", async () => {
  // The script finds no leader after the first, so it is still waiting when the signal comes.
  const hidesSuccessor = `case "$*" in */status)
    [ -e "$0.seen" ] && exit 7
    "$curl" "$@" | grep -A 1 '"role":"leader"' && touch "$0.seen"
    exit ;;
  esac`;
  const running = launchFailureScript("kill-leader", {
    ...withCurl(hidesSuccessor),
    DSTACK_CLUSTER_PROGRESS: "",
  });
  await waitForOutput(running, "Killing the leader");
  const status = async () => (await callScript("status", ["--data-dir", dataDir])).output;
  await expect.poll(status, { timeout: 60_000 }).toMatch(/ down /);
  await expect.poll(running.output).toMatch(/Killing the leader.*Waiting for a leader \.{3}/s);
  running.process.kill("SIGINT");
  expect(await running.exited).toBe(1);
  const withoutProgress = running.output().replaceAll(/.* \.{3}\n/g, "");
  expect(withoutProgress).toMatch(/FAILED: interrupted\.\n.*Restarting node\d\.\n$/);
  expect(await status()).not.toMatch(/ down /);
});

test.each([
  ["/counter", 401, "Permissions are on"],
  ["/counter", 404, "This script needs the service `counter`"],
  ["/increment", 409, "To find the cause"],
])("a failure script stops before its fault if %s returns %i", async (path, status, advice) => {
  const refuses = `case "$*" in *${path}*) printf '{}${status}'; exit ;; esac`;
  const { code, output } = await runFailureScript("kill-leader", withCurl(refuses));
  expect(output).toContain(`FAILED: node1 refuses ${path} with status ${status}. ${advice}`);
  expect(output).not.toContain("Killing");
  expect(code).toBe(1);
});

test("a failure script explains how to start a cluster if none is running", async () => {
  const env = { DSTACK_CLUSTER_DATA_DIR: temporaryFolder() };
  const { code, output } = await runFailureScript("restart-all", env);
  expect(output).toMatch(/^FAILED: no cluster is running in .* Start one with `npm start`\.\n$/);
  expect(code).toBe(1);
});
