import { expect, test } from "vitest";
import {
  collectElection,
  formatStep,
  waitForSentVotes,
  watchForNewLeader,
} from "../../../scripts/local/election.ts";
import type { Observation } from "../../../scripts/local/observation.ts";
import { serveHttp } from "../../support/servers.ts";
import {
  down,
  followerStatus,
  healthyObservation,
  leaderStatus,
  observedNode,
  withNode,
} from "../lab/faults/observations.ts";

const minuteMs = 60_000;
const faultMs = Date.now() - 60 * minuteMs;

type Event = readonly [minutesAfterFault: number, event: string, message: string];

async function member(number: number, events: readonly Event[], clockAheadMs = 0) {
  const electionEvents = events.map(([minutes, event, message]) => {
    return { timeMs: faultMs + minutes * minuteMs + clockAheadMs, event, message };
  });
  const url = await serveHttp((_, response) => {
    response.end(JSON.stringify({ timeMs: Date.now() + clockAheadMs, electionEvents }));
  });
  return observedNode(number, { url });
}

async function collectSteps(...nodes: Observation["nodes"]) {
  const steps = await collectElection({ nodes, head: 7 }, faultMs, null);
  return steps.map(
    ({ afterMs, member: name, message }) => `${Math.round(afterMs / minuteMs)} ${name} ${message}`,
  );
}

test("the members' events since the fault are merged by time, and a new leader is reported once", async () => {
  const node2 = await member(2, [
    [-5, "new-leader", "node1 leads"],
    [2, "voted", "votes for node2"],
    [4, "new-leader", "node2 leads"],
  ]);
  const node3 = await member(3, [
    [3, "voted", "votes for node2"],
    [5, "new-leader", "node2 leads"],
  ]);
  expect(await collectSteps(observedNode(1, down), node2, node3)).toEqual([
    "2 node2 votes for node2",
    "3 node3 votes for node2",
    "4 node2 node2 leads",
  ]);
});

test.each([-30, 30])("a member's clock that is off by %d minutes is corrected", async (minutes) => {
  const events: readonly Event[] = [
    [-5, "new-leader", "node1 leads"],
    [2, "suspected", "node1 is silent"],
  ];
  expect(await collectSteps(await member(2, events, minutes * minuteMs))).toEqual([
    "2 node2 node1 is silent",
  ]);
});

test("members without events and unreachable members add no steps to the election timeline", async () => {
  const url = await serveHttp(({ socket }) => socket.destroy());
  expect(await collectSteps(await member(2, []), observedNode(3, { url }))).toEqual([]);
});

test("the timeline waits for the voters to be logged if the new leader serves first", async () => {
  const events = [
    { timeMs: faultMs + minuteMs, event: "voted", message: "voted for node2" },
    { timeMs: faultMs + 3 * minuteMs, event: "new-leader", message: "node2 leads" },
  ];
  let logged = 0;
  const url = await serveHttp((_, response) => {
    response.end(JSON.stringify({ timeMs: Date.now(), electionEvents: events.slice(0, ++logged) }));
  });
  const serving = { afterMs: 2 * minuteMs, member: "node2", event: "serving", message: "serves" };
  const steps = await collectElection(
    { nodes: [observedNode(2, { url })], head: 7 },
    faultMs,
    serving,
  );
  expect(steps.map(formatStep)).toEqual([
    "[60.0 s] node2: voted for node2",
    "[120.0 s] node2: serves",
    "[180.0 s] node2 leads",
  ]);
});

test("a new leader is reported only once it serves", async () => {
  let checks = 0;
  const url = await serveHttp((request, response) => {
    if (request.url === "/health" && ++checks < 3) response.statusCode = 503;
    response.end(JSON.stringify(leaderStatus(2, 2)));
  });
  const before = withNode(withNode(healthyObservation, 2, { url }), 3, down);
  expect(await watchForNewLeader(before, faultMs, AbortSignal.abort())).toBeNull();
  const step = await watchForNewLeader(before, faultMs, new AbortController().signal);
  expect(step).toMatchObject({ member: "node2", event: "serving" });
  expect(checks).toBeGreaterThanOrEqual(3);
});

test("a leader that serves again is watched until it is replaced, if a quorum has voted against it", async () => {
  let statusCalls = 0;
  const url = await serveHttp((request, response) => {
    if (request.url === "/status") statusCalls += 1;
    const status = statusCalls < 3 ? leaderStatus(1, 2) : followerStatus(2, 3);
    response.end(JSON.stringify(status));
  });
  const leader = observedNode(1, { url, status: leaderStatus(1, 2) });
  async function waitAfter(event: string) {
    const voters = [member(2, [[1, "voted", ""]]), member(3, [[1, event, ""]])];
    const after = { nodes: [leader, ...(await Promise.all(voters))], head: 7 };
    return waitForSentVotes(healthyObservation, after, faultMs);
  }
  expect(await waitAfter("suspected")).toBe(false);
  expect(await waitAfter("voted")).toBe(true);
  expect(statusCalls).toBe(3);
});
