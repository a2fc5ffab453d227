/** `connect` in a process of its own, which ends with the test. */
import { onTestFinished } from "vitest";
import { program } from "./commandLine.ts";
import { freePort, type RunningProcess, startProcess } from "./processes.ts";

/** @param ready by default, the line that it prints once its port is open */
export async function startConnect(
  args: readonly string[],
  { env = {}, ready = /^http:\/\/127\.0\.0\.1:/ }: { env?: NodeJS.ProcessEnv; ready?: RegExp } = {},
): Promise<RunningProcess & { readonly url: string }> {
  const port = await freePort();
  const allArgs = [program, "connect", "--port", `${port}`, ...args];
  const running = await startProcess({ command: process.execPath, args: allArgs, ready, env });
  onTestFinished(() => running.stop());
  return { ...running, url: `http://127.0.0.1:${port}` };
}
