import { expect, test } from "vitest";
import {
  formatComparisonTable,
  formatLongProblems,
  formatMemberTable,
  formatStatusTable,
} from "../../../../scripts/lab/faults/table.ts";
import { noAgentLabel } from "../../../../scripts/local/observation.ts";
import {
  down,
  healthyObservation,
  leaderStatus,
  nodeUrl,
  unrecordedLeaderStatus,
  withNode,
} from "./observations.ts";

test("the table shows each node before and after the fault", () => {
  const after = withNode(withNode(healthyObservation, 1, down), 2, { status: leaderStatus(2, 2) });
  expect(formatComparisonTable(healthyObservation, { ...after, head: null })).toBe(
    [
      "  member          process  role      term  leader  commit  health",
      "  node1   before  running  leader    1     node1   10      healthy",
      "          after   down     -         -     -       -       -",
      "  node2   before  running  follower  1     node1   10      healthy",
      "          after   running  leader    2     node2   20      healthy",
      "  node3   before  running  follower  1     node1   10      healthy",
      "          after   running  follower  1     node1   10      healthy",
      "",
      "  chain  before  block 7",
      "         after   unreachable",
    ].join("\n"),
  );
});

test("the status shows the token and wallet of each member, also of one that is down", () => {
  const identities = new Map([
    [nodeUrl(1), { endpoint: nodeUrl(1), tokenId: "1", wallet: "0xa1", slot: 2 }],
    [nodeUrl(2), { endpoint: nodeUrl(2), tokenId: "2", wallet: "0xa2", slot: 0 }],
  ]);
  expect(formatStatusTable(withNode(healthyObservation, 2, down), identities)).toBe(
    [
      "  member  token  wallet  slot  process  role      term  leader  commit  health",
      "  node1   1      0xa1    2     running  leader    1     node1   10      healthy",
      "  node2   2      0xa2    0     down     -         -     -       -       -",
      "  node3   -      -       -     running  follower  1     node1   10      healthy",
    ].join("\n"),
  );
});

test("an unhealthy node's row shows its reason and faults, and a long reason follows below the table", () => {
  const trouble = "x".repeat(300);
  const unhealthy = withNode(healthyObservation, 2, {
    trouble,
    marks: [noAgentLabel, { text: "clock +1h", hampers: false }],
  });
  expect(formatMemberTable(unhealthy)).toContain(
    `10      ${"x".repeat(69)}… (no guest agent, clock +1h)\n`,
  );
  expect(formatLongProblems(unhealthy)).toEqual([`  node2: ${trouble}`]);
  expect(formatLongProblems(withNode(healthyObservation, 2, { trouble: "it starts" }))).toEqual([]);
});

test("a node that has left the cluster meanwhile is shown as having left", () => {
  const after = { ...healthyObservation, nodes: healthyObservation.nodes.slice(0, 2) };
  expect(formatComparisonTable(healthyObservation, after)).toMatch(
    /node3 +before +running .*\n +after +has left\n/,
  );
});

test("the table marks a leader that the contract does not name yet", () => {
  const observation = withNode(healthyObservation, 2, { status: unrecordedLeaderStatus });
  expect(formatMemberTable(observation).match(/node1 \(not on the chain yet\)/g)).toHaveLength(1);
});
