/** A follower with a real log, whose hosts interfere between a call and its anchor. */
import { expect, onTestFinished, test, vi } from "vitest";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { frontierAt } from "../../../../node/src/consensus/checkpoints/frontiers.ts";
import { rootOf } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import { nameOfLog } from "../../../../node/src/consensus/state/beginning.ts";
import { type Hash, hash, term } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { createAnchoredCalls } from "../../../../node/src/runtime/anchoring/anchoredCalls.ts";
import { createLeaderRequests } from "../../../../node/src/runtime/anchoring/leaderRequests.ts";
import type { AnchoringOptions } from "../../../../node/src/runtime/anchoring/options.ts";
import { judgeCoverage } from "../../../../node/src/runtime/anchoring/ownLog.ts";
import { createCalls } from "../../../../node/src/runtime/calls/calls.ts";
import { newestVersion } from "../../../../node/src/stateMachine/clusterVersion.ts";
import { a, b, c } from "../../consensus/boots.ts";
import { createServingCluster } from "../../consensus/protocol/cluster.ts";
import { propose } from "../../consensus/support.ts";

const foreign = hash("f0".repeat(32));
const request = { app: "shop", recoveriesMax: 0 };
const waiting = { aborted: false };

function createFollower() {
  const cluster = createServingCluster([a, b, c]);
  const hosts = { replica: {} as Partial<Replica>, recoveries: 0 };
  const replica = () => ({ ...cluster.replica(b), ...hosts.replica });
  const calls = createCalls({ commandMsMax: 1, readMsMax: 1, waitingMax: 1 }, () => 0);
  calls.onApplied(1);
  function anchorAt(index: number) {
    const frontier = frontierAt(replica(), index) ?? expect.unreachable();
    const logRoot = rootOf(frontier, replica().setup.treeHash) ?? expect.unreachable();
    return { beginning: replica().membership.beginning, index, logRoot };
  }
  function append(): number {
    cluster.take(a, propose(1));
    cluster.pass(300);
    return replica().commitIndex;
  }
  const show = (index = replica().commitIndex) => ({
    view: { anchor: anchorAt(index), recoveries: hosts.recoveries },
  });
  const read = vi.fn(async () => show());
  const readSettledAnchorIndex = vi.fn(async () => Number.POSITIVE_INFINITY);
  const oldResponse = { kind: "failed", fault: { code: "command.failed", reason: "no service" } };
  const options = {
    member: {
      runner: { replica },
      calls,
      replicated: { read: () => newestVersion },
      chainView: () => ({ view: show() }),
      peers: () => ({ request: async () => oldResponse }),
    },
    chain: { anchorsOneLog: async () => true, read, readSettledAnchorIndex },
    signal: new AbortController().signal,
  } as unknown as AnchoringOptions;
  const runRound = vi.fn(append);
  const { admit } = createAnchoredCalls(options, {
    send: async (_leader, { kind }) => ({ kind: "done", index: kind === "admit" ? 1 : runRound() }),
    lastRound: async () => null,
  });
  return { hosts, replica, calls, anchorAt, append, show, read, options, runRound, admit };
}

test("12.12 neither an old entry from the leader nor an old anchor confirms a call", async () => {
  const { admit, read, show, runRound } = createFollower();
  runRound.mockReturnValueOnce(1);
  read.mockResolvedValueOnce(show(1));
  await (await admit(request)).confirm(waiting);
  expect([runRound.mock.calls.length, read.mock.calls.length]).toEqual([2, 2]);
});

test("12.12 an anchor confirms a call only once it is settled", async () => {
  const { admit, options, runRound } = createFollower();
  const readSettled = vi.mocked(options.chain.readSettledAnchorIndex);
  readSettled.mockResolvedValueOnce(1).mockResolvedValueOnce(1);
  await (await admit(request)).confirm(waiting);
  expect([runRound.mock.calls.length, readSettled.mock.calls.length]).toEqual([1, 3]);
});

test("12.12 only the root of the member's own committed log counts", () => {
  const { replica, anchorAt, append } = createFollower();
  const anchor = anchorAt(append());
  const view = { anchor, beginnings: [anchor.beginning] };
  expect([
    judgeCoverage(replica(), view, 2),
    judgeCoverage(replica(), view, 3),
    judgeCoverage(replica(), { ...view, anchor: null }, 2),
    judgeCoverage(replica(), { ...view, anchor: { ...anchor, logRoot: foreign } }, 2),
    judgeCoverage({ ...replica(), commitIndex: 1 }, view, 2),
  ]).toEqual(["covered", "tooOld", "tooOld", "otherLog", "uncommitted"]);
});

test("12.12 an anchor whose entry is compacted counts only under a name of the member's own log", () => {
  const { replica, anchorAt, append } = createFollower();
  const anchor = anchorAt(append());
  const [earlier, own, later] = [hash("e0".repeat(32)), anchor.beginning, foreign];
  const judge = (newest: Hash, logBeginning: Hash) => {
    const beginning = nameOfLog(newest, logBeginning, replica().setup.digest);
    const view = { anchor: { ...anchor, beginning }, beginnings: [earlier, own, later] };
    return judgeCoverage({ ...replica(), frontiers: [] }, view, 2);
  };
  expect([judge(own, own), judge(later, own)]).toEqual(["covered", "covered"]);
  const forks = [judge(later, later), judge(own, earlier), judge(later, earlier)];
  expect(forks).toEqual(["otherLog", "otherLog", "otherLog"]);
});

test("12.12 a call gives up after three anchors that its member's endpoints do not show", async () => {
  const { admit, read, show, runRound } = createFollower();
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  read.mockImplementation(async () => {
    nowMs += 11_000;
    return show(1);
  });
  await expect((await admit(request)).confirm(waiting)).rejects.toThrow("none of its 3 anchors");
  expect(runRound).toHaveBeenCalledTimes(3);
});

test.for(["beginning", "snapshot", "recovery"] as const)(
  "12.12 a new %s just before the release fails the call, although the anchor matches",
  async (change) => {
    const { admit, read, show, hosts, calls, replica } = createFollower();
    read.mockImplementation(async () => {
      if (change === "snapshot") calls.onSnapshot({ index: 2 });
      else if (change === "recovery") hosts.recoveries = 1;
      else hosts.replica = { membership: { ...replica().membership, beginning: foreign } };
      return show();
    });
    await expect((await admit(request)).confirm(waiting)).rejects.toMatchObject({
      kind: "anchorUnconfirmed",
    });
  },
);

test("12.12 nothing is sent to a leader of whose term the member has committed no entry", async () => {
  const { admit, hosts, replica } = createFollower();
  const call = await admit(request);
  hosts.replica = {
    following: { ...(replica().following ?? expect.unreachable()), term: term(9) },
  };
  expect(call.beforeWrite).toThrow("no leader of this member's log");
  await expect(admit(request)).rejects.toMatchObject({ fault: { code: "leader.unknown" } });
});

test("a call is admitted only if it accepts the recoveries", async () => {
  const { admit, hosts } = createFollower();
  hosts.recoveries = 1;
  await expect(admit(request)).rejects.toMatchObject({ kind: "anchorUnsupported" });
  await (await admit({ ...request, recoveriesMax: 1 })).confirm(waiting);
});

test("a call is refused if the leader does not know the request", async () => {
  const { options } = createFollower();
  const { admit } = createAnchoredCalls(options, createLeaderRequests(options));
  await expect(admit(request)).rejects.toThrow("the leader's release is too old");
});

test("no call is admitted while the member cannot read the anchor", async () => {
  const { admit, read, show } = createFollower();
  const signal = { aborted: false };
  read.mockImplementation(async () => {
    signal.aborted = true;
    throw unreachable("down");
  });
  await expect((await admit(request)).confirm(signal)).rejects.toMatchObject({
    kind: "anchorUnconfirmed",
  });
  await expect(admit(request)).rejects.toMatchObject({ kind: "anchorUnavailable" });
  read.mockImplementation(async () => show());
  await (await admit(request)).confirm(waiting);
});
