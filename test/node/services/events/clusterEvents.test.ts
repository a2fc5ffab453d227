/** The events of jobs and workers, beside those of contracts. */
import { expect, test } from "vitest";
import { service, z } from "../../../../node/src/framework/service.ts";
import {
  clusterEventTables,
  recordClusterEvent,
} from "../../../../node/src/services/events/clusterEvents.ts";
import { events } from "../../../../node/src/services/events/index.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";

const noting = service("noting", clusterEventTables).command(
  "POST /note",
  { body: z.int().optional() },
  (c) => {
    if (c.body !== undefined) c.clusterEventCount.set(c.body);
    recordClusterEvent(c, "JobAssigned", { id: "j1" });
  },
);

function setUp() {
  const cluster = inMemory([events, noting]);
  const listed = (query: object): number[] =>
    cluster.call("GET /api/v1/events", { query }).body.map(({ nth }: { nth: number }) => nth);
  cluster.call("POST /note");
  return { cluster, listed };
}

test("cluster events are found by name, unless a followed contract has an event of that name", () => {
  const { cluster, listed } = setUp();
  expect([listed({ name: "JobAssigned" }), listed({})]).toEqual([[1], []]);
  const body = { address: `0x${"11".repeat(20)}`, events: ["event JobAssigned(uint256 id)"] };
  cluster.call("PUT /api/v1/events/sources/:name", { params: { name: "mine" }, body });
  expect([listed({ name: "JobAssigned" }), listed({ source: "cluster" })]).toEqual([[], [1]]);
});

test("the last 10,000 cluster events are stored, and listed newest first", () => {
  const { cluster, listed } = setUp();
  cluster.call("POST /note", { body: 9_999 });
  expect(listed({ source: "cluster" })).toEqual([10_000, 1]);
  cluster.call("POST /note");
  expect(listed({ source: "cluster" })).toEqual([10_001, 10_000]);
});

test("a source's name in upper case finds its events", () => {
  expect(setUp().listed({ source: "Cluster" })).toEqual([1]);
});
