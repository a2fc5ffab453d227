/** Runs each load and each probe in a process of its own. */
import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { compileCacheEnvironment } from "../../../lib/compileCache.ts";
import type { ClosedLoopOrder, ClosedLoopResult } from "./closedLoop.ts";
import type { EtcdOrder } from "./etcd/load.ts";
import type { OpenLoopOrder, OpenLoopResult } from "./openLoop.ts";
import type { ProbeOrder, ProbeResult } from "./probe.ts";
import type { Order } from "./worker.ts";

const worker = fileURLToPath(new URL("./worker.ts", import.meta.url));
/** Time beyond the work itself: the process's start, last answers, arithmetic. */
const spareMs = 30_000;

/** @throws Error if the process ends without a result; so do the other functions here */
export function closedLoop(order: ClosedLoopOrder): Promise<ClosedLoopResult> {
  return carryOut<ClosedLoopResult>({ kind: "closed-loop", order });
}

export function etcdLoad(order: EtcdOrder): Promise<ClosedLoopResult> {
  return carryOut<ClosedLoopResult>({ kind: "etcd-load", order });
}

export function openLoop(order: OpenLoopOrder): Promise<OpenLoopResult> {
  return carryOut<OpenLoopResult>({ kind: "open-loop", order });
}

export function probe(order: ProbeOrder): Promise<ProbeResult> {
  return carryOut<ProbeResult>({ kind: "probe", order });
}

function carryOut<Result>(work: Order): Promise<Result> {
  // JSON would turn a missing latency, which is NaN, into null.
  const child = fork(worker, {
    serialization: "advanced",
    env: { ...process.env, ...compileCacheEnvironment },
  });
  const timer = setTimeout(() => child.kill("SIGKILL"), work.order.seconds * 1_000 + spareMs);
  return new Promise<Result>((resolve, reject) => {
    child.once("message", (result: Result) => resolve(result));
    child.once("error", reject);
    child.once("exit", (code, signal) => {
      clearTimeout(timer);
      reject(
        new Error(`the process of the ${work.kind} ended without a result (${signal ?? code})`),
      );
    });
    child.send(work);
  });
}
