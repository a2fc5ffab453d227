/** The workers' tables. The jobs' service writes here too, through `reputation.ts`. */
import { table, z } from "../../framework/service.ts";
import { address } from "../../services/signed.ts";

export const capabilities = z.strictObject({
  /** Cores; fractions are allowed. */
  cpu: z.number().positive().max(4096),
  memoryMb: z.int().min(1),
  gpuModel: z.string().min(1).max(100).nullable().default(null),
  vramMb: z.int().min(0).default(0).describe("the GPU's memory, in MB"),
  docker: z.boolean(),
  wasm: z.boolean(),
  /** Whether jobs that request network access may use the worker's network. */
  network: z.boolean().default(false),
});
export type Capabilities = z.output<typeof capabilities>;

/** Decimal digits of up to 256 bits. */
export const amount = z.string().regex(/^\d{1,78}$/, "expected a whole number, as text");

/** A worker's registration in the contract's format, in which empty strings stand for missing values. */
export const onChainRegistration = z.object({
  worker: address,
  capabilities: capabilities.extend({ gpuModel: z.string().max(100).transform(orNull) }),
  contact: z.string().max(256).transform(orNull),
});

function orNull(text: string): string | null {
  return text === "" ? null : text;
}

export const worker = z.object({
  address,
  /** `member`: of this cluster, and verified by its attestation. */
  kind: z.enum(["member", "external"]),
  verified: z.boolean(),
  /**
   * The worker's last verifier: `operator`, `member` for a member's own attestation, or `APP_ID/COMPOSE_HASH` for a
   * workload that proved itself with a quote. null if the worker was never verified.
   */
  verifiedBy: z.string().nullable().default(null),
  /** The sum of the changes in the worker's reputation history. */
  reputation: z.int().min(0).max(1000),
  jobsCompleted: z.int(),
  jobsFailed: z.int(),
  /** Keyed by token, in its smallest unit. The zero address stands for the chain's native coin. */
  totalEarnings: z.record(z.string(), z.string()),
  capabilities,
  contact: z.string().nullable(),
  /** The lowest reward for which it gets jobs, in the smallest unit of the chain's native coin. */
  minReward: amount.default("0"),
  /** The recent average time from an offer to its claim, as leaders saw it; null if it has not claimed an offer yet. */
  latencyMs: z.number().nullable().default(null),
  /** Whether its lease is valid. */
  active: z.boolean(),
  /** Whether the worker is a device, which runs jobs only while its owner does not need the machine. */
  whenIdle: z.boolean(),
  /** Whether it takes jobs now: false while a device is in use. */
  free: z.boolean(),
  /** Measured by the leader's clock, like all times here that end in Ms. */
  lastSeenMs: z.number(),
  /**
   * When the worker last started or ended a job. Its capacity usage has been counted up to this time, or up to
   * `lastSeenMs` if that is later.
   */
  countedMs: z.number().optional(),
  /** When it last ignored an offer; null if it never did. */
  passedMs: z.number().nullable(),
  registeredMs: z.number(),
  /** The number of rows in its history. */
  changes: z.int(),
});
export type Worker = z.output<typeof worker>;

/**
 * Anyone can create a new key. So a worker without history gets only one job at a time, and its failures do not count
 * against a job.
 */
export function isProven({ verified, jobsCompleted }: Worker): boolean {
  return verified || jobsCompleted > 0;
}

export const change = z.object({
  delta: z.int(),
  /** The score after the change. */
  reputation: z.int(),
  reason: z.string(),
  quality: z.number().nullable(),
  job: z.string().nullable(),
  atMs: z.number(),
});
export type Change = z.output<typeof change>;

const workersKey = (name: string) => ({ key: `dstack-cluster/workers/${name}` });

/** Keyed by address. */
export const workers = table(worker, workersKey("workers"));
/** Milliseconds for which a device was free for jobs, by address and day, `0x…/2026-01-31`. */
export const deviceAvailability = table(z.number(), workersKey("given"));
/** Keyed by `changeId`. */
export const reputation = table(change, workersKey("reputation"));

/** @param nth the change's number in the worker's history, from 1 */
export function changeId(address: string, nth: number): string {
  return `${address}/${String(nth).padStart(9, "0")}`;
}
