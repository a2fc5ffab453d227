import { expect, test } from "vitest";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { trackLeaderLoss } from "../../../../node/src/runtime/calls/leaderLoss.ts";
import { a, b, c } from "../../consensus/boots.ts";
import { makeRoster, makeView, registered } from "../../consensus/support.ts";

const started = registered(b, makeView(makeRoster([a, b, c]), 1, a), [a, c]);
const { suspectAfterMs } = started.setup;

/** Member b, which has just heard its leader. */
function follower() {
  const following = {
    term: term(1),
    mandate: mandate(1),
    leader: a,
    active: true,
    wasActiveBefore: false,
    heardMs: 0,
    heardAwakeMs: 0,
    rejoinRequestedMs: 0,
    rollback: null,
  };
  let replica: Replica = { ...started, awakeMs: 0, following };
  const { sweep, isLost } = trackLeaderLoss(() => replica);
  return {
    isLost,
    pass(suspicionTimes: number): void {
      for (let tenths = 0; tenths < suspicionTimes * 10; tenths += 1) {
        replica = { ...replica, awakeMs: replica.awakeMs + suspectAfterMs / 10 };
        sweep();
      }
    },
    hearLeader(): void {
      replica = { ...replica, following: { ...following, heardAwakeMs: replica.awakeMs } };
    },
    awaitChain(): void {
      replica = { ...replica, suspicion: { ...replica.suspicion, quorumMs: 0 } };
    },
  };
}

test("a leader counts as lost three times SUSPECT_AFTER_MS after it was first suspected, until a leader is heard from again", () => {
  const { isLost, pass, hearLeader } = follower();
  for (const _ of ["first outage", "second outage"]) {
    pass(3.5);
    expect(isLost()).toBe(false);
    pass(1);
    expect(isLost()).toBe(true);
    hearLeader();
    expect(isLost()).toBe(false);
  }
});

test("a leader counts as lost only after thirty times SUSPECT_AFTER_MS while the election waits for the chain", () => {
  const { isLost, pass, awaitChain } = follower();
  pass(1);
  awaitChain();
  pass(29);
  expect(isLost()).toBe(false);
  pass(2);
  expect(isLost()).toBe(true);
});
