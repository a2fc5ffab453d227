/** Runs each load and each probe in a process of its own. */
import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { compileCacheEnvironment } from "../../../lib/compileCache.ts";
import type { ClosedLoopOptions, ClosedLoopResult } from "./closedLoop.ts";
import type { EtcdLoadOptions } from "./etcd/workloads.ts";
import type { OpenLoopOptions, OpenLoopResult } from "./openLoop.ts";
import type { ProbeOptions, ProbeResult } from "./probe.ts";
import type { LoadTask } from "./worker.ts";

const worker = fileURLToPath(new URL("./worker.ts", import.meta.url));
/** Time allowed beyond the load itself: for process start-up, the last responses and computing the result. */
const graceMs = 30_000;

/** @throws Error if the process exits without a result. The other functions in this file do the same. */
export function closedLoop(options: ClosedLoopOptions): Promise<ClosedLoopResult> {
  return runInWorker<ClosedLoopResult>({ kind: "closed-loop", order: options });
}

export function etcdLoad(options: EtcdLoadOptions): Promise<ClosedLoopResult> {
  return runInWorker<ClosedLoopResult>({ kind: "etcd-load", order: options });
}

export function openLoop(options: OpenLoopOptions): Promise<OpenLoopResult> {
  return runInWorker<OpenLoopResult>({ kind: "open-loop", order: options });
}

export function probe(options: ProbeOptions): Promise<ProbeResult> {
  return runInWorker<ProbeResult>({ kind: "probe", order: options });
}

function runInWorker<Result>(task: LoadTask): Promise<Result> {
  // JSON would turn a missing latency, which is NaN, into null.
  const child = fork(worker, {
    serialization: "advanced",
    env: { ...process.env, ...compileCacheEnvironment },
  });
  const timer = setTimeout(() => child.kill("SIGKILL"), task.order.seconds * 1_000 + graceMs);
  return new Promise<Result>((resolve, reject) => {
    child.once("message", (result: Result) => resolve(result));
    child.once("error", reject);
    child.once("exit", (code, signal) => {
      clearTimeout(timer);
      reject(new Error(`the ${task.kind} process exited without a result (${signal ?? code})`));
    });
    child.send(task);
  });
}
