/** The commands as a person runs them, each cluster with its own data directory. */

import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { createLayout } from "../../../../scripts/clusterAccess/layout.ts";
import { findBasePort } from "../../../../scripts/clusterAccess/ports.ts";
import { readRecord } from "../../../../scripts/clusterAccess/record.ts";
import { isRunning } from "../../../../scripts/lib/identity.ts";
import type { RecordedProcess } from "../../../../scripts/lib/supervisor.ts";
import { pollUntil } from "../../../../scripts/lib/wait.ts";
import { program } from "../../../support/commandLine.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { tryInProcess } from "../../../support/inProcess.ts";

export type Script = "start" | "stop" | "status" | "join" | "leave" | "fault" | "soak";
export type ClusterLocation = { readonly dataDir: string; readonly basePort: number };
export type RunningScript = {
  readonly process: ChildProcess;
  output(): string;
  /** Resolves with the exit code, or `null` if a signal ended it. */
  readonly exited: Promise<number | null>;
};

/** A free data directory and free ports. When the test ends, the cluster there is stopped. */
export async function reserveLocation(nodeCount = 3): Promise<ClusterLocation> {
  const dataDir = join(temporaryFolder(), "data");
  onTestFinished(async () => {
    await callScript("stop", ["--data-dir", dataDir]);
  });
  return { dataDir, basePort: await findBasePort(nodeCount) };
}

export function startArgs(
  { dataDir, basePort }: ClusterLocation,
  ...more: readonly string[]
): string[] {
  return ["--data-dir", dataDir, "--base-port", String(basePort), ...more];
}

/** Starts a script and does not wait for it. */
export function launchScript(
  name: Script,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): RunningScript {
  const child = spawn(process.execPath, [program, name, ...args], {
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  const collect = (chunk: Buffer) => {
    output += chunk.toString();
  };
  child.stdout.on("data", collect);
  child.stderr.on("data", collect);
  const exited = new Promise<number | null>((resolve) => child.once("close", resolve));
  return { process: child, output: () => output, exited };
}

/** Runs a script to its end. */
export async function runScript(
  name: Script,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<{ readonly code: number | null; readonly output: string }> {
  const running = launchScript(name, args, env);
  return { code: await running.exited, output: running.output() };
}

/** Like `runScript`, but in the test's process, and one at a time. Not for a command that runs a cluster. */
export async function callScript(
  name: Script,
  args: readonly string[],
): ReturnType<typeof runScript> {
  const { code, stdout, stderr } = await tryInProcess([name, ...args]);
  return { code, output: stderr + stdout };
}

/** Resolves once `running` has printed `text`. If it ends or takes too long, the error has its output. */
export async function waitForOutput(running: RunningScript, text: string): Promise<void> {
  const done = () => running.output().includes(text) || running.process.exitCode !== null;
  await pollUntil(done, 60_000);
  if (running.output().includes(text)) return;
  throw new Error(`expected «${text}» in what it printed:\n${running.output()}`);
}

export function recordedProcesses({ dataDir }: ClusterLocation): readonly RecordedProcess[] {
  return readRecord(createLayout(dataDir).record)?.processes ?? [];
}

export function stillRunning(processes: readonly RecordedProcess[]): readonly string[] {
  return processes.filter(isRunning).map(({ name }) => name);
}

/** Listens until the test ends, or until the returned function is called. */
export async function listenOn(port: number): Promise<() => Promise<void>> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  const close = () => new Promise<void>((resolve) => server.close(() => resolve()));
  onTestFinished(close);
  return close;
}

export async function increment(url: string): Promise<number> {
  const response = await fetch(`${url}/increment`, { method: "POST" });
  const body = (await response.json()) as { value?: number };
  if (body.value === undefined) throw new Error(`no value in ${JSON.stringify(body)}`);
  return body.value;
}

export function readLog({ dataDir }: ClusterLocation, name: string): string {
  return readFileSync(createLayout(dataDir).log(name), "utf8");
}
