import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { isRunning } from "../../../scripts/lib/identity.ts";
import { createSupervisor, type Supervisor } from "../../../scripts/lib/supervisor.ts";
import { pollUntil } from "../../../scripts/lib/wait.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { program } from "./program.ts";

const idle = "console.log('up'); setInterval(() => {}, 1000)";
const ignoresSigterm =
  "process.on('SIGTERM', () => {}); console.log('up'); setInterval(() => {}, 1000)";
const restartCode = 75;

type Fixture = { readonly supervisor: Supervisor; readonly lines: string[]; log: string };

async function supervise({ isUp } = { isUp: true }): Promise<Fixture> {
  const lines: string[] = [];
  const log = join(temporaryFolder(), "part.log");
  const supervisor = createSupervisor({
    onProcessesChanged: () => undefined,
    report: (line) => lines.push(line),
  });
  if (isUp) supervisor.reportExits();
  onTestFinished(() => supervisor.stop(["part"], 0));
  return { supervisor, lines, log };
}

async function start({ supervisor, log }: Fixture, source: string): Promise<void> {
  await supervisor.start({ name: "part", command: program(source, log), restartCode });
}

async function startAndWait(fixture: Fixture, source: string): Promise<void> {
  await start(fixture, source);
  expect(await pollUntil(() => readFileSync(fixture.log, "utf8").includes("up"), patienceMs)).toBe(
    true,
  );
}

test("a service that exits by itself is reported with the end of its log", async () => {
  const fixture = await supervise();
  await start(fixture, "console.error('the disk is on fire'); process.exit(3)");

  expect(await pollUntil(() => fixture.lines.length > 0, patienceMs)).toBe(true);
  expect(fixture.lines[0]).toMatch(/^part exited with code 3; its log is .*part\.log$/m);
  expect(fixture.lines[0]).toContain("the disk is on fire");
  expect(() => fixture.supervisor.requireRunning("part")).toThrow("the disk is on fire");
});

test("the restart command of a service is suggested only once the cluster is up", async () => {
  const fixture = await supervise({ isUp: false });
  const command = program("process.exit(3)", fixture.log);
  const revival = "`heal`";
  await fixture.supervisor.start({ name: "part", command, restartCode, restartCommand: revival });
  await fixture.supervisor.waitForExit("part");
  const requireRunning = () => fixture.supervisor.requireRunning("part");
  expect(requireRunning).toThrow("fix that, and start again");
  fixture.supervisor.reportExits();
  expect(requireRunning).toThrow("`heal` starts it again");
});

test("a replaced service is restarted a limited number of times", async () => {
  const fixture = await supervise();
  await start(fixture, `process.exit(${restartCode})`);

  const gaveUp = () => fixture.lines.some((line) => line.includes("exited with code 75"));
  expect(await pollUntil(gaveUp, patienceMs)).toBe(true);
  const restarts = fixture.lines.filter((line) => line.includes("starting it again"));
  expect(restarts).toHaveLength(5);
});

test("a service that is stopped on purpose is not reported", async () => {
  const fixture = await supervise();
  await startAndWait(fixture, idle);
  const [process] = fixture.supervisor.processes();

  await fixture.supervisor.stop(["part"], patienceMs);

  expect(fixture.lines).toEqual([]);
  expect(fixture.supervisor.processes()).toEqual([]);
  expect(process === undefined || isRunning(process)).toBe(false);
});

test("a service that ignores SIGTERM is killed after its grace period", async () => {
  const fixture = await supervise();
  await startAndWait(fixture, ignoresSigterm);
  const startedMs = performance.now();

  await fixture.supervisor.stop(["part"], 300);

  expect(performance.now() - startedMs).toBeGreaterThanOrEqual(290);
  expect(fixture.supervisor.isRunning("part")).toBe(false);
});

test("a suspended service still receives SIGTERM", async () => {
  const fixture = await supervise();
  await startAndWait(fixture, idle);
  fixture.supervisor.signal("part", "SIGSTOP");

  // Longer than the test may take, so that SIGKILL cannot be what ends the part.
  await fixture.supervisor.stop(["part"], 3_600_000);

  expect(fixture.supervisor.isRunning("part")).toBe(false);
});

test("nothing is started once the supervisor is closed", async () => {
  const fixture = await supervise();
  fixture.supervisor.close();

  await expect(start(fixture, idle)).rejects.toThrow("the cluster is stopping");
  expect(fixture.supervisor.processes()).toEqual([]);
});

test("a missing program is named in the error", async () => {
  const { supervisor, log } = await supervise();
  const command = { program: "/no/such/program", args: [], env: {}, logFile: log };

  const started = supervisor.start({ name: "part", command, restartCode: null });

  await expect(started).rejects.toThrow("cannot run /no/such/program");
});
