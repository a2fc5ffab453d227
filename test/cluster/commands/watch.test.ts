/** `start --watch` in the production shape, with a service whose version is in a file that it imports. */
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import { get, post } from "../../../scripts/clusterAccess/request.ts";
import { program, runCli } from "../../support/commandLine.ts";
import { patienceMs } from "../../support/patience.ts";
import { type RunningProcess, startProcess } from "../../support/processes.ts";

const folder = mkdtempSync(join(tmpdir(), "watch-"));
const dataDirArgs = ["--data-dir", join(folder, "data")];
const framework = JSON.stringify(resolve("node/src/framework/service.ts"));
const serviceText = `
import { service, table, z } from ${framework};
import { version } from "./version.mts";
export * from "./version.mts";
export const notes = service("notes", { notes: table(z.string(), { private: true }) })
  .command("POST /notes", { open: true, body: z.object({}) }, (c) => c.notes.set("first", "kept"))
  .command("POST /wrong", { open: true, body: z.object({}) }, (c) => c.notes.set("first", 5))
  .query("GET /notes", { open: true }, (c) => ({ version, note: c.notes.get("first") }));
process.on("SIGUSR2", () => { for (;;); });
`;
let start: RunningProcess;
let urls: readonly string[];

beforeAll(async () => {
  save("service.mts", serviceText);
  saveVersion("first");
  const basePort = await findBasePort(3);
  urls = [0, 1, 2].map((position) => `https://127.0.0.1:${basePort + position}`);
  start = await startProcess({
    command: process.execPath,
    args: [
      program,
      "start",
      "--watch",
      "--production",
      "--base-port",
      `${basePort}`,
      ...dataDirArgs,
    ],
    env: { SERVICES: join(folder, "service.mts") },
    ready: /Ctrl-C stops everything/,
  });
  // Private tables open soon after the start.
  async function write(): Promise<void> {
    const { status, text } = await post(`${urls[0]}/notes`, {}, patienceMs);
    expect(status, text).toBeLessThan(300);
  }
  await vi.waitFor(write, patienceMs);
});
afterAll(async () => {
  await start?.stop();
  rmSync(folder, { recursive: true, force: true });
});

test("a private service's error is logged and printed in full, and its caller does not get it", async () => {
  const { status, text } = await post(`${urls[0]}/wrong`, {}, patienceMs);
  expect([status, text]).toEqual([500, expect.not.stringContaining("expected string")]);
  const log = join(folder, "data/logs/node1.log");
  await expect.poll(() => readFileSync(log, "utf8")).toContain("expected string");
  await expect.poll(start.output).toMatch(/error: node\d: a service failed .*expected string/s);
});

test("the last of several saves is served, and the data stay", async () => {
  writeFileSync(join(folder, "version.mts"), 'export const version = "in place";');
  await expect.poll(start.output).toMatch(/changed .*version\.mts/);
  save("version.mts", "export const");
  saveVersion("last");
  await expectServed("last");
  await expect.poll(start.output).toMatch(/serving +the new version$/);
});

test.each([
  ["a syntax error", "\nexport const = ;", /cannot be loaded: .* \(line 3 of version\.mts\)/],
  ["an exception", 'throw new Error("no such luck");', /cannot be loaded: no such luck/],
  ["an endless wait", "await new Promise(() => {});", /waits forever while it loads/],
  [
    "a route that is taken",
    `import { service } from ${framework};\nexport const other = service("other", {}).query("GET /status", {}, () => 1);`,
    /other: GET \/status is a route of the node/,
  ],
  ["a missing import", 'import "./later.mts";', /Cannot find module .*later\.mts/],
])("%s is printed, and no node is restarted", async (_name, code, message) => {
  const pids = listPids();
  save("version.mts", `export const version = "broken";\n${code}`);
  await expect.poll(start.output).toMatch(message);
  await expectServed("last");
  expect(listPids()).toEqual(pids);
});

test("a node that restarts gets the checked version, although the files are broken", async () => {
  await runCli(["fault", "restart", "2", ...dataDirArgs]);
  await expectServed("last");
});

test("a missing import is picked up once it exists", async () => {
  save("later.mts", "");
  await expectServed("broken");
});

test("a limit that differs between members is refused, and does not keep a node from restarting", async () => {
  const field = "z.string().max(process.pid)";
  save("service.mts", serviceText.replace("z.string()", field));
  await expect.poll(start.output).toContain("members would disagree");
  await runCli(["fault", "restart", "2", ...dataDirArgs]);
  await expectServed("broken");
  save("service.mts", serviceText);
  saveVersion("agreed");
  await expectServed("agreed");
});

test("a save replaces a version that loops while it loads, a hanging node and a killed node", async () => {
  const countChanges = () => start.output().split("changed").length;
  const changeCount = countChanges();
  save("version.mts", "export const version = 0; for (;;);");
  await expect.poll(countChanges).toBeGreaterThan(changeCount);
  const [pid = expect.unreachable()] = listPids();
  await runCli(["fault", "kill", "2", ...dataDirArgs]);
  process.kill(pid, "SIGUSR2");
  saveVersion("repaired");
  await expectServed("repaired");
});

test("the old version returns if the new one passes its trial, but ends all members", async () => {
  const isMember = "/node[0-9]$/.test(process.env.DATA_DIR)";
  save("version.mts", `export const version = 0; if (${isMember}) process.exit(1);`);
  await expect.poll(start.output).toContain("the old one is started again");
  await expectServed("repaired");
});

/** As many editors do: writes another file, and renames it. */
function save(name: string, text: string): void {
  writeFileSync(join(folder, "saving"), text);
  renameSync(join(folder, "saving"), join(folder, name));
}

function saveVersion(version: string): void {
  save("version.mts", `export const version: string = "${version}";`);
}

async function expectServed(version: string): Promise<void> {
  for (const url of urls) {
    const read = async () => JSON.parse((await get(`${url}/notes`, 2_000)).text);
    await expect.poll(read).toEqual({ version, note: "kept" });
  }
}

function listPids(): readonly number[] {
  const { processes = [] } = readRecord(createLayout(join(folder, "data")).record) ?? {};
  return processes.filter(({ name }) => name.startsWith("node")).map(({ pid }) => pid);
}
