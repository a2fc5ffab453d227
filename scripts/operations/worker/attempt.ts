/** One job at this worker, from the claim until it is completed, failed, or given back. */
import { randomUUID } from "node:crypto";
import { link, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { bytesToHex } from "@noble/hashes/utils";
import { RefusedError } from "../../../node/client/index.ts";
import { makeFolder } from "../../../node/src/folder.ts";
import { generateKeyPair } from "../../../node/src/services/hpke.ts";
import { envRoute } from "../../../node/src/services/jobs/openEnv.ts";
import { isPlainPath, resultPaths } from "../../../node/src/services/jobs/resultNames.ts";
import type { Description } from "../../../node/src/services/jobs/schema.ts";
import { type Env, openEnv } from "../../../node/src/services/sealedEnv.ts";
import { reasonOf } from "../../lib/failure.ts";
import type { Content } from "./content.ts";
import { openFolders, ownerOf } from "./folders.ts";
import { sendLog } from "./log.ts";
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
  /** Whether anybody can follow the output of jobs that have a reward. Default: no. */
  readonly shareOutput?: boolean;
};

type Control = { readonly ending: AbortController; readonly resting: Resting };
type Claimed = {
  readonly fence: number;
  readonly leaseMs: number;
  readonly job: Description & {
    readonly id: string;
    readonly creator: string;
    readonly reward: string;
    /** The results of the jobs that it waited for. */
    readonly namedInputs?: readonly { readonly path: string; readonly cid: string }[];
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
  { market, content, programs, say, shareFailures = false, shareOutput = false }: AttemptOptions,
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
  const isFollowed = (description.reward === "0" || shareOutput) && description.replication === 1;
  const log = isFollowed ? sendLog((piece) => tell("log", piece)) : null;
  /** Once the program runs, all that a discreet worker tells of a failure. */
  let summary: string | null = null;
  try {
    const program = programs[description.kind];
    if (program === undefined) throw new Error(`this worker runs no ${description.kind}`);
    say(`${id}: claimed, and fetches what it needs`);
    const env = await envOf(market, claimed);
    const task: Task = { name, description, env, ...folders, ...(log && { onOutput: log.add }) };
    await bring(task.folder, description, content, ending.signal);
    const running = await program.start(task, ending.signal);
    summary = outputFailure;
    resting.begin(running, description.requirements.cpu);
    lease.onRunning(running);
    say(`${id}: running`);
    const { exitCode, output } = await running.ended;
    ending.signal.throwIfAborted();
    await log?.flush();
    if (exitCode !== 0) {
      summary = `exit code ${exitCode}`;
      throw new Error(`${summary}: ${output.trim().slice(-1_000)}`);
    }
    const result: string[] = [];
    const written = await outputOf(task.output);
    for (const { bytes } of written.files) result.push(await content.keep(bytes));
    const submission = { result, output: textWith(output, written, result), exitCode };
    const paths = written.files.map(({ path }) => path);
    await withNames((names) => tell("complete", { ...submission, names }), paths);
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
    log?.end();
    lease.end();
    resting.end();
    await remove();
  }
}

async function bring(folder: string, job: Claimed["job"], content: Content, signal: AbortSignal) {
  const inputs = join(folder, "inputs");
  for (const cid of new Set(job.inputs)) {
    await writeFile(join(inputs, cid), await content.fetch(cid, signal), { mode: 0o444 });
  }
  for (const { path, cid } of job.namedInputs ?? []) {
    // The cluster checks this too, but its answer may come from a dishonest host.
    if (!isPlainPath(path) || !job.inputs.includes(cid)) {
      throw new Error(`expected an input and a path inside /inputs, got ${JSON.stringify(path)}`);
    }
    await makeFolder(dirname(join(inputs, path)));
    await link(join(inputs, cid), join(inputs, path));
  }
}

/** A result is worth more than its names, which members of earlier releases refuse. */
async function withNames(
  submit: (names?: readonly string[]) => Promise<unknown>,
  paths: readonly string[],
): Promise<unknown> {
  if (paths.length === 0 || !resultPaths.safeParse(paths).success) return submit();
  return submit(paths).catch((error: unknown) => {
    if (error instanceof RefusedError && [400, 413].includes(error.status)) return submit();
    throw error;
  });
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

/**
 * The variables of a claimed job. A member opens them for this worker alone.
 *
 * @throws (by rejecting) Error if the creator sealed them for nobody; RefusedError once the claim is over
 */
async function envOf(market: Market, { fence, job }: Claimed): Promise<Env> {
  const { id, creator } = job;
  if (job.env === null) return {};
  const { privateKey, publicKey } = await generateKeyPair();
  const request = { fence, publicKey: bytesToHex(publicKey) };
  const { env } = await market
    .speak<{ readonly env: string }>(envRoute, request, { id })
    .catch((error: unknown) => {
      // This is the job's fault, and no sign that somebody else has the job.
      const isForeign = error instanceof RefusedError && error.code === "env.foreign";
      throw isForeign ? new Error(`its variables: ${error.message}`) : error;
    });
  const { chainId, contract } = market;
  const owner = { chainId, contract, service: "jobs", owner: creator } as const;
  return openEnv(env, bytesToHex(privateKey), owner);
}
