/** Runs seeds in parallel, each worker in a separate process. They are independent of one another. */
import { fork } from "node:child_process";
import { availableParallelism } from "node:os";
import { compileCacheEnvironment } from "../../../scripts/lib/compileCache.ts";
import type { Profile } from "../profiles.ts";
import { searchFlags } from "./processRunner.ts";
import type { Run, SeedRange } from "./seedRange.ts";
import { sumRuns, type Totals } from "./totals.ts";

type Seeds = { readonly first: number; readonly last: number | null; readonly profile?: Profile };

/**
 * Runs each seed from `first` on once, with as many workers as there are processors.
 *
 * @param onRun called as each run ends, in no order; once it returns false, no further run begins
 * @throws Error if a worker fails; its own message goes to standard error
 */
export async function runSeeds(
  { first, last, profile = "long" }: Seeds,
  onRun: (run: Run) => boolean,
): Promise<Totals> {
  const startedMs = performance.now();
  const script = new URL("./worker.ts", import.meta.url);
  const runs = await runWorkers(
    script,
    (nth, every): SeedRange => ({ from: first + nth, every, to: last, profile }),
    onRun,
  );
  return sumRuns(runs, (performance.now() - startedMs) / 1_000);
}

/** Starts the script once for each processor, with its task as JSON, and collects the results that it sends. */
export async function runWorkers<Result>(
  script: URL,
  createTask: (nth: number, workerCount: number) => object,
  onRun: (run: Result) => boolean,
): Promise<Result[]> {
  const runs: Result[] = [];
  const workerCount = Math.max(availableParallelism(), 1);
  let enough = false;
  const ends = Array.from({ length: workerCount }, (_, nth) => {
    const isEnough = (run: Result) => {
      if (!enough) runs.push(run);
      enough ||= !onRun(run);
      return enough;
    };
    return runWorker(script, createTask(nth, workerCount), isEnough);
  });
  await Promise.all(ends);
  return runs;
}

function runWorker<Result>(
  script: URL,
  task: object,
  isEnough: (run: Result) => boolean,
): Promise<void> {
  const worker = fork(script, [JSON.stringify(task)], {
    execArgv: searchFlags,
    env: { ...process.env, ...compileCacheEnvironment },
  });
  let isStopped = false;
  worker.on("message", (run) => {
    if (isStopped || !isEnough(run as Result)) return;
    isStopped = true;
    worker.kill();
  });
  return new Promise((resolve, reject) => {
    worker.on("error", reject);
    worker.on("exit", (code, signal) => {
      if (code === 0 || isStopped) resolve();
      else reject(new Error(`a worker ended with ${code ?? signal}`));
    });
  });
}
