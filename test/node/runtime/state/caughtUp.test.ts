import { expect, test } from "vitest";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import { noMembership } from "../../../../node/src/consensus/state/membership.ts";
import { boot, type Replica } from "../../../../node/src/consensus/state/replica.ts";
import { trackCaughtUp } from "../../../../node/src/runtime/state/caughtUp.ts";
import { a, b } from "../../consensus/boots.ts";
import { makeSetup } from "../../consensus/support.ts";

const restarted = boot(makeSetup(b), { promised: null, snapshot: null, entries: [] }, 0);

/** A normal replica of member b, whose log names `bootKey` for that member at `index`. */
function withValidBoot({ bootKey }: Boot, index: number): Replica {
  const valid = new Map([[b.member, bootKey]]);
  const namedAt = new Map([[b.member, index]]);
  return { ...restarted, status: "normal", membership: { ...noMembership, valid, namedAt } };
}

function startTracking(replica: Replica, appliedIndex: number) {
  const state = { replica, appliedIndex };
  const replicated = { appliedIndex: () => state.appliedIndex };
  return { state, isCaughtUp: trackCaughtUp(() => state.replica, replicated) };
}

test("a boot has caught up once it has applied the entry that makes it the member's valid boot", () => {
  const { state, isCaughtUp } = startTracking(withValidBoot(b, 300), 299);
  expect(isCaughtUp()).toBe(false);
  state.appliedIndex = 300;
  expect(isCaughtUp()).toBe(true);
});

test("a boot has not caught up while it recovers, or while the log lists no valid boot or another boot for its member", () => {
  expect(startTracking({ ...withValidBoot(b, 1), status: "recovering" }, 300).isCaughtUp()).toBe(
    false,
  );
  expect(startTracking({ ...restarted, status: "normal" }, 300).isCaughtUp()).toBe(false);
  expect(startTracking(withValidBoot(a, 1), 300).isCaughtUp()).toBe(false);
});

test("a boot that has caught up stays caught up when a cold start lists it again", () => {
  const { state, isCaughtUp } = startTracking(withValidBoot(b, 1), 300);
  expect(isCaughtUp()).toBe(true);
  state.replica = withValidBoot(b, 301);
  expect(isCaughtUp()).toBe(true);
});
