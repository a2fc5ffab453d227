/** The core does not verify votes, so the runtime lets through only votes that the member has signed. */
import { setImmediate as turn } from "node:timers/promises";
import { describe, expect, test, vi } from "vitest";
import type { NoConfidence, Removal } from "../../../node/src/consensus/message.ts";
import { noElections } from "../../../node/src/consensus/state/elections.ts";
import { type MemberId, mandate, term } from "../../../node/src/consensus/state/ids.ts";
import { type Calls, createCalls } from "../../../node/src/runtime/calls/calls.ts";
import { createPeerEvents } from "../../../node/src/runtime/channels.ts";
import type { MemberLinks, MemberOptions } from "../../../node/src/runtime/memberTypes.ts";
import type { Peers, RecoverVoter } from "../../../node/src/runtime/ports.ts";
import type { Runner } from "../../../node/src/runtime/runner.ts";
import { commandBytesMax } from "../../../node/src/stateMachine/limits.ts";
import { recordingCount, recordingLog } from "../../support/recorders.ts";
import { a, b, c, d } from "../consensus/boots.ts";
import { createServingCluster } from "../consensus/protocol/cluster.ts";
import { cold, coldBeginning } from "../consensus/protocol/forkedLogs.ts";
import { makeAppend, makeRoster, makeView, makeVote, receive } from "../consensus/support.ts";
import { dayMs, startMachine } from "./clock/machine.ts";

const view = makeView(makeRoster([a, b, c]), 5, a);

type Options = Parameters<typeof createPeerEvents>[2];

/** What a node in mandate 5 does with a vote from B. @param signer as recovered from the signature, or how to do that */
async function deliverVote(
  votes: NoConfidence | Removal | readonly NoConfidence[],
  signer: MemberId | null | RecoverVoter,
  elections = noElections,
) {
  const [input, refreshView] = [vi.fn(), vi.fn()];
  const { count, counted } = recordingCount();
  const runner = { input, replica: () => ({ view, elections }) } as unknown as Runner;
  const options: Partial<MemberOptions & Omit<MemberLinks, "peers">> = {
    log: recordingLog().log,
    count,
    refreshView,
    recoverVoter: typeof signer === "function" ? signer : async () => signer,
  };
  const { clock } = startMachine();
  const { message } = createPeerEvents(runner, {} as Calls, {
    ...(options as Options),
    clock,
    peers: () => null,
  });
  for (const vote of [votes].flat()) message(b, vote);
  await turn();
  return { inputs: input.mock.calls.flat(), refreshes: refreshView.mock.calls.length, counted };
}

const dropped = { inputs: [], refreshes: 0, counted: [] };

describe.each([
  ["no confidence", (number: number, about = c) => makeVote(number, about, 100)],
  [
    "removal",
    (number: number, { member } = c): Removal => {
      return { kind: "removal", mandate: mandate(number), member, deadline: 100, signature: "0x" };
    },
  ],
])("a vote of %s", (_, vote) => {
  test("a vote with its sender's valid signature is passed to the consensus core", async () => {
    const { inputs } = await deliverVote(vote(5), b.member);
    expect(inputs).toEqual([{ kind: "received", from: b, message: vote(5) }]);
  });

  test("a vote is refused and counted if its signature is invalid or from another member", async () => {
    const counted = [["peer_rejected_total", { reason: "vote-signature" }]];
    for (const signer of [c.member, null]) {
      expect(await deliverVote(vote(5), signer)).toEqual({ ...dropped, counted });
    }
  });

  test("a vote for a past mandate is dropped", async () => {
    expect(await deliverVote(vote(4), b.member)).toEqual(dropped);
  });

  test("a vote triggers a read of the contract if its mandate or member is not known yet", async () => {
    for (const early of [vote(6), vote(5, d)]) {
      expect(await deliverVote(early, b.member)).toEqual({ ...dropped, refreshes: 1 });
    }
  });
});

test("a repeated vote is delivered each time, but its signature is checked only once", async () => {
  const recoverVoter = vi.fn<RecoverVoter>(async () => b.member);
  const vote = makeVote(5, c, 100);
  const { inputs } = await deliverVote([vote, { ...vote }, { ...vote }], recoverVoter);
  expect(inputs).toHaveLength(3);
  expect(recoverVoter).toHaveBeenCalledOnce();
});

test.each([{ deadline: 101 }, { successor: b.member }, { signature: "0x01" }])(
  "a valid vote does not vouch for a copy with %j",
  async (change) => {
    const recoverVoter = vi.fn<RecoverVoter>(async () => null).mockResolvedValueOnce(b.member);
    const vote = makeVote(5, c, 100);
    const forged = { ...vote, ...change };
    const { inputs } = await deliverVote([vote, forged, forged], recoverVoter);
    expect(inputs).toEqual([{ kind: "received", from: b, message: vote }]);
  },
);

test("a vote that renews an unrecorded election is checked against that election's leader", async () => {
  const election = { mandate: mandate(4), leader: c.member, successor: a.member };
  const elections = { ...noElections, accepted: [{ ...election, deadline: 1, signatures: [] }] };
  const recoverVoter = vi.fn<RecoverVoter>(async () => b.member);
  const vote = makeVote(4, a, 100);
  const { inputs } = await deliverVote(vote, recoverVoter, elections);
  expect(inputs).toEqual([{ kind: "received", from: b, message: vote }]);
  expect(recoverVoter.mock.calls[0]?.[0]).toMatchObject({ mandate: 4, leader: c.member });
});

test("a member that starts with a wrong clock adopts the other members' time as soon as a peer connection opens", async () => {
  function createEvents({ clock }: ReturnType<typeof startMachine>, request?: Peers["request"]) {
    const membership = { valid: new Map(), outgoing: new Map() };
    const replica = () => ({ view, membership, setup: { self: a } });
    const runner = { input: vi.fn(), replica } as unknown as Runner;
    const options = { pollViewFaster: vi.fn() } as unknown as Options;
    return createPeerEvents(runner, {} as Calls, {
      ...options,
      clock,
      peers: () => ({ request }) as Peers,
    });
  }
  const [right, wrong] = [startMachine(), startMachine(-400 * dayMs)];
  right.clock.recordPendingBlock(right.time.trueMs);
  createEvents(wrong, (_to, request) => createEvents(right).request(a, request)).connected(b);
  await turn();
  expect(wrong.errorMs()).toBe(0);
});

test("a leader starts a heartbeat round for a follower's read only if the follower's request does not itself confirm the leader", async () => {
  const leader = createServingCluster([a, b, c]).replica(a);
  const round = vi.fn<Calls["read"]>(async () => ({ index: 1, term: term(1) }));
  const runner: Partial<Runner> = { replica: () => leader };
  const calls: Partial<Calls> = { read: round };
  const { clock } = startMachine();
  const options = { ...({} as Options), clock, peers: () => null };
  const { request } = createPeerEvents(runner as Runner, calls as Calls, options);

  const ready = { kind: "read-index", index: 1, term: 1 };
  expect(await request(b, { kind: "read-index", confirmedTerm: term(1) })).toEqual(ready);
  expect(round).not.toHaveBeenCalled();
  expect(await request(b, { kind: "read-index" })).toEqual(ready);
  expect(round).toHaveBeenCalledOnce();
});

test("a leader limits the bytes of forwarded commands", async () => {
  const calls = createCalls({ commandMsMax: 1, readMsMax: 1, waitingMax: 4_096 }, () => 0);
  const propose = vi.fn();
  const leader = createServingCluster([a, b, c]).replica(a);
  const events = createPeerEvents({ propose, replica: () => leader } as unknown as Runner, calls, {
    ...({} as Options),
    clock: startMachine().clock,
    peers: () => null,
  });
  const payload = new Uint8Array(commandBytesMax);
  const forward = () => events.request(b, { kind: "command", payload });
  const admitted = Array.from({ length: 64 }, forward);
  expect(await forward()).toMatchObject({ kind: "failed", fault: { code: "overloaded" } });
  expect(propose).toHaveBeenCalledTimes(64);
  calls.rejectAll();
  await Promise.all(admitted);
  void forward();
  expect(propose).toHaveBeenCalledTimes(65);
});

test.each([
  { hasLeft: false, code: "leader.unknown" },
  { hasLeft: true, code: "leader.lost" },
])(
  "17.6 a former leader says that a forwarded write did not run only if it has stayed in its log: $code",
  async ({ hasLeft, code }) => {
    const calls = createCalls({ commandMsMax: 1, readMsMax: 1, waitingMax: 1 }, () => 0);
    const cluster = createServingCluster([a, b, c]);
    const propose = vi.fn();
    const runner = { propose, replica: () => cluster.replica(a) } as unknown as Runner;
    const events = createPeerEvents(runner, calls, {
      ...({} as Options),
      clock: startMachine().clock,
      peers: () => null,
    });
    const response = events.request(b, { kind: "command", payload: new Uint8Array(2_000) });
    const later = { ...cold, leader: c.member };
    cluster.show(later, a);
    cluster.take(a, receive(c, makeAppend(later, hasLeft ? { beginning: coldBeginning } : {})));
    calls.onDeclined({ kind: "declined", tickets: propose.mock.calls.map(([ticket]) => ticket) });
    expect(await response).toMatchObject({ kind: "failed", fault: { code } });
  },
);
