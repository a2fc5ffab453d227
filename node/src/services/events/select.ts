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
  state: Tables,
  { skip, limit, fromBlock = 0, toBlock = Infinity, ...filter }: EventFilter & Bounds,
): Steps<readonly ListedEvent[]> {
  const conditions = Object.entries(filter).filter(([, value]) => value !== undefined);
  const selected: ListedEvent[] = [];
  let [remainingToSkip, scanned] = [skip, 0];
  for (const event of isAboutCluster(state, filter)
    ? listClusterEvents(state)
    : listChainEvents(state, filter)) {
    scanned += 1;
    if (scanned % eventsPerStep === 0) yield;
    if (event.block < fromBlock || event.block > toBlock) continue;
    if (conditions.some(([name, value]) => event[name as keyof EventFilter] !== value)) continue;
    if (remainingToSkip > 0) remainingToSkip -= 1;
    else if (selected.push(event) === limit) break;
  }
  return selected;
}

/**
 * Whether the filter refers to the cluster's own events. A followed contract takes precedence if it uses the same
 * source name or event name.
 */
function isAboutCluster({ sources }: Tables, { source, name }: EventFilter): boolean {
  if (source !== undefined) return source === clusterSource && !sources.has(source);
  if (!clusterEventName.safeParse(name).success) return false;
  const declared = [...sources.entries()].flatMap(([, { events }]) => Object.values(events));
  return !declared.some((text) => text.includes(`event ${name}(`));
}

/** These events are not on a chain, so the fields that locate an event on the chain are empty. */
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

function* listChainEvents(state: Tables, { source }: EventFilter): Generator<ListedEvent> {
  const sourceNames = [...state.sources.entries()].map(([name]) => name);
  const names = sourceNames.filter((name) => source === undefined || name === source);
  const isProcessedBySource = new Map(names.map((name) => [name, isProcessed(state, name)]));
  for (const event of mergeNewestFirst(state.chainEvents, names)) {
    yield { ...event, processed: isProcessedBySource.get(event.source)?.(event) === true };
  }
}

function* mergeNewestFirst(
  events: Rows<ChainEvent>,
  sources: readonly string[],
): Generator<ChainEvent> {
  const rows = sources.map((source) => events.entries(`${source}/`));
  const heads = rows.map((iterator) => iterator.next().value?.[1]);
  for (;;) {
    const newestIndex = heads.reduce(
      (best, candidate, index) => (isNewer(candidate, heads[best]) ? index : best),
      0,
    );
    const event = heads[newestIndex];
    if (event === undefined) return;
    yield event;
    heads[newestIndex] = rows[newestIndex]?.next().value?.[1];
  }
}

function isNewer(candidate: ChainEvent | undefined, other: ChainEvent | undefined): boolean {
  if (candidate === undefined || other === undefined) return candidate !== undefined;
  return (candidate.block - other.block || candidate.logIndex - other.logIndex) > 0;
}
