/** protocol.md, 8.4 to 8.8: votes of no confidence, and which successor they name. */
import { expect, test } from "vitest";
import type { Input } from "../../../../node/src/consensus/input.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { type Boot, term } from "../../../../node/src/consensus/state/ids.ts";
import { origin } from "../../../../node/src/consensus/state/log.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, b2, c, d, e } from "../boots.ts";
import {
  findEffects,
  findMessages,
  makeAppend,
  makeBoot,
  makeReport,
  makeRoster,
  makeView,
  makeVote,
  receive,
  registered,
  restarted,
  stepAll,
  tick,
  wallMsAt,
} from "../support.ts";

const five = makeRoster([a, b, c, d, e]);
const view = makeView(five, 1, a);
const seconds = wallMsAt(0) / 1_000;
const deadline = seconds + 100;

type PeerReport = readonly [Boot, Parameters<typeof makeReport>[1]];

/** The vote of this normal member, after the leader fell silent and these reports arrived. */
function getVote(self: Boot, reports: readonly PeerReport[], change: Partial<ContractView> = {}) {
  const seen = { ...view, ...change };
  const member = step(
    registered(self, seen, [a, b, c, d, e]),
    receive(a, makeAppend(seen)),
  ).replica;
  const heard = reports.map(([from, fields]) => receive(from, makeReport(1, fields)));
  const { effects } = stepAll(member, [tick(900), ...heard, tick(1_001)]);
  return findEffects(effects, "sign-vote")[0];
}
const getSuccessor = (...args: Parameters<typeof getVote>) => getVote(...args)?.successor;
const at = (inTerm: number, index: number) => ({ ...origin, term: term(inTerm), index });

/** A member that has lost confidence in A, at 2001 ms of its boot. */
const createSuspectingMember = (self: Boot): Replica =>
  stepAll(
    registered(
      self,
      view,
      [a, b, c, d, e].filter((one) => one !== self),
    ),
    [tick(2_001)],
  ).replica;

const signed = (vote: ReturnType<typeof makeVote>) => ({ kind: "vote-signed", vote }) as const;

test("8.4 a member that suspects the leader signs a vote of no confidence, and sends it to its peers", () => {
  const suspecting = stepAll(registered(b, view, [a, c, d]), [tick(2_001)]);
  const [signRequest] = findEffects(suspecting.effects, "sign-vote");
  expect(signRequest).toMatchObject({ mandate: 1, successor: b.member });
  const vote = makeVote(1, b, signRequest?.deadline ?? 0, { signature: "0xab" });
  const { effects } = step(suspecting.replica, signed(vote));
  for (const peer of [a, c, d])
    expect(findMessages(effects, "no-confidence", peer)).toEqual([vote]);
});

test("8.4 recovering members vote too", () => {
  const { replica, effects } = stepAll(restarted(b2, {}, view, [a, c]), [tick(2_001)]);
  expect(replica.status).toBe("recovering");
  expect(findEffects(effects, "sign-vote")).toHaveLength(1);
});

test("8.4 a vote of no confidence is resent while the member suspects the leader", () => {
  const voted = step(createSuspectingMember(b), signed(makeVote(1, b, deadline))).replica;
  expect(findMessages(stepAll(voted, [tick(2_400)]).effects, "no-confidence")).toEqual([]);
  expect(findMessages(stepAll(voted, [tick(2_501)]).effects, "no-confidence", c)).toHaveLength(1);
});

test("8.4 a vote of no confidence that is no longer resent expires", () => {
  const vote = receive(c, makeVote(1, b, deadline));
  const told = stepAll(registered(b, view, [a, c, d, e]), [tick(100), vote]).replica;
  const votesAfter = (...inputs: readonly Input[]) => [
    ...stepAll(told, inputs).replica.suspicion.votes.keys(),
  ];
  expect(votesAfter(tick(1_600))).toEqual([c.member]);
  expect(votesAfter(tick(1_601))).toEqual([]);
  expect(votesAfter(tick(1_400), vote, tick(2_900))).toEqual([c.member]);
  // This replica's own vote lasts as long as its suspicion.
  const voted = step(createSuspectingMember(b), signed(makeVote(1, b, deadline))).replica;
  const later = stepAll(voted, [tick(4_000)]).replica;
  expect([...later.suspicion.votes.keys()]).toEqual([b.member]);
});

test("8.5 the proposed successor is never the current leader or a revoked member", () => {
  const reports: readonly PeerReport[] = [
    [a, { last: at(9, 9) }],
    [c, { last: at(8, 8) }],
    [d, { last: at(7, 7) }],
  ];
  expect(getSuccessor(b, reports, { revoked: [c.member] })).toBe(d.member);
});

test("8.5 the successor must have been heard from recently", () => {
  const member = registered(b, view, [c, d]);
  const successorWhenHeard = (ms: number) => {
    const heard = receive(c, makeReport(1, { last: at(9, 9) }));
    const { effects } = stepAll(member, [tick(ms), heard, tick(2_001)]);
    return findEffects(effects, "sign-vote")[0]?.successor;
  };
  expect(successorWhenHeard(1_501)).toBe(c.member);
  // A member that fell silent together with the leader is likely to be cut off with it.
  expect(successorWhenHeard(1_500)).toBe(b.member);
});

test("8.5 a member that sends messages but does not respond to any is the last choice as successor", () => {
  const better = receive(c, makeReport(1, { last: at(9, 9) }));
  const told = (isResponsive: boolean) =>
    ({ kind: "responsiveness-changed", boot: c, isResponsive }) as const;
  const successorAfter = (...inputs: readonly Input[]) => {
    const heard = [tick(1_900), better, ...inputs, tick(2_001)];
    return findEffects(stepAll(registered(b, view, [c, d]), heard).effects, "sign-vote")[0]
      ?.successor;
  };
  expect(successorAfter(told(false))).toBe(b.member);
  expect(successorAfter(told(false), told(true))).toBe(c.member);
});

test("8.5 a member that stays is preferred as successor to a departing one", () => {
  const reports: readonly PeerReport[] = [
    [c, { last: at(9, 9) }],
    [d, { status: "recovering" }],
  ];
  const departing = [b.member, c.member];
  expect(getSuccessor(b, reports, { departing })).toBe(d.member);
});

test("8.5 a member in normal status is preferred as successor to a recovering member", () => {
  const reports: readonly PeerReport[] = [
    [c, { status: "recovering", last: at(9, 9) }],
    [d, { last: at(1, 1) }],
  ];
  expect(getSuccessor(b, reports)).toBe(d.member);
});

test("8.5 the member with the most up-to-date log is preferred as successor, comparing last terms first", () => {
  const reports: readonly PeerReport[] = [
    [c, { last: at(1, 9) }],
    [d, { last: at(2, 3) }],
    [e, { last: at(2, 2) }],
  ];
  expect(getSuccessor(b, reports)).toBe(d.member);
});

test("8.5 the lowest slot breaks a tie between successors", () => {
  const reports: readonly PeerReport[] = [
    [e, { last: at(1, 1) }],
    [d, { last: at(1, 1) }],
  ];
  expect(getSuccessor(b, reports)).toBe(d.member);
  expect(getSuccessor(c, [[b, {}]])).toBe(b.member);
});

test("8.6 vote deadlines are rounded to the minute, so that votes signed separately can still be combined", () => {
  const deadlineAt = (ms: number) => {
    const member = registered(b, view, [a, c]);
    return findEffects(stepAll(member, [tick(ms)]).effects, "sign-vote")[0]?.deadline ?? 0;
  };
  const first = deadlineAt(2_001);
  expect(first % 60).toBe(0);
  expect(first).toBeGreaterThanOrEqual(seconds + 2 + 20);
  expect(new Set([3_000, 4_000, 5_000].map(deadlineAt))).toEqual(new Set([first]));
});

test("8.6 a member adopts the deadline of a peer's vote for the same successor if the deadline is late enough", () => {
  const after = (vote: ReturnType<typeof makeVote>) => {
    const member = registered(b, view, [a, c]);
    return stepAll(member, [tick(1_000), receive(c, vote), tick(2_001)]);
  };
  const deadlineAfter = (vote: ReturnType<typeof makeVote>) =>
    findEffects(after(vote).effects, "sign-vote")[0]?.deadline;
  const own = deadlineAfter(makeVote(9, b, 0));
  expect(deadlineAfter(makeVote(1, b, seconds + 200))).toBe(seconds + 200);
  expect(deadlineAfter(makeVote(1, b, seconds + 12))).toBe(seconds + 12);
  expect(deadlineAfter(makeVote(1, b, seconds + 11))).toBe(own);
  expect(deadlineAfter(makeVote(1, c, seconds + 200))).toBe(own);
});

test("8.6 a vote with a deadline that is past, or far ahead, is not counted", () => {
  const counted = (of: number) =>
    step(createSuspectingMember(b), receive(c, makeVote(1, d, of))).replica.suspicion.votes.size;
  expect([seconds + 1, seconds + 2, seconds + 302, seconds + 303].map(counted)).toEqual([
    0, 1, 1, 0,
  ]);
});

test.each([
  { reason: "other-mandate", from: c, vote: makeVote(0, d, deadline) },
  { reason: "voter-not-listed", from: makeBoot(9), vote: makeVote(1, d, deadline) },
  { reason: "voter-revoked", from: d, vote: makeVote(1, c, deadline) },
  { reason: "successor-not-listed", from: c, vote: makeVote(1, makeBoot(9), deadline) },
  { reason: "successor-is-leader", from: c, vote: makeVote(1, a, deadline) },
  { reason: "deadline-passed", from: c, vote: makeVote(1, b, seconds) },
  { reason: "deadline-too-far", from: c, vote: makeVote(1, b, seconds + 303) },
])("8.6 a refused vote is logged with its reason: $reason", ({ reason, from, vote }) => {
  const { replica, effects } = stepAll(createSuspectingMember(b), [
    { kind: "view", view: { ...view, revoked: [d.member] } },
    receive(from, vote),
  ]);
  expect(replica.suspicion.votes.size).toBe(0);
  expect(effects).toMatchObject([
    { event: "vote-refused", detail: { reason, voter: from.member } },
  ]);
});

test("8.6 a vote signed with a clock that was ahead is signed again after the clock is corrected", () => {
  const ahead = signed(makeVote(1, b, seconds + 172_800));
  const { effects } = stepAll(createSuspectingMember(b), [ahead, tick(3_000)]);
  expect(findEffects(effects, "sign-vote")[0]?.deadline).toBeLessThanOrEqual(seconds + 300);
});

/** `self` has received these members' votes for B, and signs its own last; all at 2001 ms. */
function agreedAt(self: Boot, voters: readonly Boot[]) {
  const heard = voters.map((from) => receive(from, makeVote(1, b, deadline)));
  return stepAll(createSuspectingMember(self), [...heard, signed(makeVote(1, b, deadline))]);
}
const submissions = (effects: ReturnType<typeof agreedAt>["effects"]) =>
  findEffects(effects, "submit-no-confidence");

test("8.7 a member that has a quorum of votes for one successor and deadline submits them to the contract", () => {
  const { effects } = agreedAt(b, [d, c]);
  expect(submissions(effects)).toEqual([
    {
      kind: "submit-no-confidence",
      mandate: 1,
      successor: b.member,
      deadline,
      signatures: [b, c, d].map(({ member }) => ({ member, signature: "0x00" })),
    },
  ]);
});

test("8.7 votes for different successors or deadlines are not combined", () => {
  const submittedWith = (...others: readonly ReturnType<typeof makeVote>[]) => {
    const heard = [c, d].map((from, at) => receive(from, others[at] ?? makeVote(1, b, deadline)));
    return submissions(
      stepAll(createSuspectingMember(b), [...heard, signed(makeVote(1, b, deadline))]).effects,
    );
  };
  expect(submittedWith()).toHaveLength(1);
  const later = makeVote(1, b, deadline + 60);
  expect(submittedWith(later, later)).toEqual([]);
  const another = makeVote(1, c, deadline);
  expect(submittedWith(another, another)).toEqual([]);
});

test("8.7 a vote no longer counts once its member is revoked", () => {
  const vote = makeVote(1, b, deadline);
  const { effects } = stepAll(createSuspectingMember(b), [
    receive(c, vote),
    receive(d, vote),
    { kind: "view", view: { ...view, revoked: [c.member] } },
    signed(vote),
  ]);
  expect(submissions(effects)).toEqual([]);
});

test("8.7 votes from revoked members, from non-members or for another mandate are not counted", () => {
  const revoking = stepAll(createSuspectingMember(b), [
    { kind: "view", view: { ...view, revoked: [c.member] } },
    receive(c, makeVote(1, b, deadline)),
    receive(makeBoot(5), makeVote(1, b, deadline)),
    receive(e, makeVote(1, a, deadline)),
    receive(d, makeVote(1, b, deadline)),
  ]).replica;
  expect([...revoking.suspicion.votes.keys()]).toEqual([d.member]);
});

test.each([
  { self: b, others: [c, d], turnMs: 0 },
  { self: c, others: [b, d], turnMs: 200 },
  { self: d, others: [b, c], turnMs: 400 },
])(
  "8.7 members submit the votes after a delay that grows with their slot: $turnMs ms",
  ({ self, others, turnMs }) => {
    const agreed = agreedAt(self, others);
    const submitsAfter = (ms: number) =>
      ms === 0 ? agreed.effects : stepAll(agreed.replica, [tick(2_001 + ms)]).effects;
    const times = [0, 199, 200, 399, 400].filter((ms) => submissions(submitsAfter(ms)).length > 0);
    expect(times[0]).toBe(turnMs);
  },
);

test("8.8 a member votes on the chain if no quorum of signed votes has formed within VOTE_FALLBACK_MS", () => {
  const voted = step(createSuspectingMember(b), signed(makeVote(1, c, deadline))).replica;
  const heard = receive(c, makeReport(1));
  const castAt = (ms: number) =>
    findEffects(stepAll(voted, [heard, tick(ms)]).effects, "cast-vote");
  expect(castAt(4_000)).toEqual([]);
  expect(castAt(4_001)).toEqual([
    { kind: "cast-vote", mandate: 1, successor: c.member, noConfidence: true },
  ]);
});
