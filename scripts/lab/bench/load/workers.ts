/** Starts the processes that generate load. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { compileCacheEnvironment } from "../../../lib/compileCache.ts";
import type { ClosedLoopOptions, ClosedLoopResult } from "./closedLoop.ts";
import type { EtcdLoadOptions } from "./etcd/workloads.ts";
import type { OpenLoopOptions, OpenLoopResult } from "./openLoop.ts";
import type { ProbeOptions, ProbeResult } from "./probe.ts";
import type { LoadTask } from "./worker.ts";

export type LoadGenerator = {
  /** Takes one task at a time. @throws Error if the task fails or takes too long, or the process exits */
  run<Result>(task: LoadTask): Promise<Result>;
  pid(): number | null;
  stop(): void;
};

const worker = fileURLToPath(new URL("./worker.ts", import.meta.url));
/** Time allowed beyond the load itself: for starting, connecting, the last responses and computing the result. */
const graceMs = 60_000;

export function closedLoop(options: ClosedLoopOptions): Promise<ClosedLoopResult> {
  return runInWorker({ kind: "closed-loop", order: options });
}

export function etcdLoad(options: EtcdLoadOptions): Promise<ClosedLoopResult> {
  return runInWorker({ kind: "etcd-load", order: options });
}

export function openLoop(options: OpenLoopOptions): Promise<OpenLoopResult> {
  return runInWorker({ kind: "open-loop", order: options });
}

export function probe(options: ProbeOptions): Promise<ProbeResult> {
  return runInWorker({ kind: "probe", order: options });
}

function runInWorker<Result>(task: LoadTask): Promise<Result> {
  const generator = startGenerator();
  return generator.run<Result>(task).finally(generator.stop);
}

export function startGenerator(signal?: AbortSignal): LoadGenerator {
  const child = forkWorker(worker);
  const ended = new AbortController();
  child.on("error", (error) => ended.abort(error));
  child.once("exit", (code, cause) =>
    ended.abort(new Error(`the load generator exited (${cause ?? code})`)),
  );
  const cancelled = signal === undefined ? ended.signal : AbortSignal.any([signal, ended.signal]);

  async function run<Result>(task: LoadTask): Promise<Result> {
    const name = task.kind === "round" ? task.order.system : `the ${task.kind} process`;
    const timer = setTimeout(
      () => ended.abort(new Error(`${name} left calls without a response`)),
      task.order.seconds * 1_000 + graceMs,
    );
    try {
      child.send(task);
      const [response] = await once(child, "message", { signal: cancelled });
      if ("error" in response) throw new Error(`${name}: ${response.error}`);
      return response.result;
    } catch (error) {
      throw cancelled.aborted ? cancelled.reason : error;
    } finally {
      clearTimeout(timer);
    }
  }

  function stop(): void {
    // Only a process that exits by itself writes its compile cache.
    if (child.connected && !cancelled.aborted) child.disconnect();
    else child.kill("SIGKILL");
  }

  return { run, pid: () => child.pid ?? null, stop };
}

/** @param output the file descriptor that gets what the process prints */
export function forkWorker(program: string, output: number | "inherit" = "inherit"): ChildProcess {
  return fork(program, {
    // JSON would turn a missing latency, which is NaN, into null.
    serialization: "advanced",
    env: { ...process.env, ...compileCacheEnvironment },
    stdio: ["ignore", output, output, "ipc"],
  });
}
