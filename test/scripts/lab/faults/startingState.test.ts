import { expect, test } from "vitest";
import { observeStartingState } from "../../../../scripts/lab/faults/startingState.ts";
import { cutOffLabel } from "../../../../scripts/local/control/messages.ts";
import type { Observation } from "../../../../scripts/local/observation.ts";
import {
  down,
  followerStatus,
  healthyObservation,
  leaderStatus,
  withNode,
} from "./observations.ts";

const silent = { status: null, trouble: "does not answer (no answer in 5000 ms)" };
const lagging = { trouble: "the leader was last heard from 1200 ms ago" };
const attemptsMax = 5;

/** @param observations the result of each attempt; the last one repeats */
async function observe(...observations: readonly [Observation, ...Observation[]]) {
  let looks = 0;
  const observeOnce = async () =>
    observations[Math.min(looks++, observations.length - 1)] ?? expect.fail();
  const found = await observeStartingState(observeOnce, { attemptsMax, pauseMs: 0 });
  return { found, looks };
}

test.each<readonly [string, Observation]>([
  ["a leader that does not respond", withNode(healthyObservation, 1, silent)],
  ["a follower that does not respond", withNode(healthyObservation, 2, silent)],
  ["a follower that lags", withNode(healthyObservation, 2, lagging)],
  ["an election in progress", withNode(healthyObservation, 1, { status: followerStatus(2, 2) })],
  ["a chain that does not respond", { ...healthyObservation, head: null }],
])("the cluster is observed again if the first observation shows %s", async (_, first) => {
  expect(await observe(first, healthyObservation)).toEqual({ found: healthyObservation, looks: 2 });
});

test("a member that stays unhealthy is accepted after the last attempt", async () => {
  const unhealthy = withNode(healthyObservation, 2, silent);
  expect(await observe(unhealthy)).toEqual({ found: unhealthy, looks: attemptsMax });
});

test.each<readonly [string, Observation]>([
  ["a healthy cluster", healthyObservation],
  ["a killed follower", withNode(healthyObservation, 2, down)],
  [
    "a follower that is cut off",
    withNode(healthyObservation, 2, { ...lagging, marks: [cutOffLabel] }),
  ],
  [
    "a lone survivor",
    withNode(withNode(withNode(healthyObservation, 1, down), 2, down), 3, lagging),
  ],
])("%s needs only one observation", async (_, observation) => {
  expect((await observe(observation)).looks).toBe(1);
});

test("an election is awaited even while the chain is down", async () => {
  const leaderless = { ...withNode(healthyObservation, 1, down), head: null };
  const elected = withNode(leaderless, 2, { status: leaderStatus(2, 2) });
  expect((await observe(leaderless, leaderless, elected)).found).toEqual(elected);
});
