/**
 * Serves events from the membership contract's chain, as a quorum of members observed them. Any contract can be
 * followed, and its events are decoded with its ABI. To handle events in a service, see `handlers.ts`.
 */
import { getErrorMessage } from "../../errors.ts";
import { alsoNamed } from "../../framework/alias.ts";
import { z } from "../../framework/service.ts";
import { eventsByTopic, groupByTopic, listDeclarations } from "./abi.ts";
import { readAbiItems, type SkippedItem } from "./abiItems.ts";
import { followChain, membershipSource } from "./daemon.ts";
import { listUnprocessed } from "./handlers.ts";
import { requireJobBookCode } from "./jobBookCode.ts";
import { membershipEvents } from "./membership.ts";
import { applyLogReport, applyReorgReport, reorgReportSchema, type Source } from "./quorum.ts";
import { adaptEvents } from "./restored.ts";
import { logReportSchema } from "./seals.ts";
import { selectEvents } from "./select.ts";
import { base, scheduleDeletion, startFollowing, stopFollowing } from "./sources.ts";

const sourceNamePattern = /^[a-z][a-z0-9-]{0,62}$/;
const wholeNumber = z
  .string()
  .regex(/^\d{1,12}$/, "expected a whole number")
  .transform(Number);
const hexString = (digits: number) =>
  z
    .string()
    .regex(new RegExp(`^0x[0-9a-fA-F]{${digits}}$`), `expected 0x and ${digits} hex digits`)
    .transform((text) => text.toLowerCase());

const limit = wholeNumber.pipe(z.int().min(1).max(1_000));
const querySchema = z.object({
  source: z
    .string()
    .toLowerCase()
    .optional()
    .describe("`cluster`: the main events of jobs and workers"),
  name: alsoNamed("event_name", z.string().optional()),
  contract: alsoNamed("contract_address", hexString(40).optional()),
  block: wholeNumber.optional(),
  fromBlock: wholeNumber.optional(),
  toBlock: wholeNumber.optional().describe("the last block to include"),
  transaction: hexString(64).optional(),
  state: z.enum(["confirmed", "reverted"]).optional(),
  processed: z.stringbool().optional().describe("whether all services have handled it"),
  skip: wholeNumber.default(0),
  limit: limit.default(100),
});

const abi = z.array(z.union([z.string(), z.looseObject({ type: z.string().optional() })])).min(1);

const sourceDeclaration = z.strictObject({
  address: hexString(40),
  /**
   * Solidity declarations such as "event Paid(address indexed to, uint256 amount)", items of a JSON ABI, or a whole
   * compiler artifact.
   */
  events: z.union([abi, z.looseObject({ abi })]),
  /** The first block to read; by default the newest confirmed one. */
  startBlock: z.int().min(0).optional(),
});

const startFollowingReport = base.report("begun", z.null(), (context) => {
  const { contract, members } = context.cluster;
  const existing = context.sources.get(membershipSource);
  if (!members.includes(context.member) || existing?.address === contract) return;
  if (existing === undefined) {
    const followed = { address: contract, events: eventsByTopic(membershipEvents), startBlock: 0 };
    startFollowing(context, membershipSource, followed);
  } else if (context.chainCursors.has(membershipSource)) stopFollowing(context, membershipSource);
});
/** The reports of members' daemons. */
export const reports = {
  startFollowing: startFollowingReport,
  logsObserved: base.report("seen", logReportSchema, applyLogReport),
  reorgObserved: base.report("gone", reorgReportSchema, (context) => {
    const { source } = context.input;
    const reverted = applyReorgReport(context);
    if (reverted === null) stopFollowing(context, source, { again: true });
    else scheduleDeletion(context, source, reverted);
  }),
};

/** No permission is needed, because this data is public on the chain. */
const open = true;

export const events = base
  .restored(adaptEvents)
  .daemon("follow", (memberContext) => followChain(memberContext, reports))
  .query(
    "GET /api/v1/events",
    {
      about: "events of contracts, newest first; `reverted`: removed by a chain reorganization",
      query: querySchema,
    },
    (context) => selectEvents(context, context.query),
  )
  .query(
    "GET /api/v1/events/unprocessed",
    {
      about:
        "each service's next event, why it failed and when it is retried; `isPassedOver`: skipped as unreadable",
      query: querySchema.pick({ name: true, skip: true }).extend({ limit: limit.optional() }),
    },
    (context) => {
      const { name, skip, limit = Infinity } = context.query;
      const matchingEvents = listUnprocessed(context).filter(
        ({ event }) => name === undefined || event.name === name,
      );
      return matchingEvents.slice(skip, skip + limit);
    },
  )
  .query(
    "GET /api/v1/events/summary/stats",
    { about: "how far the chain was read, and which members disagree about it" },
    ({ chainTime, chainCursors, alarms }) => ({
      chainTime: chainTime.get() ?? null,
      sources: Object.fromEntries(
        [...chainCursors.entries()].map(([name, { block, total }]) => [name, { block, total }]),
      ),
      alarms: [...alarms.entries()].map(([id, alarm]) => {
        const [source, member] = id.split("/");
        return { source, member, ...alarm };
      }),
    }),
  )
  .query(
    "GET /api/v1/events/sources",
    { about: "the contracts that are followed" },
    ({ sources }) =>
      Object.fromEntries(
        [...sources.entries()].map(([name, followed]) => [name, toSourceView(followed)]),
      ),
  )
  .query("GET /api/v1/events/sources/:name", { open, about: "one followed contract" }, (context) =>
    toSourceView(
      context.sources.get(context.params.name) ??
        context.refuse(404, "source.unknown", context.params),
    ),
  )
  .command(
    "PUT /api/v1/events/sources/:name",
    {
      about: "follows a contract, given its address and ABI",
      body: sourceDeclaration,
      precheck: requireJobBookCode,
    },
    (context) => {
      const { name } = context.params;
      if (!sourceNamePattern.test(name)) {
        context.refuse(400, "source.name", {
          detail: `${sourceNamePattern} names a source, not "${name}"`,
        });
      }
      const existing = context.sources.get(name);
      const startBlock =
        context.body.startBlock ?? existing?.startBlock ?? context.chainTime.get()?.block ?? 0;
      const { events: abiInput } = context.body;
      const items = Array.isArray(abiInput) ? abiInput : abiInput.abi;
      const { events: parsedEvents, skipped } = parseAbiEvents(items, context.refuse);
      const followed = { address: context.body.address, events: parsedEvents, startBlock };
      const view = { ...toSourceView(followed), ...(skipped.length > 0 && { skipped }) };
      if (existing === undefined) {
        startFollowing(context, name, followed);
        return view;
      }
      const refuse = (reason: string) =>
        context.refuse(409, "source.exists", { name, detail: reason });
      const cursor =
        context.chainCursors.get(name) ?? refuse("it is still being deleted: try again soon");
      const conflict = findConflict(existing, followed);
      if (conflict !== null) refuse(`${conflict}: expected it to be deleted first`);
      if (listDeclarations(followed.events).length > listDeclarations(existing.events).length) {
        if (name === membershipSource) refuse("the events of the cluster's own contract are fixed");
        context.sources.set(name, followed);
        // Invalidate the reports that members made without the new events.
        context.chainCursors.set(name, { ...cursor, version: context.index });
      }
      return view;
    },
  )
  .command(
    "DELETE /api/v1/events/sources/:name",
    { about: "stops following a contract, and deletes its events" },
    (context) => {
      const { name } = context.params;
      if (name === membershipSource) {
        context.refuse(409, "source.builtIn", {
          detail: "the cluster's own contract is always followed",
        });
      }
      if (!context.chainCursors.has(name)) context.refuse(404, "source.unknown", { name });
      stopFollowing(context, name);
    },
  );

type Refuse = (status: number, code: string, more: { readonly detail: string }) => never;

function parseAbiEvents(
  items: readonly unknown[],
  refuse: Refuse,
): { readonly events: Source["events"]; readonly skipped: readonly SkippedItem[] } {
  try {
    const { declarations, skipped } = readAbiItems(items);
    if (declarations.length > 0) return { events: groupByTopic(declarations), skipped };
    const reasons = skipped.slice(0, 3).map(({ index, reason }) => `; item ${index}: ${reason}`);
    throw new Error(
      `this ABI has none; for a proxy, give the ABI of the contract behind it${reasons.join("")}`,
    );
  } catch (error) {
    const detail = `expected events as in Solidity, or of an ABI's JSON: ${getErrorMessage(error)}`;
    return refuse(400, "source.abi", { detail });
  }
}

/**
 * An existing source may only gain events, for example when a proxy contract is upgraded.
 * @returns a description of any other change; null if there is none
 */
function findConflict(existing: Source, requested: Source): string | null {
  if (existing.address !== requested.address)
    return `it follows another contract, ${existing.address}`;
  if (existing.startBlock !== requested.startBlock)
    return `it begins at block ${existing.startBlock}`;
  const requestedEvents = new Set(listDeclarations(requested.events));
  const missingEvent = listDeclarations(existing.events).find(
    (event) => !requestedEvents.has(event),
  );
  return missingEvent === undefined ? null : `it also follows "${missingEvent}"`;
}

function toSourceView({ address, events, startBlock }: Source) {
  return { address, events: listDeclarations(events), startBlock };
}
