/** One attempt at a job on this worker, from the claim until the job is completed, failed or released. */
import { randomUUID } from "node:crypto";
import { link, mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { bytesToHex } from "@noble/hashes/utils.js";
import { RefusedError } from "../../../../node/client/index.ts";
import { envRoute } from "../../../../node/src/optional/jobs/openEnv.ts";
import { isPlainPath, resultPaths } from "../../../../node/src/optional/jobs/resultNames.ts";
import type { Description } from "../../../../node/src/optional/jobs/schema.ts";
import { generateKeyPair } from "../../../../node/src/sealed/hpke.ts";
import { type Env, openEnv } from "../../../../node/src/services/sealedEnv.ts";
import { describeError } from "../../../lib/failure.ts";
import type { Content } from "./content.ts";
import { openFolders, workerId } from "./folders.ts";
import { createLogSender } from "./log.ts";
import type { Market } from "./market.ts";
import { appendFileList, outputMax, readOutput } from "./output.ts";
import { createPauseControl, type PauseControl } from "./pauseControl.ts";
import type { Program, RunningProgram, Task } from "./program.ts";

export type Attempt = {
  readonly job: string;
  /** Never rejects. */
  readonly ended: Promise<Outcome>;
  /** Stops the job's program and releases the job. */
  release(): void;
  /**
   * Suspends the job while this machine's owner needs the machine, or resumes it. The worker keeps its claim meanwhile.
   */
  suspend(isSuspended: boolean): void;
  /** Processors that the job may be using now. */
  cpu(): number;
};

export type Outcome = "completed" | "failed" | "released" | "lost";

export type AttemptOptions = {
  readonly market: Market;
  readonly content: Content;
  readonly programs: Readonly<Partial<Record<Description["kind"], Program>>>;
  readonly log: (message: string) => void;
  /** Whether creators get the output of failed jobs that have a reward. Default: no. */
  readonly shareFailures?: boolean;
  /** Whether anybody can follow the output of jobs that have a reward. Default: no. */
  readonly shareOutput?: boolean;
};

type Control = { readonly abortController: AbortController; readonly pauseControl: PauseControl };
type ClaimedJob = {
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
type HeartbeatResponse = { readonly leaseMs: number; readonly wanted: "run" | "pause" | "stop" };

const route = (action: string) => `POST /api/v1/jobs/:id/${action}`;
const outputFailure = `the result could not be submitted: expected at most ${outputMax.files} readable files and ${outputMax.bytes} bytes in /output`;

export function startAttempt(id: string, options: AttemptOptions): Attempt {
  const abortController = new AbortController();
  const pauseControl = createPauseControl((text) => options.log(`${id}: ${text}`));
  return {
    job: id,
    ended: runAttempt(id, options, { abortController, pauseControl }).catch((error: unknown) => {
      options.log(`${id}: lost: ${describeError(error)}`);
      return "lost" as const;
    }),
    release: () => abortController.abort(new Error("the worker released the job")),
    suspend: (isSuspended) => pauseControl.request("owner", isSuspended),
    cpu: pauseControl.cpu,
  };
}

async function runAttempt(
  id: string,
  { market, content, programs, log, shareFailures = false, shareOutput = false }: AttemptOptions,
  control: Control,
): Promise<Outcome> {
  const { abortController, pauseControl } = control;
  const claimed = await market.signedCall<ClaimedJob>(route("claim"), {}, { id });
  const { fence, job: description } = claimed;
  const report = (action: string, extraFields: object = {}) =>
    market.signedCall(route(action), { fence, ...extraFields }, { id });
  const { remove, ...folders } = await openFolders(workerId(market));
  const name = `dstack-cluster-${id}-${randomUUID().slice(0, 8)}`;
  const lease = keepLease({ market, id, claimed, ...control });
  // Failed work is not paid. So a malicious program could print its result, or name a folder after it, and then fail on
  // purpose to get the result for free.
  const hidesOutput = description.reward !== "0" && !shareFailures;
  const streamsOutput =
    (description.reward === "0" || shareOutput) && description.replication === 1;
  const logSender = streamsOutput ? createLogSender((piece) => report("log", piece)) : null;
  /**
   * If the output is hidden, this summary is the only thing that is reported about a failure after the program has
   * started.
   */
  let summary: string | null = null;
  try {
    const program = programs[description.kind];
    if (program === undefined) throw new Error(`this worker does not run ${description.kind} jobs`);
    log(`${id}: claimed, downloading inputs`);
    const env = await fetchEnv(market, claimed);
    const task: Task = {
      name,
      description,
      env,
      ...folders,
      ...(logSender && { onOutput: logSender.add }),
    };
    await fetchInputs(task.folder, description, content, abortController.signal);
    const running = await program.start(task, abortController.signal);
    summary = outputFailure;
    pauseControl.begin(running, description.requirements.cpu);
    lease.onRunning(running);
    log(`${id}: running`);
    const { exitCode, output } = await running.ended;
    abortController.signal.throwIfAborted();
    await logSender?.flush();
    if (exitCode !== 0) {
      summary = `exit code ${exitCode}`;
      throw new Error(`${summary}: ${output.trim().slice(-1_000)}`);
    }
    const result: string[] = [];
    const outputFiles = await readOutput(task.output);
    for (const { bytes } of outputFiles.files) result.push(await content.upload(bytes));
    const submission = { result, output: appendFileList(output, outputFiles, result), exitCode };
    const paths = outputFiles.files.map(({ path }) => path);
    await submitWithNames((names) => report("complete", { ...submission, names }), paths);
    log(`${id}: completed${result.length > 0 ? `, with ${result.join(", ")}` : ""}`);
    return "completed";
  } catch (error) {
    if (lease.isLost() || (error instanceof RefusedError && !abortController.signal.aborted))
      throw error;
    const isReleased = abortController.signal.aborted;
    const reason = (hidesOutput ? summary : null) ?? describeError(error);
    await (isReleased ? report("release") : report("fail", { error: reason }));
    log(isReleased ? `${id}: released` : `${id}: failed: ${describeError(error)}`);
    return isReleased ? "released" : "failed";
  } finally {
    logSender?.end();
    lease.end();
    pauseControl.end();
    await remove();
  }
}

async function fetchInputs(
  folder: string,
  job: ClaimedJob["job"],
  content: Content,
  signal: AbortSignal,
) {
  const inputs = join(folder, "inputs");
  for (const cid of new Set(job.inputs)) {
    await writeFile(join(inputs, cid), await content.fetch(cid, signal), { mode: 0o444 });
  }
  for (const { path, cid } of job.namedInputs ?? []) {
    // The cluster checks this too, but its response may come from a dishonest host.
    if (!isPlainPath(path) || !job.inputs.includes(cid)) {
      throw new Error(`expected an input and a path inside /inputs, got ${JSON.stringify(path)}`);
    }
    await mkdir(dirname(join(inputs, path)), { recursive: true });
    await link(join(inputs, cid), join(inputs, path));
  }
}

/** Submits the result with its file names, or without them if they are invalid or make the request too large. */
async function submitWithNames(
  submit: (names?: readonly string[]) => Promise<unknown>,
  paths: readonly string[],
): Promise<unknown> {
  if (paths.length === 0 || !resultPaths.safeParse(paths).success) return submit();
  return submit(paths).catch((error: unknown) => {
    if (error instanceof RefusedError && error.status === 413) return submit();
    throw error;
  });
}

type Lease = { onRunning(running: RunningProgram): void; isLost(): boolean; end(): void };

/** Sends heartbeats for the job, and follows the instruction in each response. */
function keepLease({
  market,
  id,
  claimed: { fence, leaseMs, job },
  abortController,
  pauseControl,
}: Control & {
  readonly market: Market;
  readonly id: string;
  readonly claimed: ClaimedJob;
}): Lease {
  let running: RunningProgram | null = null;
  let isLost = false;

  async function renew(): Promise<void> {
    const state = running === null ? "preparing" : "running";
    const progress = running?.progress();
    try {
      const heartbeat = { fence, state, progress };
      const { wanted } = await market.signedCall<HeartbeatResponse>(route("heartbeat"), heartbeat, {
        id,
      });
      if (wanted === "stop") lose(new Error("the cluster has asked to stop the job"));
      else pauseControl.request("creator", wanted === "pause");
    } catch (error) {
      // A refusal means that somebody else has the job. If there is no response, the next heartbeat may still arrive in
      // time, until the job's deadline.
      if (error instanceof RefusedError) lose(error);
      else if (Date.now() > job.deadline * 1_000) {
        lose(new Error("its deadline has passed, and no member responds"));
      }
    }
  }

  function lose(reason: Error): void {
    isLost = true;
    abortController.abort(reason);
  }

  const renewTimer = setInterval(renew, leaseMs / 3);
  const stop = () => void running?.stop();
  abortController.signal.addEventListener("abort", stop);
  return {
    onRunning(started) {
      running = started;
      if (abortController.signal.aborted) stop();
      else void renew();
    },
    isLost: () => isLost,
    end: () => clearInterval(renewTimer),
  };
}

/**
 * Fetches the variables of a claimed job. A member decrypts them and re-encrypts them for this worker only.
 *
 * Rejects with Error if the creator did not seal them correctly, or this worker is not verified; RefusedError once the claim has ended
 */
async function fetchEnv(market: Market, { fence, job }: ClaimedJob): Promise<Env> {
  const { id, creator } = job;
  if (job.env === null) return {};
  const { privateKey, publicKey } = await generateKeyPair();
  const request = { fence, publicKey: bytesToHex(publicKey) };
  const { env } = await market
    .signedCall<{ readonly env: string }>(envRoute, request, { id })
    .catch((error: unknown) => {
      // Unlike other refusals, these do not mean that the claim is lost.
      const isWithheld =
        error instanceof RefusedError && ["env.foreign", "env.unverified"].includes(error.code);
      throw isWithheld ? new Error(`its variables: ${error.message}`) : error;
    });
  const { chainId, contract } = market;
  const owner = { chainId, contract, service: "jobs", owner: creator } as const;
  return openEnv(env, bytesToHex(privateKey), owner);
}
