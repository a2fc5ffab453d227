import { expect, test } from "vitest";
import {
  type MandateEvent,
  trackMandates,
} from "../../../../node/src/runtime/contract/mandates.ts";
import { createMemberNames } from "../../../../node/src/runtime/contract/memberNames.ts";
import { reportClusterChanges } from "../../../../node/src/runtime/report/clusterChanges.ts";
import { createElectionLog } from "../../../../node/src/runtime/report/electionLog.ts";
import { createChainView, type ViewOptions } from "../../../support/chainViews.ts";
import { recordingLog } from "../../../support/recorders.ts";

const tokens = [1, 2, 3];

function makeMandateEvent(
  mandate: number,
  leader: number,
  reason: MandateEvent["reason"],
  voters: readonly number[] = [],
): MandateEvent {
  const transaction = `0xa${mandate}`;
  return { mandate, leader, reason, voters, block: 1, timeMs: null, transaction, removed: null };
}

/** Shows the views to a new node, and returns what it reports. @param history null if logs cannot be read */
async function follow(history: readonly MandateEvent[] | null, views: readonly ViewOptions[]) {
  const { log } = recordingLog();
  const names = createMemberNames();
  for (const id of [1n, 2n, 3n, 4n]) names.add(id, `node${id}`);
  let currentMandate = 0;
  async function read(): Promise<readonly MandateEvent[]> {
    if (history === null) throw new Error("logs are disabled");
    return history.filter(({ mandate }) => mandate <= currentMandate);
  }
  const mandates = trackMandates({ readMandates: read, blockAt: async () => null }, names, log);
  const elections = createElectionLog(log, () => 0);
  const namesSettled = () => Promise.resolve();
  const report = reportClusterChanges({ elections, names, namesSettled, mandates });
  for (const view of views.map(createChainView)) {
    currentMandate = view.view.mandate;
    names.onView(view);
    mandates.onView(view);
    await report(view);
  }
  return elections.latest().map(({ event, message }) => `${event}: ${message}`);
}

const history = [
  makeMandateEvent(1, 0, "genesis"),
  makeMandateEvent(2, 1, "no-confidence", [1, 2]),
  makeMandateEvent(3, 0, "hand-over"),
  makeMandateEvent(4, 0, "admit"),
  { ...makeMandateEvent(5, 0, "remove"), removed: { slot: 1, tokenId: 2n } },
];
const first = { tokens, mandate: 1, leader: 1 };
const second = { tokens, mandate: 2, leader: 2 };
const third = { tokens, mandate: 3, leader: 1 };
const elected =
  "new-leader: node2 is the new leader: voted in by node2 and node3, in transaction 0xa2";

test("a new leader is reported once, with its voters and the transaction", async () => {
  expect(await follow(history, [first, second, second])).toEqual([elected]);
});

test("a starting node does not report earlier events", async () => {
  expect(await follow(history, [third, third])).toEqual([]);
});

test("the last founding member is reported before the first leader", async () => {
  expect(await follow(history, [{ tokens: [1, 2], mandate: 0 }, first])).toEqual([
    "joined: node3 joined the cluster, which now has 3 members",
    expect.stringMatching(/^new-leader: node1 is the first leader: .* in transaction 0xa1$/),
  ]);
});

test("members that joined between two reads are counted one by one", async () => {
  const founding = [[1], tokens].map((listed) => ({ tokens: listed, mandate: 0 }));
  expect(await follow([], founding)).toEqual([
    "joined: node2 joined the cluster, which now has 2 members",
    "joined: node3 joined the cluster, which now has 3 members",
  ]);
});

test("a cold start is reported even if the leader is unchanged", async () => {
  expect(
    await follow([makeMandateEvent(2, 0, "cold-start")], [first, { ...first, mandate: 2 }]),
  ).toEqual([
    expect.stringMatching(
      /^new-leader: node1 is the leader again: .* cold start, in transaction 0xa2$/,
    ),
  ]);
});

test("every change of leader between two reads is reported", async () => {
  expect(await follow(history, [first, third])).toEqual([
    elected,
    "new-leader: node1 is the new leader: the previous leader handed over, in transaction 0xa3",
  ]);
});

test("a member that joins or leaves is reported, and an unchanged leader is not", async () => {
  const changes = [
    { tokens: [1, 2, 3, 4], mandate: 4 },
    { tokens: [1, 3, 4], mandate: 5 },
  ];
  expect(await follow(history, [third, ...changes])).toEqual([
    "joined: node4 joined the cluster, which now has 4 members",
    "left: node2 left the cluster, which now has 3 members",
  ]);
});

test("a new leader is reported even if the RPC endpoint returns no logs", async () => {
  expect(await follow(null, [first, second])).toEqual([
    "new-leader: node2 is the new leader: the RPC endpoint did not return the votes and the transaction",
  ]);
});

test("an election that a reorganisation reverts is reported as reverted", async () => {
  expect(await follow(history, [second, first])).toEqual([
    "new-leader: node1 is the new leader: a reorganisation of the chain reverted mandate 2",
  ]);
});

test("only the latest 32 events are kept, oldest first, and all are logged", () => {
  const { log, lines } = recordingLog();
  const elections = createElectionLog(log, () => 7);
  for (let nth = 1; nth <= 40; nth += 1) {
    elections.write({ event: "voted", message: `vote ${nth}`, fields: {} });
  }
  expect(lines).toHaveLength(40);
  expect(elections.latest()).toHaveLength(32);
  expect(elections.latest()[0]).toEqual({ timeMs: 7, event: "voted", message: "vote 9" });
});
