/**
 * Creates jobs. A job is either posted without a reward together with its description, or funded on the chain and
 * described afterwards.
 */
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { z } from "../../framework/service.ts";
import type { ChainEvent } from "../../services/events/handlers.ts";
import { address } from "../../services/signed.ts";
import { sortedJson, unsigned } from "../../services/typedCall.ts";
import { findJob, type JobCall, refuseState, requireChainTime } from "./findJob.ts";
import { isFinal } from "./lifecycle.ts";
import { deleteLog } from "./log.ts";
import { schedulePlanning } from "./planning.ts";
import { applyOrder } from "./postponed.ts";
import type { Job, Order } from "./schema.ts";
import { applyEvent, type JobTables, saveJob, writeWithHistory } from "./tables.ts";
import { noTotals } from "./totals.ts";
import { findPostponement } from "./views.ts";

export function createJob(
  context: JobTables & Pick<JobCall, "refuse">,
  creator: string,
  description: Order,
): Job {
  const chainNow = requireChainTime(context);
  if (description.deadline <= chainNow) {
    const detail = `expected a deadline after ${chainNow}, which is now, got ${description.deadline}`;
    context.refuse(400, "job.tooLate", { detail, now: chainNow });
  }
  const number = nextNumber(context);
  const { deadline, reviewSeconds, provider } = description;
  const terms = { deadline, reviewSeconds, provider, reward: "0", token: null, chain: null };
  const job = { ...newJob(context, `j${number}`, number), ...terms, creator, endsAt: deadline };
  return writeWithHistory(context, null, applyOrder(context, job, description), {
    event: "created",
    by: creator,
  });
}

/** A job's gas does not depend on its description, so longer ones count against the anonymous share. */
const unchargedDescriptionBytesMax = 16_384;

/**
 * Anyone may submit the description, because its hash is on the chain.
 * @param sent the body exactly as the client sent it, without defaults
 */
export function describeJob(context: JobTables & JobCall, sent: unknown, description: Order): Job {
  const job = findJob(context);
  const expected = job.chain?.descriptionHash;
  const encoded = Hex.fromString(sortedJson(unsigned(sent)));
  if (Hex.size(encoded) > unchargedDescriptionBytesMax) context.chargeTo("share");
  const hash = Hash.keccak256(encoded);
  if (hash !== expected) {
    const detail = `expected a description with the hash ${expected ?? "of a job on the chain"}`;
    context.refuse(409, "description.wrong", { detail, hash });
  }
  if (job.kind !== null || findPostponement(context, job)?.description) return job;
  if (job.status !== "open") return refuseState(context, job);
  return writeWithHistory(context, job, applyOrder(context, job, description), {
    event: "described",
    by: null,
  });
}

const zeroAddress = `0x${"0".repeat(40)}`;
const optionalAddress = address.transform((value) => (value === zeroAddress ? null : value));
const jobIdArgs = z.object({ id: z.string() });
const jobCreatedArgs = jobIdArgs.extend({
  /** The contract looks up the outcome by this hash. */
  funding: z.string().regex(/^0x[0-9a-f]{64}$/),
  creator: address,
  spec: z.object({
    token: optionalAddress,
    reward: z.string(),
    deadline: z.coerce.number(),
    reviewSeconds: z.coerce.number(),
    minReputation: z.coerce.number(),
    provider: optionalAddress,
    descriptionHash: z.string().regex(/^0x[0-9a-f]{64}$/),
    inputCid: z.string(),
  }),
});

/** The contract's events about single jobs. Others, such as `Claimed`, are not handled. */
const eventSchemas = {
  JobCreated: jobCreatedArgs,
  JobCancellationRequested: jobIdArgs,
  JobPaid: jobIdArgs,
  JobRefunded: jobIdArgs,
};

/**
 * Handles the events of the job book, the contract that holds the rewards. An invalid event is skipped, because
 * retrying it would block all later events permanently.
 */
export function onJobBook(context: JobTables, event: ChainEvent): void {
  const { name, state, args } = event;
  if (!Object.hasOwn(eventSchemas, name)) return;
  const parsed = eventSchemas[name as keyof typeof eventSchemas].safeParse(args);
  if (!parsed.success) {
    console.warn(`jobs: skipped event ${event.nth}, ${name}: ${z.prettifyError(parsed.error)}`);
    return;
  }
  if (name === "JobCreated") {
    onFunded(context, event, jobCreatedArgs.parse(args));
    return;
  }
  const existing = context.jobs.get(`c${parsed.data.id}`);
  if (existing === undefined) return;
  if (name === "JobCancellationRequested") {
    // It has no effect if a worker has earned the reward by then.
    if (state === "confirmed")
      applyEvent(context, existing, { kind: "cancelled" }, existing.creator);
  } else if (existing.chain !== null) {
    const closedIn = state === "confirmed" ? event.transaction : null;
    const closed = { ...existing, chain: { ...existing.chain, closedIn } };
    saveJob(context, existing, closed);
    // This cluster was restored from a backup that is older than the payment. Nobody could be paid for the job again.
    if (closedIn !== null && !isFinal(closed)) {
      const error = `its reward was already paid or refunded, in ${closedIn}`;
      applyEvent(context, closed, { kind: "voided", error }, null);
    }
  }
}

/**
 * If the chain reverts a funding and then includes the same funding again, the job continues. A different funding with
 * the same id is a new job.
 */
function onFunded(
  context: JobTables,
  event: ChainEvent,
  args: z.output<typeof jobCreatedArgs>,
): void {
  const { contract: book, state } = event;
  const id = `c${args.id}`;
  const { creator, funding, spec } = args;
  const existing = context.jobs.get(id);
  if (existing?.chain?.book === book && existing.chain.funding === funding) {
    // Reset `closedIn`: if the contract's events are read again from the start, the payment event is delivered again
    // too.
    const chain = { ...existing.chain, isTakenBack: state === "reverted", closedIn: null };
    saveJob(context, existing, { ...existing, chain });
    schedulePlanning(context);
    return;
  }
  // A contract assigns each id only once, so a repeated id means that the chain has reverted the earlier job. But a
  // different contract starts counting from 1 again.
  const isFromOtherContract =
    existing !== undefined && existing.chain !== null && existing.chain.book !== book;
  if (state === "reverted" || (isFromOtherContract && !isFinal(existing))) return;
  const replacedJob =
    existing && (applyEvent(context, existing, { kind: "reverted" }, null) ?? existing);
  for (const table of [context.descriptions, context.outputs, context.resultNames])
    table.delete(id);
  deleteLog(context, id);
  const { descriptionHash, inputCid, ...terms } = spec;
  const number = replacedJob?.number ?? nextNumber(context);
  const onChain = { book, id: args.id, descriptionHash, inputCid, funding };
  const chain = { ...onChain, isTakenBack: false, closedIn: null };
  const job = { ...newJob(context, id, number), ...terms, creator, chain, endsAt: spec.deadline };
  const events = replacedJob?.events ?? 0;
  writeWithHistory(
    context,
    replacedJob ?? null,
    { ...job, events },
    { event: "funded", by: creator },
  );
}

const nextNumber = ({ totals }: JobTables): number => (totals.get() ?? noTotals).jobs + 1;

function newJob({ now }: JobTables, id: string, number: number) {
  return {
    id,
    number,
    kind: null,
    requirements: null,
    status: "open",
    paused: false,
    wasPaused: false,
    worker: null,
    attempt: 0,
    fence: null,
    leaseEndsMs: null,
    leaseTerm: null,
    progress: 0,
    quality: null,
    disputeReason: null,
    isHalved: false,
    lastError: null,
    failedBy: [],
    isProven: false,
    failures: 0,
    passedBy: [],
    result: [],
    exitCode: null,
    answers: [],
    replication: 1,
    priority: 0,
    minReputation: 0,
    createdMs: now,
    events: 0,
    tier: null,
    startByMs: null,
  } satisfies Partial<Job>;
}
