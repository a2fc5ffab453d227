/** The schemas of a job: as its creator specifies it, and as the cluster stores it. */
import { table, z } from "../../framework/service.ts";
import { sealedSchema } from "../../services/sealedEnv.ts";
import { address } from "../../services/signed.ts";
import { tier } from "./tiers.ts";

export const cid = z.string().regex(/^[A-Za-z0-9]{32,128}$/, "expected a CID");
const text = z.string().max(4_096);
export const inputsMax = 256;
/** The maximum length of output that a worker may send in one call while a job runs. */
export const pieceLengthMax = 16_384;

export const requirements = z.strictObject({
  cpu: z.number().positive().max(4_096),
  memoryMb: z.int().min(1),
  gpuModel: z.string().min(1).max(100).nullable().default(null),
  vramMb: z.int().min(0).default(0).describe("the GPU's memory, in MB"),
  verifiedOnly: z.boolean().default(false),
  /** Whether the job needs access to the worker's own network, and so to everything that the worker can reach. */
  network: z.boolean().default(false),
});

/** Written by the creator. If the job was funded on the chain, the description's hash is there. */
export const description = z.strictObject({
  kind: z.enum(["docker", "wasm"]),
  /**
   * An image reference with a digest, because a tag may change. A bare digest is the id of an image that workers
   * already have.
   */
  image: z
    .string()
    .max(512)
    .regex(
      /^(\w[\w./:-]*@)?sha256:[0-9a-f]{64}$/,
      "expected an image by digest, name@sha256:…, or the id of one that workers have, sha256:…",
    )
    .optional(),
  module: cid.optional(),
  command: z.array(text).max(256).default([]),
  /** Sealed environment variables, or null. A job with them goes only to a verified worker, or to its `provider`. */
  env: sealedSchema("job post --env").nullable().default(null),
  inputs: z.array(cid).max(inputsMax).default([]),
  requirements,
  minReputation: z.int().min(0).max(1000).default(0),
  /** When the result is due: seconds since the Unix epoch, by the chain's blocks. */
  deadline: z.int().min(0),
  /** How long the creator may then review the result. */
  reviewSeconds: z.int().min(0).max(2_592_000).default(3_600),
  /** Jobs with a higher priority are placed first. */
  priority: z.int().min(0).max(100).default(0),
  /** How soon a worker should begin. */
  tier: tier.default("standard"),
  /** The only worker that may run the job; null for any worker. */
  provider: address.nullable().default(null),
  /** How many different workers have to get the same result, unless one is verified. */
  replication: z.int().min(1).max(3).default(1),
});

const afterState = z.enum(["confirmed", "submitted"]);

/**
 * A description, plus the conditions under which the job may start. These are stored separately, and only while the
 * job waits.
 */
export const order = description.extend({
  after: z
    .array(z.string().regex(/^[cj][1-9]\d{0,15}$/, "expected the id of a job, such as c1"))
    .max(32)
    .optional()
    .describe("earlier jobs of the same creator: it waits for them, and gets their result files"),
  afterState: afterState
    .optional()
    .describe("the state that they have to reach; confirmed by default"),
  notBefore: z
    .int()
    .min(0)
    .max(999_999_999_999)
    .optional()
    .describe("its earliest start, in seconds since the Unix epoch, by the cluster time"),
});
export type Order = z.output<typeof order>;

export const postponement = z.object({
  /**
   * The funding hash, which distinguishes the job from another job that gets its id after a chain reorganization. null
   * if the job has no reward.
   */
  funding: z.string().nullable(),
  /** The withheld description; null once the job is ready to start. */
  description: description.nullable(),
  after: z.array(z.object({ id: z.string(), funding: z.string().nullable() })),
  afterState,
  notBefore: z.int().nullable(),
  /** The result files of the job's predecessors, each with a path below `/inputs`. */
  namedInputs: z.array(z.object({ path: z.string(), cid })),
});
export type Postponement = z.output<typeof postponement>;

export const scheduledJob = description.omit({ deadline: true });

export const schedule = z.object({
  creator: address,
  when: z.string(),
  timeZone: z.string(),
  withinSeconds: z.int(),
  job: scheduledJob,
  /** The next run, and the id of its timer. */
  nextMs: z.number().nullable(),
  timer: z.string().nullable(),
  lastJob: z.string().nullable(),
  runs: z.int(),
  /** How many runs were skipped because the previous run had no result yet. */
  skipped: z.int(),
});
export type Schedule = z.output<typeof schedule>;

type KindCheckedFields = Pick<
  Description,
  "kind" | "image" | "module" | "provider" | "replication"
>;

/** Adds the checks that depend on the kind of job. */
export function withKindChecks<Body extends z.ZodType<KindCheckedFields>>(body: Body): Body {
  return body
    .refine(
      (fields) => fields[fields.kind === "docker" ? "image" : "module"],
      "expected an image for docker, and a module for wasm",
    )
    .refine(
      ({ provider, replication }) => provider === null || replication === 1,
      "expected a provider or a replication above 1: one worker can't agree with itself",
    );
}

export type Description = z.output<typeof description>;

/** The states of a job, in lifecycle order. The last four are final. */
export const status = z.enum([
  /** Waits for a worker. */
  "open",
  /** Offered to a worker that has not claimed it yet. */
  "assigned",
  /** Claimed: the worker is loading the image and inputs. */
  "preparing",
  "running",
  /** The result has been submitted, and the creator is reviewing it. */
  "submitted",
  /** An arbiter decides. */
  "disputed",
  "confirmed",
  "cancelled",
  "failed",
  "expired",
]);
export type Status = z.output<typeof status>;

export const submittedResult = z.object({
  worker: address,
  /** The digest of everything that has to agree. */
  digest: z.string(),
  /** Whether the worker was verified when it submitted this. */
  isVerified: z.boolean(),
  /**
   * The digest of the result's file names. A worker need not send names, so results can agree even if the
   * names differ.
   */
  namesDigest: z.string().optional(),
});
export type SubmittedResult = z.output<typeof submittedResult>;

/** The part of a job that changes. */
export const job = z.object({
  /**
   * Such as `j17` for a job that was posted without a reward, or `c5` for the job that has the id 5 in the job book
   * contract.
   */
  id: z.string(),
  /** The sequence number among all jobs, from 1, in creation order. */
  number: z.int(),
  creator: address,
  /** For a job that was funded on the chain, both are null until its description is submitted. */
  kind: z.enum(["docker", "wasm"]).nullable(),
  requirements: requirements.nullable(),
  status,
  /** The creator has paused it: its status is shown as `paused`, and it keeps its worker and its deadline. */
  paused: z.boolean(),
  /** Whether it was paused since the last claim. Then no worker is blamed for missing the deadline. */
  wasPaused: z.boolean(),
  /** The worker that has the job, or had it last. Once there is a result, this is the worker that is paid. */
  worker: address.nullable(),
  /** How often it was claimed. */
  attempt: z.int(),
  /** The fencing token of the current claim; null if the job is not claimed. */
  fence: z.int().nullable(),
  /** When the offer or claim ends without a heartbeat. */
  leaseEndsMs: z.number().nullable(),
  /** The term in which the lease was granted or last renewed; null after a restore. */
  leaseTerm: z.int().nullable(),
  /** When the current state times out, in seconds of chain time. */
  endsAt: z.int(),
  progress: z.number().min(0).max(100),
  quality: z.number().min(0).max(100).nullable(),
  /** The creator's objection to the result, for the arbiter. */
  disputeReason: z.string().nullable().default(null),
  /**
   * Whether its dispute timed out without an arbiter's decision. The worker and the creator then each get half of the
   * reward.
   */
  isHalved: z.boolean().default(false),
  /** The most recent error. It is kept during later attempts. */
  lastError: z.string().nullable(),
  /** Whether its worker was verified when it claimed the job, or had done jobs before. */
  isProven: z.boolean(),
  /** How many attempts by proven workers have failed. Only these count towards failing the job permanently. */
  failures: z.int(),
  /** Workers that have failed an attempt. They get another attempt only if no other worker can run the job. */
  failedBy: z.array(address),
  /** Workers that ignored an offer or returned the job since the last claim. They may claim it, but others get offers first. */
  passedBy: z.array(address),
  /** The results submitted so far, by different workers. */
  answers: z.array(submittedResult),
  replication: z.int(),
  /** The result and the exit code are set once enough workers agree. */
  result: z.array(cid),
  exitCode: z.int().nullable(),
  /** From the description, or from the chain, which takes precedence. */
  deadline: z.int(),
  reviewSeconds: z.int(),
  priority: z.int(),
  minReputation: z.int(),
  provider: address.nullable(),
  /** In the token's smallest unit. A null `token` means the chain's native coin. */
  reward: z.string(),
  token: address.nullable(),
  /** Only for jobs that were funded on the chain. */
  chain: z
    .object({
      book: address,
      id: z.string(),
      descriptionHash: z.string(),
      inputCid: z.string(),
      /**
       * The hash of the creator and the terms. The contract uses it to check that a settlement is for this exact job.
       */
      funding: z.string(),
      /**
       * Whether the block with the job's funding was reverted. No worker gets the job until the same funding is
       * included again.
       */
      isTakenBack: z.boolean(),
      /** The transaction in which the contract paid or refunded it; null while the contract still has the money. */
      closedIn: z.string().nullable().default(null),
    })
    .nullable(),
  /**
   * Only for a job that was funded in the job book of the cluster from which this one was restored: its id in that
   * cluster, and that book. `closedIn` is null if the book still had the money.
   */
  former: z.object({ id: z.string(), book: address, closedIn: z.string().nullable() }).optional(),
  createdMs: z.number(),
  /** The job's tier, and the start deadline that follows from it. Both are null until the description is submitted. */
  tier: tier.nullable().default(null),
  startByMs: z.number().nullable().default(null),
  /** The number of rows in its history. */
  events: z.int(),
});
export type Job = z.output<typeof job>;

/** One row of a job's history. */
export const historyEntry = z.object({
  from: status.nullable(),
  to: status,
  event: z.string(),
  /** The address that caused the event; null if a timeout caused it. */
  by: address.nullable(),
  worker: address.nullable(),
  attempt: z.int(),
  error: z.string().nullable(),
  /** Why the scheduler chose this worker. Set only for the scheduler's offers. */
  reason: z.string().optional(),
  atMs: z.number(),
});
export type HistoryEntry = z.output<typeof historyEntry>;

/** The outcome that the contract relies on. It is written once, and never changed. */
export const settlement = z.union([
  z.strictObject({ outcome: z.literal("confirmed"), worker: address }),
  z.strictObject({ outcome: z.literal("halved"), worker: address }),
  z.strictObject({ outcome: z.literal("refunded") }),
]);

export const jobsKey = (name: string) => ({ key: `dstack-cluster/jobs/${name}` });

export const jobs = table(job, jobsKey("jobs"));
export const descriptions = table(description, jobsKey("descriptions"));
/** The secondary index of jobs: it maps index keys to job ids. */
export const lookup = table(z.string(), jobsKey("lookup"));
/** Keyed by contract, the job's id there, and its funding hash. @see JobBook.settlementKey */
export const settlements = table(settlement, { ...jobsKey("settlements"), provable: true });
