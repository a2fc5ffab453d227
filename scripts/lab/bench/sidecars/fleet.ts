/** Starts the processes that run the sidecars, and adds up their states. */
import type { ChildProcess } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { forkWorker } from "../load/workers.ts";
import type { SidecarTask, WorkerState } from "./worker.ts";

export type Fleet = {
  add(task: SidecarTask): void;
  sum(field: keyof WorkerState): number;
  /** @throws Error if a process ends, or it takes too long */
  waitUntilConnected(): Promise<void>;
  stop(): void;
};

const worker = fileURLToPath(new URL("./worker.ts", import.meta.url));
const timeoutMs = 900_000;
const pollMs = 100;

export function createFleet(logFile: string, signal: AbortSignal): Fleet {
  const states = new Map<ChildProcess, WorkerState | null>();
  let count = 0;

  function sum(field: keyof WorkerState): number {
    if ([...states.keys()].some(({ connected }) => !connected))
      throw new Error(`a process of the sidecars has ended; see ${logFile}`);
    return [...states.values()].reduce((total, state) => total + (state?.[field] ?? 0), 0);
  }

  return {
    sum,
    add(task) {
      const log = openSync(logFile, "a");
      const child = forkWorker(worker, log);
      closeSync(log);
      count += task.count;
      states.set(child, null);
      child.on("message", (state: WorkerState) => states.set(child, state)).send(task);
    },
    async waitUntilConnected() {
      const deadlineMs = performance.now() + timeoutMs;
      while (sum("connected") < count) {
        if (performance.now() > deadlineMs)
          throw new Error(
            `only ${sum("connected")} of ${count} apps have connected; see ${logFile}`,
          );
        await pause(pollMs, undefined, { signal });
      }
    },
    stop() {
      for (const child of states.keys()) child.kill("SIGKILL");
    },
  };
}
