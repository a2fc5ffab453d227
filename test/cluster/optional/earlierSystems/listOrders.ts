/** The order of the lists that an adapter serves, compared with the members' own lists. */
import { expect } from "vitest";
import { here, type Json, read } from "./fixture.ts";
import { doneJob, paidJob } from "./scenarios.ts";
import { getAdapterClient } from "./unchanged.ts";

const pick = (items: readonly Json[], name: string) => items.map((item) => item[name]);

export async function checkListOrders(): Promise<void> {
  const [{ id, address }] = [await doneJob(), await paidJob()];
  const { call } = await getAdapterClient("creator");
  const readOwn = async (path: string, name: string) => {
    const values = pick(await read(`${path}?consistency=linearizable`, here), name);
    expect(new Set(values).size, path).toBeGreaterThan(1);
    return values;
  };

  for (const [path, name] of [
    ["/api/v1/jobs", "id"],
    ["/api/jobs", "id"],
    [`/api/v1/jobs/${id}/events`, "event"],
    [`/api/v1/workers/${address}/jobs`, "id"],
    [`/api/v1/workers/${address}/reputation-history`, "reason"],
  ] as const) {
    const newestFirst = (await readOwn(path, name)).toReversed();
    expect(pick(await call(`GET ${path}/?limit=2`), name), path).toEqual(newestFirst.slice(0, 2));
  }
  const ids = await readOwn("/api/jobs", "id");
  const secondNewest = await call("POST /api/jobs/query", { offset: 1, limit: 1 });
  expect(pick(secondNewest, "id")).toEqual([ids.at(-2)]);

  const reputations = await readOwn("/api/v1/workers", "reputation");
  reputations.sort((one, other) => other - one);
  for (const workers of [
    await call("GET /api/v1/workers"),
    await call("GET /api/nodes?onlineOnly=false"),
    await call("POST /api/nodes/query", { onlineOnly: false }),
  ]) {
    expect(pick(workers, "reputation")).toEqual(reputations);
  }

  const events: Json[] = await read("/api/v1/events?source=membership", here);
  const byTransaction = Map.groupBy(events, ({ transaction }) => transaction);
  const [{ block, transaction }] = byTransaction.values().find(({ length }) => length > 1) ?? [];
  for (const path of [`blocks/${block}`, `transactions/${transaction}`]) {
    const oldestFirst = (await readOwn(`/api/v1/events/${path}`, "logIndex")).toReversed();
    expect(pick(await call(`GET /api/v1/events/${path}`), "event_index")).toEqual(oldestFirst);
  }
}
