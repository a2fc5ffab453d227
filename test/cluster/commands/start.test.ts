import { spawn } from "node:child_process";
import { rm, writeFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { get } from "../../../scripts/clusterAccess/request.ts";
import { identifyProcess } from "../../../scripts/lib/identity.ts";
import { pollUntil } from "../../../scripts/lib/wait.ts";
import {
  increment,
  launchScript,
  readLog,
  recordedProcesses,
  reserveLocation,
  runScript,
  startArgs,
  stillRunning,
  waitForOutput,
} from "../../scripts/local/start/command.ts";
import { patienceMs } from "../../support/patience.ts";

test("a cluster runs until Ctrl-C, and keeps its counter at the next start", async () => {
  const place = await reserveLocation();
  const urls = [0, 1, 2].map((position) => `http://127.0.0.1:${place.basePort + position}`);
  const first = launchScript("start", startArgs(place));
  await waitForOutput(first, "Ctrl-C stops everything.");
  for (const url of urls) expect(first.output()).toContain(url);
  expect(first.output().match(/^ {2}curl .*127\.0\.0\.1/gm)).toHaveLength(3);
  for (const [position, url] of urls.entries()) expect(await increment(url)).toBe(position + 1);
  const processes = recordedProcesses(place);
  expect(stillRunning(processes)).toEqual(["chain", "simulator", "node1", "node2", "node3"]);
  const governed = async () => (await get(`${urls[0]}/api/v1/governance`, patienceMs)).text;
  await expect.poll(governed, { timeout: 60_000 }).toContain('"SUSPECT_AFTER_MS":1000');

  first.process.kill("SIGINT");
  expect(await first.exited).toBe(0);
  expect(stillRunning(processes)).toEqual([]);
  expect(recordedProcesses(place)).toEqual([]);
  for (const line of readLog(place, "node1").trimEnd().split("\n")) {
    expect(JSON.parse(line)).toHaveProperty("level");
  }

  const second = launchScript("start", ["--data-dir", place.dataDir], {
    PUBLIC_ROUTES: "GET /counter",
  });
  await waitForOutput(second, "Ctrl-C stops everything.");
  const [, publicUrl] = /^Public URL: (\S+), for GET \/counter$/m.exec(second.output()) ?? [];
  await expect
    .poll(() => get(`${publicUrl}/counter`, patienceMs), { timeout: patienceMs })
    .toMatchObject({ status: 200 });
  expect(second.output()).toContain("found, with its members");
  expect(second.output()).not.toContain("do not follow the governance");
  expect(await increment(urls[1] ?? "")).toBe(4);
  second.process.kill("SIGTERM");
  expect(await second.exited).toBe(0);

  const { basePort } = await reserveLocation();
  const args = ["--data-dir", place.dataDir, "--base-port", `${basePort}`];
  const elsewhere = launchScript("start", args);
  await waitForOutput(elsewhere, "Ctrl-C stops everything.");
  expect(await increment(`http://127.0.0.1:${basePort + 2}`)).toBe(5);
});

test("a cluster started with TLS still uses TLS at the next start, and a member can leave", async () => {
  const place = await reserveLocation(2);
  const url = `https://127.0.0.1:${place.basePort}`;
  const first = launchScript("start", startArgs(place, "--nodes", "2", "--tls"));
  await waitForOutput(first, "Ctrl-C stops everything.");
  expect(first.output()).toContain(`curl -k -X POST ${url}/increment`);
  const governed = await get(`${url}/api/v1/events/sources/clusterparams`, patienceMs);
  expect(governed.status).toBe(200);
  first.process.kill("SIGINT");
  expect(await first.exited).toBe(0);

  const second = launchScript("start", ["--data-dir", place.dataDir]);
  await waitForOutput(second, "Ctrl-C stops everything.");
  const left = await runScript("leave", ["2", "--data-dir", place.dataDir]);
  expect(left).toMatchObject({ code: 0, output: expect.stringContaining("left: 1 member now") });
  const { status, peer } = await get(`${url}/health`, patienceMs);
  expect({ status, isSecure: peer !== null }).toEqual({ status: 200, isSecure: true });
  second.process.kill("SIGINT");
  expect(await second.exited).toBe(0);

  const plain = launchScript("start", ["--data-dir", place.dataDir, "--no-tls"]);
  await waitForOutput(plain, "Ctrl-C stops everything.");
  expect(plain.output()).toContain(`curl -X POST ${url.replace("https", "http")}/increment`);
});

test("processes left by a killed `start` command are reported by the next `start`, and ended by `stop`", async () => {
  const place = await reserveLocation();
  const own = { SUSPECT_AFTER_MS: "2000" };
  const detached = await runScript("start", startArgs(place, "--nodes", "1", "--detach"), own);
  expect(detached.output).toContain(
    "the members do not follow the governance contracts: SUSPECT_AFTER_MS is set",
  );
  expect(detached.output).toContain("It runs in the background");
  expect(detached.code).toBe(0);
  const processes = recordedProcesses(place);
  expect(stillRunning(processes)).toEqual(["chain", "simulator", "node1"]);

  const again = await runScript("start", startArgs(place));
  expect(again).toMatchObject({ code: 1 });
  expect(again.output).toMatch(/a cluster is already running on .* \(starter, pid \d+\)/);

  const supervisor = Number(/starter, pid (\d+)/.exec(again.output)?.[1]);
  process.kill(supervisor, "SIGKILL");
  expect(await pollUntil(() => identifyProcess(supervisor) === null, patienceMs)).toBe(true);
  const afterKill = await runScript("start", startArgs(place));
  expect(afterKill.output).toMatch(/was killed and left behind: chain \(pid \d+\), .*node1 \(pid/);
  expect(afterKill.output).toContain(`npx dstack-cluster stop --data-dir ${place.dataDir}`);
  expect(afterKill.code).toBe(1);

  const stopped = await runScript("stop", ["--data-dir", place.dataDir]);
  expect(stopped).toMatchObject({ code: 0 });
  expect(stopped.output).toContain("node1 (pid");
  expect(stillRunning(processes)).toEqual([]);
});

test("`start` detects a chain that lost its state, and leaves nothing running", async () => {
  const place = await reserveLocation();
  const first = launchScript("start", startArgs(place, "--nodes", "1"), {
    ROOT_PASSWORD: "none",
  });
  await waitForOutput(first, "Ctrl-C stops everything.");
  expect(first.output()).toContain(
    "the members do not follow the governance contracts: permissions are on",
  );
  first.process.kill("SIGHUP");
  expect(await first.exited).toBe(0);
  await rm(createLayout(place.dataDir).chainState);

  const second = await runScript("start", ["--data-dir", place.dataDir]);

  expect(second.output).toMatch(/there is no contract at 0x[0-9a-f]{40}.*--fresh starts over/);
  expect(second.code).toBe(1);
  expect(recordedProcesses(place)).toEqual([]);
  await writeFile(createLayout(place.dataDir).record, "{");
  const fresh = launchScript("start", startArgs(place, "--nodes", "1", "--fresh"));
  await waitForOutput(fresh, "Ctrl-C stops everything.");
  expect(await increment(`http://127.0.0.1:${place.basePort}`)).toBe(1);
});

test("a start that is interrupted leaves nothing running", async () => {
  const place = await reserveLocation();
  const start = launchScript("start", startArgs(place));
  await waitForOutput(start, "simulator");
  const processes = recordedProcesses(place);
  expect(stillRunning(processes)).toContain("chain");

  start.process.kill("SIGINT");

  expect(await start.exited).toBe(0);
  expect(stillRunning(processes)).toEqual([]);
  expect(recordedProcesses(place)).toEqual([]);
});

test("a start whose shell is killed stops by itself", async () => {
  const place = await reserveLocation(1);
  const script = [
    process.execPath,
    "scripts/main.ts",
    "start",
    ...startArgs(place, "--nodes", "1"),
  ];
  // With a second command, the shell remains the parent process, like under npm.
  const shell = spawn("sh", ["-c", `${script.join(" ")}; true`], { stdio: "ignore" });
  const served = () => recordedProcesses(place).some(({ name }) => name === "node1");
  expect(await pollUntil(served, 60_000)).toBe(true);
  const processes = recordedProcesses(place);

  shell.kill("SIGKILL");

  expect(await pollUntil(() => stillRunning(processes).length === 0, patienceMs)).toBe(true);
});
