/** Creates jobs: described by a creator who pays nothing, or funded on the chain and described afterwards. */
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { z } from "../../framework/service.ts";
import type { ChainEvent } from "../events/handlers.ts";
import { address } from "../signed.ts";
import { sortedJson, unsigned } from "../typedCall.ts";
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
  c: JobTables & Pick<JobCall, "refuse">,
  by: string,
  description: Order,
): Job {
  const chainNow = requireChainTime(c);
  if (description.deadline <= chainNow) {
    const detail = `expected a deadline after ${chainNow}, which is now, got ${description.deadline}`;
    c.refuse(400, "job.tooLate", { detail, now: chainNow });
  }
  const number = nextNumber(c);
  const { deadline, reviewSeconds, provider } = description;
  const terms = { deadline, reviewSeconds, provider, reward: "0", token: null, chain: null };
  const job = { ...newJob(c, `j${number}`, number), ...terms, creator: by, endsAt: deadline };
  return writeWithHistory(c, null, applyOrder(c, job, description), { event: "created", by });
}

/** Anyone may submit the description, because its hash is on the chain. @param sent as it came, without defaults */
export function describeJob(c: JobTables & JobCall, sent: unknown, description: Order): Job {
  const job = findJob(c);
  const expected = job.chain?.descriptionHash;
  const hash = Hash.keccak256(Hex.fromString(sortedJson(unsigned(sent))));
  if (hash !== expected) {
    const detail = `expected a description with the hash ${expected ?? "of a job on the chain"}`;
    c.refuse(409, "description.wrong", { detail, hash });
  }
  if (job.kind !== null || findPostponement(c, job)?.description) return job;
  if (job.status !== "open") return refuseState(c, job);
  return writeWithHistory(c, job, applyOrder(c, job, description), {
    event: "described",
    by: null,
  });
}

const zeroAddress = `0x${"0".repeat(40)}`;
const optionalAddress = address.transform((value) => (value === zeroAddress ? null : value));
const numbered = z.object({ id: z.string() });
const funded = numbered.extend({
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
const readers = {
  JobCreated: funded,
  JobCancellationRequested: numbered,
  JobPaid: numbered,
  JobRefunded: numbered,
};

/**
 * Handles the events of the contract that holds the money. An invalid event is skipped, because retrying it would hold
 * up all later ones for good.
 */
export function onJobBook(c: JobTables, event: ChainEvent): void {
  const { name, state, args } = event;
  if (!Object.hasOwn(readers, name)) return;
  const read = readers[name as keyof typeof readers].safeParse(args);
  if (!read.success) {
    console.warn(`jobs: passed over event ${event.nth}, ${name}: ${z.prettifyError(read.error)}`);
    return;
  }
  if (name === "JobCreated") {
    onFunded(c, event, funded.parse(args));
    return;
  }
  const known = c.jobs.get(`c${read.data.id}`);
  if (known === undefined) return;
  if (name === "JobCancellationRequested") {
    // It has no effect if a worker has earned the reward by then.
    if (state === "confirmed") applyEvent(c, known, { kind: "cancelled" }, known.creator);
  } else if (known.chain !== null) {
    const closedIn = state === "confirmed" ? event.transaction : null;
    saveJob(c, known, { ...known, chain: { ...known.chain, closedIn } });
  }
}

/** If the chain reverts a funding and includes it again, the job continues. Another funding is another job. */
function onFunded(c: JobTables, event: ChainEvent, args: z.output<typeof funded>): void {
  const { contract: book, state } = event;
  const id = `c${args.id}`;
  const { creator, funding, spec } = args;
  const known = c.jobs.get(id);
  if (known?.chain?.book === book && known.chain.funding === funding) {
    // If the contract is read again from its start, its payment is reported again as well.
    const chain = { ...known.chain, isTakenBack: state === "reverted", closedIn: null };
    saveJob(c, known, { ...known, chain });
    schedulePlanning(c);
    return;
  }
  // A contract gives an id once: the chain has reverted the job that had it. Another contract counts from 1 again.
  const isOther = known !== undefined && known.chain !== null && known.chain.book !== book;
  if (state === "reverted" || (isOther && !isFinal(known))) return;
  const before = known && (applyEvent(c, known, { kind: "reverted" }, null) ?? known);
  for (const table of [c.descriptions, c.outputs, c.resultNames]) table.delete(id);
  deleteLog(c, id);
  const { descriptionHash, inputCid, ...terms } = spec;
  const number = before?.number ?? nextNumber(c);
  const onChain = { book, id: args.id, descriptionHash, inputCid, funding };
  const chain = { ...onChain, isTakenBack: false, closedIn: null };
  const job = { ...newJob(c, id, number), ...terms, creator, chain, endsAt: spec.deadline };
  const events = before?.events ?? 0;
  writeWithHistory(c, before ?? null, { ...job, events }, { event: "funded", by: creator });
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
