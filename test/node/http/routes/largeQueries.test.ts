import { expect, test, vi } from "vitest";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { createApp } from "../../../../node/src/http/app.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";

async function serveBlobs(count: number, bytes: number) {
  const running = { count: 0, countMax: 0 };
  const blobs = service("blobs", { blobs: table(z.string()) })
    .command("PUT /blobs/:id", (c) => c.blobs.set(c.params.id, "x".repeat(bytes)))
    .query("GET /blobs/:id", (c) => c.blobs.get(c.params.id)?.length)
    .watch("GET /blobs", (c) => c.blobs)
    .query("GET /count", function* (c) {
      let rows: readonly unknown[] = [];
      try {
        rows = [...c.blobs.entries()];
      } catch {
        return "a part";
      }
      running.count += 1;
      running.countMax = Math.max(running.countMax, running.count);
      // Long enough for several time slices.
      for (const endMs = performance.now() + 20; performance.now() < endMs;) yield;
      running.count -= 1;
      return rows.length;
    });
  const store = loneStore({ nowMs: () => 0 }, [blobs]);
  const options = fixture({ store });
  const logError = vi.spyOn(options.log, "error");
  const app = createApp({ ...options, services: [blobs] });
  for (let id = 0; id < count; id += 1) await app.request(`/blobs/${id}`, { method: "PUT" });
  return { running, logError, get: async (path: string) => (await app.request(path)).json() };
}

test("large queries take turns, and a run that had to wait is never the result", async () => {
  const { running, get } = await serveBlobs(4, 100_000);
  const counts = await Promise.all(Array.from({ length: 8 }, () => get("/count")));
  expect(counts).toEqual(counts.map(() => 4));
  expect(running.countMax).toBeLessThanOrEqual(2);
});

test("a query that waits for its turn does not count as a failure of its service", async () => {
  const { logError, get } = await serveBlobs(4, 100_000);
  const tables = await Promise.all(Array.from({ length: 8 }, () => get("/blobs")));
  expect(tables.map((rows) => Object.keys(Object(rows)).length)).toEqual(tables.map(() => 4));
  expect(logError).not.toHaveBeenCalled();
});

test("a watched table above the limit of a query is refused with 413", async () => {
  const { get } = await serveBlobs(22, 1_000_000);
  expect(await get("/blobs")).toMatchObject({ status: 413, code: "query.tooLarge" });
  expect(await get("/blobs/1")).toBe(1_000_000);
});
