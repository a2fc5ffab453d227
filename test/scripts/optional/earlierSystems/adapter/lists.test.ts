import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  type ChangeList,
  findList,
  type RequestInput,
  readList,
} from "../../../../../scripts/optional/earlierSystems/adapter/lists.ts";

/** A member that has these items, and refuses pages of more than 200. */
function serve(items: readonly object[]) {
  const filters: object[] = [];
  async function send({ search, body }: RequestInput): Promise<Response> {
    const input =
      body === null ? Object.fromEntries(new URLSearchParams(search)) : JSON.parse(body);
    const { skip, limit, ...filter } = input;
    filters.push(filter);
    if (limit > 200 || "unknown" in filter) return Response.json({ filter }, { status: 400 });
    return Response.json(items.slice(Number(skip), Number(skip) + Number(limit)));
  }
  function request(url: string, body: object | null = null, prepare?: ChangeList) {
    const { pathname, search } = new URL(url, "http://localhost");
    const input = { search, body: body && JSON.stringify(body) };
    return readList(findList(pathname) ?? expect.fail(pathname), input, send, prepare);
  }
  const read = async (...args: Parameters<typeof request>) => (await request(...args)).json();
  return { request, read, filters };
}

const numbered = (length: number) => Array.from({ length }, (_, id) => ({ id }));

test("every page of jobs is cut from the whole list, newest first", async () => {
  const length = fc.oneof(fc.constantFrom(0, 199, 200, 201, 400), fc.nat(450));
  const page = fc.record({ skip: fc.nat(460), limit: fc.integer({ min: 1, max: 1_000 }) });
  const property = fc.asyncProperty(length, page, async (count, { skip, limit }) => {
    const { read } = serve(numbered(count));
    const expected = numbered(count)
      .toReversed()
      .slice(skip, skip + limit);
    expect(await read(`/api/v1/jobs?skip=${skip}&limit=${limit}`)).toEqual(expected);
    expect(await read("/api/jobs/query", { offset: skip, limit })).toEqual(expected);
  });
  await fc.assert(property, { seed: 1, numRuns: 30 });
});

test("a client that names no limit gets the newest 100 jobs, and a whole history", async () => {
  const { read } = serve(numbered(250));
  expect(await read("/api/v1/jobs")).toEqual(numbered(250).slice(150).toReversed());
  expect(await read("/api/v1/jobs/j1/events")).toEqual(numbered(250).toReversed());
});

test("the client's filter is sent with the request for each page", async () => {
  const { read, filters } = serve(numbered(200));
  await read("/api/jobs?status=open&offset=3");
  await read("/api/jobs/query", { renter: "0xab", limit: 1 });
  const [query, body] = [{ status: "open" }, { renter: "0xab" }];
  expect(filters).toEqual([query, query, body, body]);
});

test("available jobs are filtered before the page is cut, and sorted by their exact rewards", async () => {
  const large = 10n ** 20n;
  const jobs = [9n, large, large + 1n, large + 2n].map((reward) => ({ reward: `${reward}` }));
  const dropLast: ChangeList = (items) => items.slice(0, -1);
  const page = await serve(jobs).read("/api/v1/jobs/available?limit=2", null, dropLast);
  expect(page).toEqual([jobs[2], jobs[1]]);
});

test("unprocessed events are listed in the chain's order", async () => {
  const at = (block: number, logIndex: number) => ({ event: { block, logIndex } });
  const { read } = serve([at(10, 0), at(9, 2), at(9, 1)]);
  expect(await read("/api/v1/events/unprocessed")).toEqual([at(9, 1), at(9, 2), at(10, 0)]);
});

test("a bad page is refused, and a member's refusal is passed on", async () => {
  const { request } = serve([]);
  await expect(request("/api/v1/jobs?limit=0")).rejects.toThrow("limit: ");
  await expect(request("/api/nodes/query", { offset: -1 })).rejects.toThrow("offset: ");
  expect(await request("/api/v1/workers?unknown=1")).toHaveProperty("status", 400);
});
