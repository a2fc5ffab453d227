import { expect, test } from "vitest";
import { createRecordedLeaderCheck } from "../../../../scripts/lab/chaos/observe/health.ts";
import { patienceMs } from "../../../support/patience.ts";

const nodes = [1, 2, 3].map((number) => ({ name: `node${number}`, url: `http://node${number}` }));
/** node2 leads. */
const createCheck = (leaderUrl: () => Promise<string | null>) =>
  createRecordedLeaderCheck(nodes, { leader: () => 1 }, { leaderUrl });

test("the cluster is healthy once the contract has caught up with the leader", async () => {
  const recorded = ["http://node1", "http://node1", "http://node2"];
  expect(await createCheck(async () => recorded.shift() ?? null).becomesHealthy(patienceMs)).toBe(
    true,
  );
  expect(recorded).toEqual([]);
});

test("the cluster is unhealthy while the contract names another leader", async () => {
  const check = createCheck(async () => "http://node1");
  expect(await check.becomesHealthy(0)).toBe(false);
  expect(await check.describeProblem()).toBe(
    "the contract names node1 as the leader, but node2 leads",
  );
});

test("the cluster is unhealthy while the contract cannot be read", async () => {
  const check = createCheck(() => Promise.reject(new Error("connection refused")));
  expect(await check.becomesHealthy(0)).toBe(false);
  expect(await check.describeProblem()).toMatch(/could not be read: .*connection refused/);
});
