/** A clone runs its bundles, and its sources as soon as one of them is edited. */
import { execFile } from "node:child_process";
import {
  appendFileSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";

const execute = promisify(execFile);

async function createClone() {
  const cwd = mkdtempSync(join(tmpdir(), "clone-"));
  const run = (...args: string[]) =>
    execute(process.execPath, ["scripts/dstack-cluster.js", ...args], { cwd });
  onTestFinished(async () => {
    await run("stop");
    await rm(cwd, { recursive: true });
  });
  const paths = globSync(["{node,scripts,simulator,compose,dist,test}", "*.json"]);
  await execute("cp", ["-R", ...paths, cwd]);
  symlinkSync(resolve("node_modules"), join(cwd, "node_modules"));
  await execute(process.execPath, ["scripts/build/package.ts"], { cwd });
  const mark = (file: string) =>
    appendFileSync(join(cwd, file), `\nconsole.error("ran ${file}");\n`);
  return { cwd, run, mark };
}

test("an edit takes effect in the next command, and in the next node that starts", async () => {
  const { cwd, run, mark } = await createClone();
  const readLog = () => readFileSync(join(cwd, ".cluster/logs/node1.log"), "utf8");
  mark("dist/clone/program.js");
  mark("dist/node/src/runNode.js");
  const start = ["start", "--detach", "--nodes", "1", "--base-port", `${await findBasePort(1)}`];
  expect((await run(...start)).stdout).not.toContain("npm run prepare");
  const built = await run("status", "--json");
  expect(built.stderr).toBe("ran dist/clone/program.js\n");
  expect(readLog()).toContain("ran dist/node/src/runNode.js");

  mark("scripts/lab/status.ts");
  expect((await run("status")).stderr).toBe("ran scripts/lab/status.ts\n");
  mark("node/src/runNode.ts");
  await run("fault", "restart", "1");
  expect(readLog()).toContain("ran node/src/runNode.ts");

  // The `start` of 0.5.0 does not record the contracts.
  const recordFile = join(cwd, ".cluster/cluster.json");
  const { contracts, ...earlierRecord } = JSON.parse(readFileSync(recordFile, "utf8"));
  writeFileSync(recordFile, JSON.stringify(earlierRecord));
  expect(JSON.parse(built.stdout)).toMatchObject(contracts);
  expect(JSON.parse((await run("status", "--json")).stdout)).toMatchObject(contracts);

  await run("stop");
  expect((await run(...start)).stdout).toContain("slower until you run `npm run prepare`");
});

test("a command runs without its damaged bundle, and the next build repairs it and cleans up", async () => {
  const { cwd, run } = await createClone();
  const intact = await run("--version");
  writeFileSync(join(cwd, "dist/clone/program.js"), "");
  expect(await run("--version")).toEqual({
    stdout: intact.stdout,
    stderr: expect.stringContaining("`npm run prepare` rebuilds it"),
  });
  for (const name of ["dist.backup", "dist.building-killed"]) {
    mkdirSync(join(cwd, name));
    utimesSync(join(cwd, name), 0, 0);
  }
  mkdirSync(join(cwd, "dist.building-running"));
  await execute(process.execPath, ["scripts/build/package.ts"], { cwd });
  expect(await run("--version")).toEqual({ stdout: intact.stdout, stderr: "" });
  expect(globSync("dist.*", { cwd }).toSorted()).toEqual(["dist.backup", "dist.building-running"]);
});
