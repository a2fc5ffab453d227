/** Selects events for queries, from all sources, the newest first. */
import type { QueryContext, Rows } from "../../framework/service.ts";
import type { Steps } from "../../store/steps.ts";
import { clusterEventName, clusterSource } from "./clusterEvents.ts";
import { isProcessed } from "./handlers.ts";
import type { tables } from "./quorum.ts";
import type { ChainEvent } from "./tables.ts";

type Tables = Pick<QueryContext<typeof tables, unknown, unknown>, keyof typeof tables>;
type ListedEvent = ChainEvent & { readonly processed: boolean };
type Conditions = "source" | "name" | "contract" | "block" | "transaction" | "state" | "processed";
/** undefined for any value. */
export type EventFilter = { readonly [Name in Conditions]?: ListedEvent[Name] | undefined };

type Bounds = {
  readonly skip: number;
  readonly limit: number;
  readonly fromBlock?: number | undefined;
  readonly toBlock?: number | undefined;
};

/** About 0.5 ms of work. */
const eventsPerStep = 50;

export function* selectEvents(
  c: Tables,
  { skip, limit, fromBlock = 0, toBlock = Infinity, ...filter }: EventFilter & Bounds,
): Steps<readonly ListedEvent[]> {
  const conditions = Object.entries(filter).filter(([, value]) => value !== undefined);
  const found: ListedEvent[] = [];
  let [left, scanned] = [skip, 0];
  for (const event of isAboutCluster(c, filter)
    ? listClusterEvents(c)
    : listChainEvents(c, filter)) {
    scanned += 1;
    if (scanned % eventsPerStep === 0) yield;
    if (event.block < fromBlock || event.block > toBlock) continue;
    if (conditions.some(([name, value]) => event[name as keyof EventFilter] !== value)) continue;
    if (left > 0) left -= 1;
    else if (found.push(event) === limit) break;
  }
  return found;
}

/** A followed contract goes first: with the source's name, and with the names of its events. */
function isAboutCluster({ sources }: Tables, { source, name }: EventFilter): boolean {
  if (source !== undefined) return source === clusterSource && !sources.has(source);
  if (!clusterEventName.safeParse(name).success) return false;
  const declared = [...sources.entries()].flatMap(([, { events }]) => Object.values(events));
  return !declared.some((text) => text.includes(`event ${name}(`));
}

/** They are on no chain: the fields that name a place there are empty. */
function* listClusterEvents({ clusterEvents }: Tables): Generator<ListedEvent> {
  for (const [, event] of clusterEvents.entries()) {
    yield {
      source: clusterSource,
      ...event,
      contract: "",
      block: 0,
      blockHash: "",
      transaction: "",
      logIndex: 0,
      state: "confirmed",
      processed: true,
    };
  }
}

function* listChainEvents(c: Tables, { source }: EventFilter): Generator<ListedEvent> {
  const all = [...c.sources.entries()].map(([name]) => name);
  const names = all.filter((name) => source === undefined || name === source);
  const marks = new Map(names.map((name) => [name, isProcessed(c, name)]));
  for (const event of mergeNewestFirst(c.chainEvents, names)) {
    yield { ...event, processed: marks.get(event.source)?.(event) === true };
  }
}

function* mergeNewestFirst(
  events: Rows<ChainEvent>,
  sources: readonly string[],
): Generator<ChainEvent> {
  const rows = sources.map((source) => events.entries(`${source}/`));
  const heads = rows.map((each) => each.next().value?.[1]);
  for (;;) {
    const at = heads.reduce((best, one, index) => (isNewer(one, heads[best]) ? index : best), 0);
    const event = heads[at];
    if (event === undefined) return;
    yield event;
    heads[at] = rows[at]?.next().value?.[1];
  }
}

function isNewer(one: ChainEvent | undefined, other: ChainEvent | undefined): boolean {
  if (one === undefined || other === undefined) return one !== undefined;
  return (one.block - other.block || one.logIndex - other.logIndex) > 0;
}
