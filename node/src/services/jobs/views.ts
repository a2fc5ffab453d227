/** Jobs as clients see them. */
import { z } from "../../framework/service.ts";
import type { Rows, Single } from "../../framework/tables.ts";
import type { Steps } from "../../store/steps.ts";
import { address } from "../signed.ts";
import { shownStatus } from "./books.ts";
import { jobAt, type PlanTables } from "./placement.ts";
import { type Description, type Job, status } from "./schema.ts";
import type { Totals } from "./totals.ts";

type Described = PlanTables & { readonly descriptions: Rows<Description> };

/** Leaves out submitted results until enough workers agree. */
export function viewOf({ descriptions }: Pick<Described, "descriptions">, job: Job) {
  const description = descriptions.get(job.id) ?? { inputs: [] as string[] };
  const { inputCid } = job.chain ?? {};
  const isMissing =
    inputCid !== undefined && inputCid !== "" && !description.inputs.includes(inputCid);
  const inputs = isMissing ? [inputCid, ...description.inputs] : description.inputs;
  const { answers, ...shown } = job;
  const submittedBy = answers.map(({ worker }) => worker);
  return { ...description, ...shown, inputs, submittedBy, status: shownStatus(job) };
}

export const page = {
  skip: z.coerce.number().int().min(0).default(0),
  limit: z.coerce.number().int().min(1).max(200).default(50),
};

export const wanted = z.object({
  status: z
    .enum([...status.options, "paused", "pending", "completed"])
    .optional()
    .describe("`pending`: open; `completed`: with a result that stands or is reviewed"),
  creator: address.optional(),
  worker: address.optional(),
  /** Jobs that are decided, but whose money is still in the contract. Anyone may submit the proof. */
  unsettled: z.stringbool().optional(),
  /** In the token's smallest unit. */
  minReward: z
    .string()
    .regex(/^\d{1,78}$/)
    .optional(),
  minReputation: z.coerce
    .number()
    .int()
    .min(0)
    .optional()
    .describe("jobs that ask for at least this"),
  ...page,
});

/** For watches that only need future changes, without the whole past first. */
export function newsOf<Row>(table: Rows<Row>): Rows<Row> {
  // The watch itself uses the table's other properties.
  return Object.setPrototypeOf({ entries: () => [].values() }, table);
}

/** The queue of open jobs. `oldestMs`: how long the first one has waited, apart from paused ones. */
export function queueOf(c: PlanTables & { readonly totals: Single<Totals>; readonly now: number }) {
  const [, id] = c.lookup.entries("status/open/").next().value ?? [];
  return {
    length: c.totals.get()?.byStatus.open ?? 0,
    oldestMs: id === undefined ? null : c.now - jobAt(c, id).createdMs,
  };
}

const completed: readonly string[] = ["submitted", "disputed", "confirmed"];

/** Some 0.5 ms of work. */
const jobsAtOnce = 50;

/** Jobs in the order in which they came. It runs in steps, because thousands may not match. */
export function* listed(
  c: Described,
  { skip, limit, ...filter }: z.output<typeof wanted>,
): Steps<ReturnType<typeof viewOf>[]> {
  const { creator, worker, unsettled, minReward, minReputation } = filter;
  const wantedStatus = filter.status === "pending" ? "open" : filter.status;
  const isCompleted = wantedStatus === "completed";
  const places = [
    ...(unsettled === true ? ["unsettled/"] : []),
    ...(worker === undefined ? [] : [`worker/${worker}/`]),
    ...(creator === undefined ? [] : [`creator/${creator}/`]),
    ...(wantedStatus === undefined || isCompleted ? [] : [`status/${wantedStatus}/`]),
    "all/",
  ];
  const found = [];
  let [looked, passed] = [0, 0];
  for (const [place, id] of c.lookup.entries(places[0])) {
    if (found.length >= limit) break;
    looked += 1;
    if (looked % jobsAtOnce === 0) yield;
    const nth = place.slice(place.lastIndexOf("/") + 1);
    const isAsked = places.slice(1, -1).every((other) => c.lookup.has(other + nth));
    if (!isAsked) continue;
    if (minReward !== undefined && BigInt(jobAt(c, id).reward) < BigInt(minReward)) continue;
    if (minReputation !== undefined && jobAt(c, id).minReputation < minReputation) continue;
    if (isCompleted && !completed.includes(jobAt(c, id).status)) continue;
    passed += 1;
    if (passed > skip) found.push(viewOf(c, jobAt(c, id)));
  }
  return found;
}
