/** protocol.md, 8.10 and 10.2: each reason for which a leader without a quorum waits, or asks for no cold start. */
import { expect, test } from "vitest";
import {
  type NoColdStartReason,
  planColdStart,
} from "../../../../node/src/consensus/leadership/coldStart.ts";
import {
  planStepDown,
  type WaitReason,
} from "../../../../node/src/consensus/leadership/stepDown.ts";
import type { Report } from "../../../../node/src/consensus/message.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import { type Boot, hash, mandate } from "../../../../node/src/consensus/state/ids.ts";
import type { Gathering, Replica } from "../../../../node/src/consensus/state/replica.ts";
import { a, a2, b, b2, c, c2 } from "../boots.ts";
import {
  makeEntries,
  makeReport,
  makeRoster,
  makeView,
  receive,
  restarted,
  stepAll,
  termStart,
  tick,
  withColdStart,
} from "../support.ts";

const view = makeView(makeRoster([a, b, c]), 1, a);
const cold = withColdStart(view, [a2, b2, c2], 2);
const recovering = { status: "recovering" } as const;

/** By default all three members have restarted, and the leader A has waited for a minute. */
type Situation = {
  readonly view?: ContractView;
  readonly reports?: readonly (readonly [Boot, Partial<Report>])[];
  readonly leadership?: Partial<Gathering>;
  readonly change?: (replica: Replica) => Partial<Replica>;
};

function arrange(situation: Situation): Parameters<typeof planStepDown> {
  const { view: shown = view, reports = both(recovering) } = situation;
  const entries = makeEntries([[1, termStart(view.roster)]]);
  const peers = reports.map(([from]) => from);
  const heard = reports.map(([from, report]) => receive(from, makeReport(shown.mandate, report)));
  const booted = restarted(a2, { entries }, shown, peers);
  const { replica } = stepAll(booted, [tick(60_000), ...heard]);
  if (replica.leadership?.stage !== "gathering") return expect.unreachable();
  const leadership = { ...replica.leadership, ...situation.leadership };
  const changed = { ...replica, leadership, ...situation.change?.(replica) };
  return [changed, changed.view ?? shown, leadership];
}

function both(report: Partial<Report>, boots = [b2, c2]): NonNullable<Situation["reports"]> {
  return boots.map((one) => [one, report]);
}

const normalPeers = both({}, [b, c]);
const afterManyAttempts = ({ backoff }: Replica) => ({
  backoff: { ...backoff, counts: new Map([["other", 100]]) },
});

const withoutColdStart: Record<NoColdStartReason, Situation> = {
  "leader-revoked": { view: { ...view, revoked: [a.member] } },
  "quorum-possible": { reports: normalPeers },
  "members-missing": { reports: [[b2, recovering]] },
  "disks-damaged": { reports: both({ ...recovering, damageId: "d1" }) },
  "last-cold-start-unread": {
    view: { ...withColdStart(view, view.roster, 2), mandate: mandate(3) },
    reports: both({ ...recovering, mandate: mandate(1) }),
    leadership: { mandate: mandate(1) },
  },
  "own-log-unknown": {
    change: ({ membership }) => ({
      permittedAbsent: [a.member],
      membership: { ...membership, beginning: hash("f0".repeat(32)) },
    }),
  },
  "boots-already-named": { view: cold },
};

test.each(Object.entries(withoutColdStart))("10.2 no cold start: %s", (reason, situation) => {
  expect(planColdStart(...arrange(situation))).toEqual({ kind: "none", reason });
});

const election = { mandate: mandate(1), leader: b.member, successor: a.member };
const waiting: Record<WaitReason, Situation> = {
  "no-longer-named": { change: () => ({ view: { ...view, leader: b.member } }) },
  "recently-requested": { leadership: { changeRequestedMs: 59_000 } },
  "cold-start-unconfirmed": { view: { ...cold, confirmed: false } },
  "logs-lack-anchor": { view: cold, leadership: { rollback: { anchorIndex: 9, lastIndex: 1 } } },
  "mandate-unrecorded": {
    change: ({ elections }) => ({
      elections: { ...elections, accepted: [{ ...election, deadline: 0, signatures: [] }] },
    }),
  },
  "backing-off": { change: afterManyAttempts },
  "others-may-vote": { reports: normalPeers, leadership: { sinceMs: 59_000 } },
  "mandate-unconfirmed": { view: { ...view, confirmed: false }, reports: normalPeers },
  "no-successor": { reports: [] },
  "successor-recovering": { reports: [[b2, recovering]] },
};

test.each(Object.entries(waiting))("8.10 the leader waits: %s", (reason, situation) => {
  expect(planStepDown(...arrange(situation))).toEqual({ kind: "wait", reason });
});

test("10.2 a leader asks for a cold start if no reason applies", () => {
  expect(planStepDown(...arrange({}))).toEqual({
    kind: "cold-start",
    mandate: 1,
    former: view.beginnings[0],
    bootKeys: [a2, b2, c2].map(({ bootKey }) => bootKey),
  });
});

test("8.10 a leader resigns for a normal member, unless it is backing off", () => {
  expect(planStepDown(...arrange({ reports: normalPeers }))).toEqual({
    kind: "resign",
    successor: b.member,
  });
  expect(planStepDown(...arrange({ reports: normalPeers, change: afterManyAttempts }))).toEqual({
    kind: "wait",
    reason: "backing-off",
  });
});
