/**
 * Events of the chain that the membership contract is on, as a quorum of members saw them: from any contract, decoded
 * by its ABI. For handlers of events see `handlers.ts`.
 */
import { getErrorMessage } from "../../errors.ts";
import { alsoNamed } from "../../framework/alias.ts";
import { z } from "../../framework/service.ts";
import { eventsByTopic, listDeclarations } from "./abi.ts";
import { followChain, membership } from "./daemon.ts";
import { listUnprocessed } from "./handlers.ts";
import { membershipEvents } from "./membership.ts";
import { applyGoneReport, applySeenReport, gone, type Source } from "./quorum.ts";
import { seen } from "./seals.ts";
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
  source: z.string().optional().describe("`cluster`: the main events of jobs and workers"),
  name: alsoNamed("event_name", z.string().optional()),
  contract: alsoNamed("contract_address", hexString(40).optional()),
  block: wholeNumber.optional(),
  fromBlock: wholeNumber.optional(),
  toBlock: wholeNumber.optional().describe("the last block that counts"),
  transaction: hexString(64).optional(),
  state: z.enum(["confirmed", "reverted"]).optional(),
  processed: z.stringbool().optional().describe("whether all services have handled it"),
  skip: wholeNumber.default(0),
  limit: limit.default(100),
});

const abi = z.array(z.union([z.string(), z.looseObject({ type: z.string() })])).min(1);

const sourceDeclaration = z.strictObject({
  address: hexString(40),
  /** As in Solidity, "event Paid(address indexed to, uint256 amount)", or items of the ABI's JSON; or a whole artifact. */
  events: z.union([abi, z.looseObject({ abi })]),
  /** The first block to read; by default the newest confirmed one. */
  startBlock: z.int().min(0).optional(),
});

const begun = base.report("begun", z.null(), (c) => {
  const { contract, members } = c.cluster;
  const known = c.sources.get(membership);
  if (!members.includes(c.member) || known?.address === contract) return;
  if (known === undefined) {
    const followed = { address: contract, events: eventsByTopic(membershipEvents), startBlock: 0 };
    startFollowing(c, membership, followed);
  } else if (c.chainCursors.has(membership)) stopFollowing(c, membership);
});
/** The reports of members' daemons. */
export const reports = {
  begun,
  seen: base.report("seen", seen, applySeenReport),
  gone: base.report("gone", gone, (c) => {
    const { source } = c.input;
    const reverted = applyGoneReport(c);
    if (reverted === null) stopFollowing(c, source, { again: true });
    else scheduleDeletion(c, source, reverted);
  }),
};

/** Open, because it is public on the chain. */
const open = true;

export const events = base
  .daemon("follow", (at) => followChain(at, reports))
  .query(
    "GET /api/v1/events",
    {
      about: "events of contracts, newest first; `reverted`: the chain took it back",
      query: querySchema,
    },
    (c) => selectEvents(c, c.query),
  )
  .query(
    "GET /api/v1/events/unprocessed",
    {
      about:
        "each service's next event, why it failed and when it is retried; `isPassedOver`: skipped as unreadable",
      query: querySchema.pick({ name: true, skip: true }).extend({ limit: limit.optional() }),
    },
    (c) => {
      const { name, skip, limit = Infinity } = c.query;
      const named = listUnprocessed(c).filter(
        ({ event }) => name === undefined || event.name === name,
      );
      return named.slice(skip, skip + limit);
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
  .query("GET /api/v1/events/sources/:name", { open, about: "one followed contract" }, (c) =>
    toSourceView(c.sources.get(c.params.name) ?? c.refuse(404, "source.unknown", c.params)),
  )
  .command(
    "PUT /api/v1/events/sources/:name",
    { about: "follows a contract, given its address and ABI", body: sourceDeclaration },
    (c) => {
      const { name } = c.params;
      if (!sourceNamePattern.test(name)) {
        c.refuse(400, "source.name", {
          detail: `${sourceNamePattern} names a source, not "${name}"`,
        });
      }
      const known = c.sources.get(name);
      const startBlock = c.body.startBlock ?? known?.startBlock ?? c.chainTime.get()?.block ?? 0;
      const { events: abiInput } = c.body;
      const followed = {
        address: c.body.address,
        events: parseAbiEvents(Array.isArray(abiInput) ? abiInput : abiInput.abi, c.refuse),
        startBlock,
      };
      if (known === undefined) {
        startFollowing(c, name, followed);
        return toSourceView(followed);
      }
      const refuse = (why: string) => c.refuse(409, "source.exists", { name, detail: why });
      const cursor =
        c.chainCursors.get(name) ?? refuse("it is still being deleted: try again soon");
      const conflict = findConflict(known, followed);
      if (conflict !== null) refuse(`${conflict}: expected it to be deleted first`);
      if (listDeclarations(followed.events).length > listDeclarations(known.events).length) {
        if (name === membership) refuse("the events of the cluster's own contract are fixed");
        c.sources.set(name, followed);
        // Reports that members made without the new events count no more.
        c.chainCursors.set(name, { ...cursor, version: c.index });
      }
      return toSourceView(followed);
    },
  )
  .command(
    "DELETE /api/v1/events/sources/:name",
    { about: "stops following a contract, and forgets its events" },
    (c) => {
      const { name } = c.params;
      if (name === membership) {
        c.refuse(409, "source.builtIn", {
          detail: "the cluster's own contract is always followed",
        });
      }
      if (!c.chainCursors.has(name)) c.refuse(404, "source.unknown", { name });
      stopFollowing(c, name);
    },
  );

type Refuse = (status: number, code: string, more: { readonly detail: string }) => never;

function parseAbiEvents(items: readonly unknown[], refuse: Refuse): Source["events"] {
  try {
    const events = eventsByTopic(items);
    if (Object.keys(events).length > 0) return events;
    throw new Error("this ABI has none; for a proxy, give the ABI of the contract behind it");
  } catch (error) {
    const detail = `expected events as in Solidity, or of an ABI's JSON: ${getErrorMessage(error)}`;
    return refuse(400, "source.abi", { detail });
  }
}

/** A source may get more events, as a proxy's contract does. @returns what else would change; null if nothing */
function findConflict(known: Source, requested: Source): string | null {
  if (known.address !== requested.address) return `it follows another contract, ${known.address}`;
  if (known.startBlock !== requested.startBlock) return `it begins at block ${known.startBlock}`;
  const kept = new Set(listDeclarations(requested.events));
  const lost = listDeclarations(known.events).find((event) => !kept.has(event));
  return lost === undefined ? null : `it also follows "${lost}"`;
}

function toSourceView({ address, events, startBlock }: Source) {
  return { address, events: listDeclarations(events), startBlock };
}
