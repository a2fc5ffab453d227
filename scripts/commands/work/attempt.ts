/** One job at this worker, from the claim until it is completed, failed, or given back. */
import { randomUUID } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { RefusedError } from "../../../node/client/index.ts";
import type { Description } from "../../../node/src/services/jobs/schema.ts";
import { reasonOf } from "../../lib/failure.ts";
import type { Content } from "./content.ts";
import { envOf } from "./env.ts";
import { openFolders, ownerOf } from "./folders.ts";
import type { Market } from "./market.ts";
import { outputMax, outputOf, textWith } from "./output.ts";
import type { Program, Running, Task } from "./program.ts";
import { createResting, type Resting } from "./rest.ts";

export type Attempt = {
  readonly job: string;
  /** Never rejects. */
  readonly ended: Promise<Outcome>;
  /** Ends the job's program and gives the job back. */
  giveBack(): void;
  /** Suspends or resumes the job, as this machine's owner needs. The claim stands meanwhile. */
  suspend(isSuspended: boolean): void;
  /** Processors that the job may be using now. */
  cpu(): number;
};

export type Outcome = "completed" | "failed" | "released" | "lost";

export type AttemptOptions = {
  readonly market: Market;
  readonly content: Content;
  readonly programs: Readonly<Partial<Record<Description["kind"], Program>>>;
  readonly say: (sentence: string) => void;
  /** Whether creators get the output of failed jobs that have a reward. Default: no. */
  readonly shareFailures?: boolean;
};

type Control = { readonly ending: AbortController; readonly resting: Resting };
type Claimed = {
  readonly fence: number;
  readonly leaseMs: number;
  readonly job: Description & {
    readonly id: string;
    readonly creator: string;
    readonly reward: string;
  };
};
type Wanted = { readonly leaseMs: number; readonly wanted: "run" | "pause" | "stop" };

const route = (act: string) => `POST /api/v1/jobs/:id/${act}`;
const outputFailure = `the result could not be handed in: expected at most ${outputMax.files} readable files and ${outputMax.bytes} bytes in /output`;

export function attempt(id: string, options: AttemptOptions): Attempt {
  const ending = new AbortController();
  const resting = createResting();
  return {
    job: id,
    ended: carryOut(id, options, { ending, resting }).catch((error: unknown) => {
      options.say(`${id}: lost: ${reasonOf(error)}`);
      return "lost" as const;
    }),
    giveBack: () => ending.abort(new Error("this worker has no time for it")),
    suspend: (isSuspended) => resting.ask("owner", isSuspended),
    cpu: resting.cpu,
  };
}

async function carryOut(
  id: string,
  { market, content, programs, say, shareFailures = false }: AttemptOptions,
  control: Control,
): Promise<Outcome> {
  const { ending, resting } = control;
  const claimed = await market.speak<Claimed>(route("claim"), {}, { id });
  const { fence, job: description } = claimed;
  const tell = (act: string, more: object = {}) =>
    market.speak(route(act), { fence, ...more }, { id });
  const { remove, ...folders } = await openFolders(ownerOf(market));
  const name = `dstack-cluster-${id}-${randomUUID().slice(0, 8)}`;
  const lease = keepLease({ market, id, claimed, ...control });
  // Failed work is not paid. So a program could print its answer, or name a folder after it, and then fail on purpose.
  const isDiscreet = description.reward !== "0" && !shareFailures;
  /** Once the program runs, all that a discreet worker tells of a failure. */
  let summary: string | null = null;
  try {
    const program = programs[description.kind];
    if (program === undefined) throw new Error(`this worker runs no ${description.kind}`);
    say(`${id}: claimed, and fetches what it needs`);
    const env = await envOf(market, claimed);
    const task: Task = { name, description, env, ...folders };
    await bring(task, content, ending.signal);
    const running = await program.start(task, ending.signal);
    summary = outputFailure;
    resting.begin(running, description.requirements.cpu);
    lease.onRunning(running);
    say(`${id}: running`);
    const { exitCode, output } = await running.ended;
    ending.signal.throwIfAborted();
    if (exitCode !== 0) {
      summary = `exit code ${exitCode}`;
      throw new Error(`${summary}: ${output.trim().slice(-1_000)}`);
    }
    const result: string[] = [];
    const written = await outputOf(task.output);
    for (const { bytes } of written.files) result.push(await content.keep(bytes));
    await tell("complete", { result, output: textWith(output, written, result), exitCode });
    say(`${id}: completed${result.length > 0 ? `, with ${result.join(", ")}` : ""}`);
    return "completed";
  } catch (error) {
    if (lease.isLost() || (error instanceof RefusedError && !ending.signal.aborted)) throw error;
    const isGivenBack = ending.signal.aborted;
    const told = (isDiscreet ? summary : null) ?? reasonOf(error);
    await (isGivenBack ? tell("release") : tell("fail", { error: told }));
    say(isGivenBack ? `${id}: given back` : `${id}: failed: ${reasonOf(error)}`);
    return isGivenBack ? "released" : "failed";
  } finally {
    lease.end();
    resting.end();
    await remove();
  }
}

async function bring({ folder, description }: Task, content: Content, signal: AbortSignal) {
  for (const cid of description.inputs) {
    const file = join(folder, "inputs", cid);
    await writeFile(file, await content.fetch(cid, signal), { mode: 0o444 });
  }
}

type Lease = { onRunning(running: Running): void; isLost(): boolean; end(): void };

/** Tells the cluster that the worker is still at work, and follows the orders in the answer. */
function keepLease({
  market,
  id,
  claimed: { fence, leaseMs, job },
  ending,
  resting,
}: Control & {
  readonly market: Market;
  readonly id: string;
  readonly claimed: Claimed;
}): Lease {
  let running: Running | null = null;
  let isLost = false;

  async function renew(): Promise<void> {
    const state = running === null ? "preparing" : "running";
    const progress = running?.progress();
    try {
      const sign = { fence, state, progress };
      const { wanted } = await market.speak<Wanted>(route("heartbeat"), sign, { id });
      if (wanted === "stop") lose(new Error("it is wanted no more"));
      else resting.ask("creator", wanted === "pause");
    } catch (error) {
      // A refusal means that somebody else has the job. Without an answer, the next one may come in time, until nobody
      // wants the result.
      if (error instanceof RefusedError) lose(error);
      else if (Date.now() > job.deadline * 1_000) {
        lose(new Error("its deadline has passed, and no member answers"));
      }
    }
  }

  function lose(reason: Error): void {
    isLost = true;
    ending.abort(reason);
  }

  const renewing = setInterval(renew, leaseMs / 3);
  const stop = () => void running?.stop();
  ending.signal.addEventListener("abort", stop);
  return {
    onRunning(started) {
      running = started;
      if (ending.signal.aborted) stop();
      else void renew();
    },
    isLost: () => isLost,
    end: () => clearInterval(renewing),
  };
}
