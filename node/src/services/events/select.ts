/** Selects events for queries, from all sources, the newest first. */
import type { QueryContext, Rows } from "../../framework/service.ts";
import type { Steps } from "../../store/steps.ts";
import { clusterEventName, clusterSource } from "./clusterEvents.ts";
import { isProcessed } from "./handlers.ts";
import type { tables } from "./quorum.ts";
import type { ChainEvent } from "./tables.ts";

type Tables = Pick<QueryContext<typeof tables, unknown, unknown>, keyof typeof tables>;
type Listed = ChainEvent & { readonly processed: boolean };
type Conditions = "source" | "name" | "contract" | "block" | "transaction" | "state" | "processed";
/** undefined for any value. */
export type Wanted = { readonly [Name in Conditions]?: Listed[Name] | undefined };

type Bounds = {
  readonly skip: number;
  readonly limit: number;
  readonly fromBlock?: number | undefined;
  readonly toBlock?: number | undefined;
};

/** Some 0.5 ms of work. */
const eventsAtOnce = 50;

export function* select(
  c: Tables,
  { skip, limit, fromBlock = 0, toBlock = Infinity, ...wanted }: Wanted & Bounds,
): Steps<readonly Listed[]> {
  const conditions = Object.entries(wanted).filter(([, value]) => value !== undefined);
  const found: Listed[] = [];
  let [left, looked] = [skip, 0];
  for (const event of isAboutCluster(c, wanted) ? ofCluster(c) : ofChain(c, wanted)) {
    looked += 1;
    if (looked % eventsAtOnce === 0) yield;
    if (event.block < fromBlock || event.block > toBlock) continue;
    if (conditions.some(([name, value]) => event[name as keyof Wanted] !== value)) continue;
    if (left > 0) left -= 1;
    else if (found.push(event) === limit) break;
  }
  return found;
}

/** A followed contract goes first: with the source's name, and with the names of its events. */
function isAboutCluster({ sources }: Tables, { source, name }: Wanted): boolean {
  if (source !== undefined) return source === clusterSource && !sources.has(source);
  if (!clusterEventName.safeParse(name).success) return false;
  const declared = [...sources.entries()].flatMap(([, { events }]) => Object.values(events));
  return !declared.some((text) => text.includes(`event ${name}(`));
}

/** They are on no chain: the fields that name a place there are empty. */
function* ofCluster({ clusterEvents }: Tables): Generator<Listed> {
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

function* ofChain(c: Tables, { source }: Wanted): Generator<Listed> {
  const all = [...c.sources.entries()].map(([name]) => name);
  const names = all.filter((name) => source === undefined || name === source);
  const marks = new Map(names.map((name) => [name, isProcessed(c, name)]));
  for (const event of merged(c.chainEvents, names)) {
    yield { ...event, processed: marks.get(event.source)?.(event) === true };
  }
}

function* merged(events: Rows<ChainEvent>, sources: readonly string[]): Generator<ChainEvent> {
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
