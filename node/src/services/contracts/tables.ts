/**
 * The tables that `contract` adds to its service. They are guarded like the service's own, so only the service's code
 * decides which contract is read, and from where.
 *
 * Each event type of a contract has its own position. So a release that lacks a handler leaves that handler's events for
 * a release that has it, and no change of the declaration moves a position back over an event that was handled.
 */
import { type QueryContext, table, z } from "../../framework/service.ts";
import { newestFirst, type onChain, type ReadPosition, readPosition } from "../events/tables.ts";

const automatic = { automatic: true };
const place = z.object({ address: z.string(), startBlock: z.int() });

export const contractTables = {
  /** By chain and name: a contract that the service has deployed, or the id of the effect that deploys it. */
  contractDeployments: table(z.union([place, z.object({ effect: z.string() })]), automatic),
  /** By chain and address: how far each event type was handled, by its topic, and the newest event that was handled. */
  contractPositions: table(
    z.object({ topics: z.record(z.string(), readPosition), lastEvent: readPosition.optional() }),
    automatic,
  ),
  /** By name, and then by member: the reports that have no quorum yet. */
  contractReports: table(
    z.record(z.string(), z.object({ key: z.string(), seals: z.record(z.string(), z.string()) })),
    automatic,
  ),
};

/** Root can write a service's public keys until its first release, but never its private ones. */
export const privateContractTables = Object.fromEntries(
  Object.entries(contractTables).map(([name, { schema }]) => [
    name,
    table<unknown>(schema, { ...automatic, private: true }),
  ]),
);

export type ContractTables = Pick<
  QueryContext<typeof contractTables, unknown, unknown>,
  keyof typeof contractTables
> &
  Partial<Pick<QueryContext<typeof onChain, unknown, unknown>, "chainHandlers" | "chainEvents">>;

/** A contract as the code of its service declares it. */
export type Declared = {
  readonly service: string;
  readonly name: string;
  /** By chain id. */
  readonly places: ReadonlyMap<number, z.infer<typeof place>>;
  /** The events that have a handler, in the form of `eventsByTopic`. */
  readonly events: Record<string, string>;
};

export function locateContract(
  { name, places }: Declared,
  { contractDeployments }: ContractTables,
  chainId: number,
): z.infer<typeof place> | undefined {
  const found = places.get(chainId) ?? contractDeployments.get(`${chainId}/${name}`);
  return found !== undefined && "address" in found ? found : undefined;
}

export type Progress = NonNullable<ReturnType<typeof readProgress>>;

/** @returns null if the contract has no address on this chain */
export function readProgress(declared: Declared, tables: ContractTables, chainId: number) {
  const found = locateContract(declared, tables, chainId);
  if (found === undefined) return null;
  const id = `${chainId}/${found.address}`;
  const { topics = {}, lastEvent } =
    tables.contractPositions.get(id) ?? inheritPositions(declared, tables, found.address);
  const start: ReadPosition = { block: found.startBlock - 1, hash: "", timestamp: 0 };
  const positions = new Map(
    Object.keys(declared.events).map((topic) => [topic, later(start, topics[topic] ?? start)]),
  );
  const cursor = [...positions.values()].toSorted(comparePositions)[0] ?? start;
  return {
    ...found,
    id,
    topics,
    lastEvent,
    /** Only of the events that this release handles. */
    positions,
    /** Reading goes on after it. */
    cursor,
    newest: Object.values(topics).reduce(later, start),
    /** A report counts only if its member has read what the leader would read, although their releases may differ. */
    key: JSON.stringify([id, cursor.block, cursor.upTo, [...positions.keys()].toSorted()]),
  };
}

/** A service that has replaced `onEvents`, and still has its tables, goes on after the last event that it handled there. */
function inheritPositions(
  { service, name, events }: Declared,
  { chainHandlers, chainEvents }: ContractTables,
  address: string,
): { topics?: Readonly<Record<string, ReadPosition>>; lastEvent?: ReadPosition } {
  const { taken = 0 } = chainHandlers?.get(`${service}/${name}`) ?? {};
  for (const [, event] of chainEvents?.entries(`${name}/`, newestFirst(name, taken + 1)) ?? []) {
    if (event.contract !== address) break;
    if (event.state === "reverted") continue;
    const { block, blockHash: hash, logIndex: upTo } = event;
    const lastEvent = { block, hash, upTo, timestamp: 0 };
    return {
      topics: Object.fromEntries(Object.keys(events).map((topic) => [topic, lastEvent])),
      lastEvent,
    };
  }
  return {};
}

export function comparePositions(
  left: Pick<ReadPosition, "block" | "upTo">,
  right: Pick<ReadPosition, "block" | "upTo">,
): number {
  const end = Number.MAX_SAFE_INTEGER;
  return left.block - right.block || (left.upTo ?? end) - (right.upTo ?? end);
}

export function later(left: ReadPosition, right: ReadPosition): ReadPosition {
  return comparePositions(left, right) < 0 ? right : left;
}
