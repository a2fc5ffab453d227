/** Runs seeds in processes of their own, because the simulation replaces the clocks and modules of its process. */
import { fork } from "node:child_process";
import { availableParallelism } from "node:os";
import { compileCacheEnvironment } from "../../../scripts/lib/compileCache.ts";
import { searchFlags } from "../workers/processRunner.ts";
import { type CoveredEvent, events } from "./coverage.ts";

export type Run = {
  readonly seed: number;
  readonly violation: { readonly invariant: string; readonly message: string } | null;
  readonly calls: number;
  readonly restarts: number;
  readonly mandates: number;
  readonly simulatedMs: number;
  /** So many disks were damaged that the cluster rightly refuses to start again by itself. */
  readonly waitsForOperator: boolean;
  readonly covered: readonly CoveredEvent[];
  /** Empty unless it was asked for. */
  readonly trace: readonly string[];
};

export type RunOptions = {
  readonly first: number;
  readonly count: number;
  /** The distance between two seeds; by default 1. */
  readonly stride?: number;
  readonly keepsTrace?: boolean;
  /** The name of a fix to take out of the code: see fixes.ts. */
  readonly without?: string;
  /** By default one for each processor. */
  readonly workerCount?: number;
  /** Called as each run ends. Once it returns true, the remaining seeds are skipped. */
  readonly isEnough?: (run: Run) => boolean;
};

/** The seeds of one worker: from `first` to `last`, in steps of `step`. */
export type Task = Pick<RunOptions, "first" | "keepsTrace" | "without"> & {
  readonly last: number;
  readonly step: number;
};

/** @throws Error if a worker fails; its own message goes to standard error */
export async function runSeeds(options: RunOptions): Promise<readonly Run[]> {
  const { first, count, stride = 1, isEnough } = options;
  const workerCount = Math.min(options.workerCount ?? availableParallelism(), count);
  const runs: Run[] = [];
  let isOver = false;
  const workers = Array.from({ length: workerCount }, (_, nth) => {
    const task: Task = {
      ...options,
      first: first + nth * stride,
      last: first + (count - 1) * stride,
      step: workerCount * stride,
    };
    return fork(new URL("worker.ts", import.meta.url), [JSON.stringify(task)], {
      execArgv: searchFlags,
      env: { ...process.env, ...compileCacheEnvironment },
    });
  });

  function stop(): void {
    isOver = true;
    for (const worker of workers) worker.kill();
  }

  const ends = workers.map((worker) => {
    worker.on("message", (run: Run) => {
      if (isOver) return;
      runs.push(run);
      if (isEnough?.(run)) stop();
    });
    return new Promise<void>((resolve, reject) => {
      worker.on("error", reject);
      worker.on("close", (code, signal) => {
        if (code === 0 || isOver) resolve();
        else reject(new Error(`a worker ended with ${code ?? signal}`));
      });
    });
  });
  await Promise.all(ends).finally(stop);
  return runs.sort((a, b) => a.seed - b.seed);
}

export function describeRuns(runs: readonly Run[]): string {
  const sum = (count: (run: Run) => number) => runs.reduce((total, run) => total + count(run), 0);
  return (
    `${runs.length} seeds, ${sum(({ violation }) => Number(violation !== null))} failed: ` +
    `${Math.round(sum(({ simulatedMs }) => simulatedMs) / 60_000)} simulated minutes, ` +
    `${sum(({ calls }) => calls)} client calls, ${sum(({ restarts }) => restarts)} restarts, ` +
    `${sum(({ mandates }) => mandates)} mandates; ` +
    `${sum(({ waitsForOperator }) => Number(waitsForOperator))} ended waiting for an operator\n` +
    `Runs with: ${events.map((event) => `${event} ${sum(({ covered }) => Number(covered.includes(event)))}`).join(", ")}`
  );
}

export function describeFailure({ seed, violation }: Run): string {
  return `seed ${seed}: ${violation?.message}\nRepeat it: npx dstack-cluster sim --members --seed ${seed} --trace`;
}
