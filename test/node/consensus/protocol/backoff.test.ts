/** protocol.md, 8.8 and 8.20: what a member pays for while no leader can serve. test/simulation/outages plays whole outages. */
import { expect, test } from "vitest";
import type { Effect } from "../../../../node/src/consensus/effect.ts";
import type { Input } from "../../../../node/src/consensus/input.ts";
import { hash, mandate, noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import { origin } from "../../../../node/src/consensus/state/log.ts";
import { boot } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, a2, b, c, d, e } from "../boots.ts";
import {
  connect,
  durable,
  emptyDisk,
  findEffects,
  makeAppend,
  makeReport,
  makeRoster,
  makeSetup,
  makeView,
  observeView,
  receive,
  registered,
  stepAll,
  tick,
} from "../support.ts";

const roster = makeRoster([a, b, c, d, e]);

/** B follows A in mandate 1. Its votes are signed, and its writes durable, at once. */
function createMember() {
  let view = makeView(roster, 1, a);
  let replica = registered(b, view, [a, c, d, e]);
  function take(input: Input): readonly Effect[] {
    const taken = step(replica, input);
    replica = taken.replica;
    const signed = taken.effects.flatMap((effect) => {
      if (effect.kind === "persist")
        return take(durable({ ...emptyDisk, promised: replica.promised }));
      if (effect.kind !== "sign-vote") return [];
      return take({
        kind: "vote-signed",
        vote: { ...effect, kind: "no-confidence", signature: "0x" },
      });
    });
    return [...taken.effects, ...signed];
  }
  take(receive(a, makeAppend(view)));
  return {
    append: () => receive(view.leader === a.member ? a : e, makeAppend(view)),
    reports: (from: readonly (typeof a)[], silent: readonly (typeof a)[] = []) =>
      from.map((one) =>
        receive(one, makeReport(view.mandate, { silent: silent.map(({ member }) => member) })),
      ),
    nextMandate() {
      view = makeView(roster, view.mandate + 1, view.leader === a.member ? e : a);
      take(observeView(view));
    },
    /** Whole seconds until this effect, while the inputs are repeated; null if it does not come in time. */
    waitFor(kind: Effect["kind"], inputs: readonly Input[], secondsMax = 600): number | null {
      for (let ms = 250; ms <= secondsMax * 1_000; ms += 250) {
        const effects = [...inputs, tick(replica.nowMs + 250)].flatMap(take);
        if (effects.some((effect) => effect.kind === kind)) return Math.floor(ms / 1_000);
      }
      return null;
    },
  };
}

test("8.8 a member that is cut off does not vote on the chain, alone or in a minority", () => {
  const member = createMember();
  expect(member.waitFor("cast-vote", [], 60)).toBeNull();
  expect(member.waitFor("cast-vote", member.reports([c], [a, d, e]), 60)).toBeNull();
});

test("8.8 a member votes on the chain if its only peer hears a quorum, after the time for a certificate", () => {
  const member = createMember();
  member.waitFor("cast-vote", [], 60);
  expect(member.waitFor("cast-vote", member.reports([c], [a, e]))).toBe(2);
});

test("8.8 each withdrawn vote doubles the wait for the next one", () => {
  const member = createMember();
  const waits = [1, 2, 3, 4].map(() => {
    const seconds = member.waitFor("cast-vote", member.reports([c, d]));
    expect(member.waitFor("cast-vote", [member.append(), ...member.reports([c, d])])).toBe(0);
    return seconds;
  });
  expect(waits).toEqual([3, 5, 9, 17]);
});

/** The waits for its votes, in mandates whose leaders respond but never serve. */
function voteInVain(member: ReturnType<typeof createMember>, mandates: number) {
  return Array.from({ length: mandates }, () => {
    member.nextMandate();
    return member.waitFor("sign-vote", member.reports([a, c, d, e]));
  });
}

test("8.20 the wait for a vote grows without a cap while nothing changes", () => {
  expect(voteInVain(createMember(), 16).slice(-5)).toEqual([32, 32, 64, 128, 256]);
});

test("8.20 a new situation ends that wait", () => {
  const member = createMember();
  voteInVain(member, 15);
  member.nextMandate();
  expect(member.waitFor("sign-vote", member.reports([a, c, d, e]), 100)).toBeNull();
  expect(member.waitFor("sign-vote", member.reports([c, d]))).toBeLessThanOrEqual(2);
});

test("8.20 a member that keeps being cut off votes only once it is back, until ten calm minutes have passed", () => {
  const member = createMember();
  for (let flap = 0; flap < 10; flap += 1) {
    member.waitFor("cast-vote", [], 10);
    member.waitFor("cast-vote", member.reports([c, d]), 60);
    member.nextMandate();
  }
  expect(member.waitFor("sign-vote", [], 100)).toBeNull();
  expect(member.waitFor("sign-vote", member.reports([c, d]))).toBe(8);

  member.nextMandate();
  const served = [member.append(), ...member.reports([c, d])];
  expect(member.waitFor("sign-vote", served, 610)).toBeNull();
  expect(member.waitFor("cast-vote", [], 10)).toBeNull();
  expect(member.waitFor("cast-vote", member.reports([c, d]))).toBe(2);
});

/** Seconds until a leader with an empty disk asks for a cold start, after so many that succeeded and failed. */
function waitForColdStart(earlier: number, failed: number): number {
  const beginnings = Array.from({ length: earlier + 1 + failed }, (_, at) =>
    hash(`${at + 1}`.padStart(64, "0")),
  );
  const view = { ...makeView(makeRoster([a, b, c]), 1, a), coldMandate: mandate(1), beginnings };
  const last = { ...origin, term: term(1), index: 1 };
  const report = makeReport(1, {
    status: "recovering",
    last,
    beginning: beginnings[earlier] ?? noHash,
  });
  let { replica } = stepAll(boot(makeSetup(a2), emptyDisk, 0), [
    ...connect(b, c),
    observeView(view),
  ]);
  for (;;) {
    const taken = stepAll(replica, [
      receive(b, report),
      receive(c, report),
      tick(replica.nowMs + 250),
    ]);
    replica = taken.replica;
    if (findEffects(taken.effects, "cold-start").length > 0 || replica.nowMs > 600_000)
      return Math.floor(replica.nowMs / 1_000);
  }
}

test("8.20 a restarted leader counts the contract's failed cold starts, up to a limit, and none that succeeded", () => {
  expect([0, 8, 500].map((failed) => waitForColdStart(30, failed))).toEqual([0, 4, 256]);
});
