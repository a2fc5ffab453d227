/**
 * Gives each list the order that it has in the earlier system. Clients read only the first page, so the order decides
 * which items they see. Members cannot sort, so the adapter reads the whole list and cuts the client's page from it.
 *
 * The lists that are not in the table have the right order at the members already. Fog Compute's views sort its
 * proposals and devices.
 */
import { z } from "zod";
import type { Worker } from "../../../../node/src/optional/market/workers.ts";
import type { ChainEvent } from "../../../../node/src/services/events/tables.ts";
import { parseBody, parseFields } from "./fields.ts";

export type ChangeList = (items: readonly never[]) => readonly unknown[];
/** `body` is null unless the request is a POST. */
export type RequestInput = { readonly search: string; readonly body: string | null };

const reverse: ChangeList = (items) => items.toReversed();
const byReward = (jobs: readonly { readonly reward: string }[]) =>
  jobs.toSorted((one, other) => Number(BigInt(other.reward) - BigInt(one.reward)));
const byReputation = (workers: readonly Worker[]) =>
  workers.toSorted((one, other) => other.reputation - one.reputation);
const byPlaceOnChain = (items: readonly { readonly event: ChainEvent }[]) =>
  items.toSorted(
    ({ event: one }, { event: other }) => one.block - other.block || one.logIndex - other.logIndex,
  );

/** `limit` is the size of a page if the client names none. Without it, such a client gets the whole list. */
type List = { readonly path: RegExp; readonly sort: ChangeList; readonly limit?: number };

const lists: readonly List[] = [
  // VeriFrame
  { path: /^\/api\/v1\/jobs$/, sort: reverse, limit: 100 },
  { path: /^\/api\/v1\/jobs\/available$/, sort: byReward, limit: 50 },
  { path: /^\/api\/v1\/jobs\/[^/]+\/events$/, sort: reverse },
  { path: /^\/api\/v1\/workers$/, sort: byReputation, limit: 100 },
  { path: /^\/api\/v1\/workers\/[^/]+\/jobs$/, sort: reverse, limit: 50 },
  { path: /^\/api\/v1\/workers\/[^/]+\/reputation-history$/, sort: reverse },
  { path: /^\/api\/v1\/events\/unprocessed$/, sort: byPlaceOnChain },
  { path: /^\/api\/v1\/events\/(blocks|transactions)\/[^/]+$/, sort: reverse },
  // Lamda
  { path: /^\/api\/jobs(\/query)?$/, sort: reverse, limit: 100 },
  { path: /^\/api\/nodes(\/query)?$/, sort: byReputation, limit: 100 },
  // Fog Compute lists all devices, without pages.
  { path: /^\/api\/idle-compute\/devices$/, sort: (devices) => devices },
];

/** The largest page that members allow on all of these routes. */
const pageSize = 200;
const start = z.coerce.number().int().min(0).optional();
const paging = z.looseObject({
  skip: start,
  offset: start,
  limit: z.coerce.number().int().min(1).optional(),
});

export function findList(path: string): List | undefined {
  return lists.find((list) => list.path.test(path));
}

/**
 * @param send sends a request for this list to a member
 * @param prepare converts or filters the whole list, while it is still in the members' order
 * @returns the client's page, or a member's refusal
 */
export async function readList(
  list: List,
  { search, body }: RequestInput,
  send: (input: RequestInput) => Promise<Response>,
  prepare: ChangeList = (items) => items,
): Promise<Response> {
  const input = body === null ? Object.fromEntries(new URLSearchParams(search)) : parseBody(body);
  const { offset = 0, skip = offset, limit = list.limit, ...filter } = parseFields(paging, input);
  const items: never[] = [];
  for (;;) {
    const fields = { ...filter, skip: `${items.length}`, limit: `${pageSize}` };
    const response = await send(
      body === null
        ? { search: `?${new URLSearchParams(fields)}`, body }
        : { search, body: JSON.stringify(fields) },
    );
    if (!response.ok) return response;
    const page = (await response.json()) as readonly never[];
    items.push(...page);
    if (page.length < pageSize) break;
  }
  const sorted = list.sort(prepare(items) as readonly never[]);
  return Response.json(sorted.slice(skip).slice(0, limit));
}
