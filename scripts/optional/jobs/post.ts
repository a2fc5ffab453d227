/**
 * Posts a paid job. The reward goes to the contract first. From then on the cluster knows the job's creator, and
 * accepts files and a description from that account.
 */

import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { z } from "zod";
import { RefusedError } from "../../../node/client/index.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { readBytes } from "../../../node/src/lib/textFile.ts";
import {
  type Job,
  type Order,
  order,
  withKindChecks,
} from "../../../node/src/optional/jobs/schema.ts";
import type { Tier } from "../../../node/src/optional/jobs/tiers.ts";
import { computeCid, fileBytesMax } from "../../../node/src/services/cid.ts";
import type { Env } from "../../../node/src/services/sealedEnv.ts";
import { sortedJson } from "../../../node/src/services/typedCall.ts";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import type { Account } from "./account.ts";
import { bookEvents, fundJob, readFeeLimit, readJobFee } from "./book.ts";
import { type SealingKey, verifyKeyAndSeal } from "./seal.ts";
import { fetchJob } from "./show.ts";
import type { Content } from "./worker/content.ts";
import type { Market } from "./worker/market.ts";

/** What a job runs, and on which workers. */
export type JobSpec = {
  /**
   * `module` is the path of a WebAssembly file. `image` is a container image: name@sha256:…, or sha256:… if workers
   * already have it.
   */
  readonly module?: string;
  readonly image?: string;
  /** The paths of the input files. */
  readonly inputs: readonly string[];
  readonly command: readonly string[];
  /** Hours from the job's earliest start to its deadline. */
  readonly hours: number;
  /** Hours in which the creator can review the result. */
  readonly review: number;
  readonly replication: number;
  readonly tier: Tier;
  readonly cpu: number;
  readonly memoryMb: number;
  /** Only verified workers, which somebody has vouched for, may take the job. */
  readonly verifiedOnly: boolean;
  readonly network: boolean;
  readonly env: Env;
};

export type JobRequest = JobSpec & {
  /** In wei. */
  readonly reward: bigint;
  /** Jobs that it waits for. */
  readonly after?: readonly string[];
  readonly afterState?: "confirmed" | "submitted";
  /** In seconds since the Unix epoch. */
  readonly notBefore?: number;
};

export type PostedJob = {
  readonly id: string;
  readonly inputs: readonly string[];
  /** Counted from the submission of the result. If the creator does not respond by then, the job is paid. */
  readonly reviewSeconds: number;
  /** The share of the reward that the worker does not get; null if it could not be read from the chain. */
  readonly feePercent: number | null;
};

/**
 * @param log called for each step
 * @throws Error; before anything is paid if the job itself is invalid
 */
export async function postJob(
  context: JobContext,
  request: JobRequest,
  log: (message: string) => void,
): Promise<PostedJob> {
  const files = await readJobFiles(request);
  const { after, afterState, notBefore } = request;
  await requirePredecessors(context.market, after ?? []);
  const body = {
    ...(await buildDescription(context, request, files)),
    deadline: (notBefore ?? Math.floor(Date.now() / 1_000)) + request.hours * 3_600,
    after,
    afterState,
    notBefore,
  };
  return await postFunded(context, { body, reward: request.reward, files: files.all }, log);
}

/** The kind of worker that the job waits for. */
export function describeWorker({ env, verifiedOnly }: JobSpec): string {
  if (Object.keys(env).length > 0) return "a verified worker, because it has secret variables";
  return verifiedOnly ? "a verified worker" : "a worker";
}

type FundedJob = {
  readonly body: Pick<Order, "deadline" | "reviewSeconds"> & { readonly inputs: readonly string[] };
  /** In wei. */
  readonly reward: bigint;
  /** The files to upload, by CID. */
  readonly files: Files["all"];
};

/** Funds a job that is described by `body`. @throws UsageError before anything is paid; Error */
export async function postFunded(
  context: JobContext,
  { body, reward, files }: FundedJob,
  log: (message: string) => void,
): Promise<PostedJob> {
  const { market, account, book } = context;
  const { deadline, reviewSeconds, inputs } = body;
  const text = sortedJson(body);
  const { error } = withKindChecks(order).safeParse(JSON.parse(text));
  if (error !== undefined) throw new UsageError(z.prettifyError(error));
  await followJobBook(market, book);
  const funding = {
    reward,
    deadline,
    reviewSeconds,
    descriptionHash: hashDescription(body),
    inputCid: inputs[0] ?? "",
  };
  const id = await fundJob(account, book, funding, await readFeeLimit(context.rpc, book));
  // The job is funded at this point, so nothing may throw before that is logged.
  const feePercent = await readJobFee(context.rpc, book, id).catch(() => null);
  const feeNote = feePercent ? `; ${feePercent} % of the reward is a fee set by governance` : "";
  log(`${id}: funded by ${account.address}${feeNote}`);
  await waitUntilKnown(market, id, funding.descriptionHash).catch((cause: unknown) => {
    throw new Error(
      `${id} was paid for, but the members do not show that payment: ${describeError(cause)}. If the chain has ` +
        `reverted it, another job may get this id, so check "job show ${id}" before you use "job cancel ${id}"`,
      { cause },
    );
  });
  try {
    await uploadFiles(context, id, files);
    const { size } = files;
    if (size === 1) log("uploaded 1 file");
    if (size > 1) log(`uploaded ${size} files`);
    await market.call("POST /api/v1/jobs/:id/description", { params: { id }, body: body });
  } catch (error) {
    const remedy = `"job cancel ${id}" cancels it`;
    throw new Error(
      `${id} is funded, but no worker can start it: ${describeError(error)}; ${remedy}`,
      {
        cause: error,
      },
    );
  }
  return { id, inputs, reviewSeconds, feePercent };
}

/**
 * @throws UsageError for a predecessor job that the cluster would refuse. The cluster itself checks only after the
 * reward is paid
 */
async function requirePredecessors(market: Market, ids: readonly string[]): Promise<void> {
  for (const id of ids) {
    const { creator, status } = await fetchJob(market, id).catch((error: unknown) => {
      throw new UsageError(`--after ${id}: ${describeError(error)}`);
    });
    if (creator !== market.address) {
      throw new UsageError(
        `--after ${id}: expected a job of ${market.address}, got one of ${creator}`,
      );
    }
    if (["cancelled", "failed", "expired"].includes(status)) {
      throw new UsageError(
        `--after ${id}: it is ${status}: expected one that has or may get a result`,
      );
    }
  }
}

/** Node.js has this global, but its type definitions lack it. */
declare const WebAssembly: { validate(bytes: Uint8Array): boolean };

type Files = {
  /** The files by CID. */
  readonly all: ReadonlyMap<string, Uint8Array>;
  readonly module: string | null;
  readonly inputs: readonly string[];
};

/** @throws UsageError */
export async function readJobFiles({ module: program, inputs: names }: JobSpec): Promise<Files> {
  const all = new Map<string, Uint8Array>();
  async function add(option: string, file: string): Promise<string> {
    const bytes = readJobFile(option, file);
    if (option === "--module" && !WebAssembly.validate(bytes)) {
      const expected = "expected a WebAssembly module, compiled for a target such as wasm32-wasip1";
      throw new UsageError(`${option} ${file}: ${expected}`);
    }
    const cid = await computeCid(bytes);
    all.set(cid, bytes);
    return cid;
  }
  const module = program === undefined ? null : await add("--module", program);
  const inputs: string[] = [];
  for (const name of names) inputs.push(await add("--input", name));
  return { all, module, inputs };
}

function readJobFile(option: string, file: string): Buffer {
  try {
    return readBytes(file, fileBytesMax);
  } catch (error) {
    throw new UsageError(`${option} ${file}: ${describeError(error).replace(`${file}: `, "")}`);
  }
}

/** Builds the job's description, except for its deadline. */
export async function buildDescription(
  { market, rpc }: Pick<JobContext, "market" | "rpc">,
  request: JobSpec & Pick<JobRequest, "after">,
  { module, inputs }: Files,
) {
  const { chainId, contract, address } = market;
  const owner = { chainId, contract, service: "jobs", owner: address } as const;
  const { cpu, memoryMb, verifiedOnly, network, command, replication, tier } = request;
  const hasEnv = Object.keys(request.env).length > 0;
  return {
    ...(hasEnv && {
      env: await verifyKeyAndSeal(
        await market.call<SealingKey>("GET /api/v1/jobs/env-key"),
        rpc,
        request.env,
        owner,
      ),
    }),
    ...(module === null ? { kind: "docker", image: request.image } : { kind: "wasm", module }),
    // By default a module gets the names of its inputs as arguments. If some inputs come from predecessor jobs, the
    // cluster fills in all the names.
    command: module !== null && command.length === 0 && !request.after ? inputs : command,
    inputs,
    requirements: { cpu, memoryMb, verifiedOnly, network },
    reviewSeconds: request.review * 3_600,
    replication,
    tier,
  };
}

async function uploadFiles(
  { market, content }: JobContext,
  id: string,
  all: Files["all"],
): Promise<void> {
  // The member that gets the files has to know their creator, and may lag behind the member that reported the job.
  await market.raw("GET", `/api/v1/jobs/${id}?consistency=linearizable`, {});
  for (const bytes of all.values()) await content.upload(bytes);
}

export type JobContext = {
  readonly market: Market;
  readonly content: Content;
  readonly account: Account;
  /** The cluster's chain. */
  readonly rpc: Endpoint;
  /** The contract that holds rewards. */
  readonly book: string;
};

/**
 * Makes the members follow the job book, which is needed once per cluster.
 *
 * @throws Error if they follow another one, because they would never see the job
 */
async function followJobBook(market: Market, address: string): Promise<void> {
  const params = { name: "jobbook" };
  try {
    const route = "GET /api/v1/events/sources/:name";
    const source = await market.call<{ readonly address: string }>(route, { params });
    if (source.address === address) return;
    throw new Error(
      `the cluster follows the jobs of ${source.address}, not of ${address}: expected an operator to delete ` +
        "/api/v1/events/sources/jobbook, once nobody has money in the old one",
    );
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    if (error.status === 404) {
      const body = { address, events: bookEvents, startBlock: 0 };
      await market.call("PUT /api/v1/events/sources/:name", { params, body });
    } else if (!isForbidden(error) || !(await isFollowingBook(market, address))) throw error;
  }
}

const isForbidden = ({ status }: RefusedError): boolean => status === 401 || status === 403;

/** A fallback for callers without permission to read event sources: anyone may read the contract's first job. */
async function isFollowingBook(market: Market, address: string): Promise<boolean> {
  const options = { params: { id: "c1" } };
  const firstJob = await market
    .call<{ readonly chain: { readonly book: string } | null }>("GET /api/v1/jobs/:id", options)
    .catch(() => null);
  return firstJob?.chain?.book === address;
}

const jobVisibleTimeoutMs = 60_000;

export function hashDescription(description: unknown): Hex.Hex {
  return Hash.keccak256(Hex.fromString(sortedJson(description)));
}

/**
 * Waits until a quorum of members has seen the job on the chain. After a reorganisation, the id may still name a job
 * whose funding was reverted, so the description's hash has to match too.
 */
export async function waitUntilKnown(
  market: Pick<Market, "call">,
  id: string,
  descriptionHash?: string,
): Promise<void> {
  const deadlineMs = performance.now() + jobVisibleTimeoutMs;
  for (;;) {
    const isLastAttempt = performance.now() > deadlineMs;
    try {
      const { chain } = await market.call<Pick<Job, "chain">>("GET /api/v1/jobs/:id", {
        params: { id },
      });
      if (descriptionHash === undefined) return;
      if (chain?.descriptionHash === descriptionHash && !chain.isTakenBack) return;
      if (isLastAttempt) throw new Error(`${id} has a reverted or different payment`);
    } catch (error) {
      if (!(error instanceof RefusedError) || error.status !== 404 || isLastAttempt) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}
