/** Runs the failure scripts as a person does. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { projectRoot } from "../../../scripts/lib/projectRoot.ts";
import type { RunningScript } from "../local/start/command.ts";

export const failureScripts = [
  "kill-leader",
  "isolate-leader",
  "restart-all",
  "stop-chain",
] as const;

type FailureScript = (typeof failureScripts)[number];
type Environment = Readonly<Record<string, string>>;

/** @param env names the cluster. Without that, a script would break the one that the developer is running. */
export function launchFailureScript(name: FailureScript, env: Environment): RunningScript {
  const child = spawn(join(projectRoot, "scripts", "failures", `${name}.sh`), {
    env: { ...process.env, DSTACK_CLUSTER_DATA_DIR: "", COMPOSE_PROJECT_NAME: "", ...env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  onTestFinished(() => void child.kill());
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (chunk: Buffer) => {
      output += chunk.toString();
    });
  }
  const exited = new Promise<number | null>((resolve) => child.once("close", resolve));
  return { process: child, output: () => output, exited };
}

export async function runFailureScript(
  name: FailureScript,
  env: Environment,
): Promise<{ readonly code: number | null; readonly output: string }> {
  const running = launchFailureScript(name, env);
  return { code: await running.exited, output: running.output() };
}
