import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { mandate, term } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { createCalls } from "../../../../node/src/runtime/calls/calls.ts";
import { probeLeader, trackStateAge } from "../../../../node/src/runtime/calls/stateAge.ts";
import type { PeerResponse, Peers } from "../../../../node/src/runtime/ports.ts";
import type { Runner } from "../../../../node/src/runtime/runner.ts";
import { a, b, c } from "../../consensus/boots.ts";
import { makeRoster, makeView, registered } from "../../consensus/support.ts";

const started = registered(b, makeView(makeRoster([a, b, c]), 1, a), [a, c]);
const { heartbeatMs, suspectAfterMs } = started.setup;

/** Member b. Heartbeats keep arriving, but its leader confirms reads only on `confirm`. */
function follower() {
  let clockMs = 0;
  const nowMs = () => clockMs;
  const probes: ((response: PeerResponse) => void)[] = [];
  const request: Peers["request"] = () => new Promise((resolve) => probes.push(resolve));
  function replica(): Replica {
    const following = {
      term: term(1),
      mandate: mandate(1),
      leader: a,
      active: true,
      wasActiveBefore: false,
      heardMs: clockMs,
      heardAwakeMs: clockMs,
      rejoinRequestedMs: 0,
      rollback: null,
    };
    return { ...started, nowMs: clockMs, awakeMs: clockMs, following };
  }
  const calls = createCalls({ commandMsMax: 1_000, readMsMax: 1_000, waitingMax: 100 }, nowMs);
  const dependencies = {
    runner: { replica } as Runner,
    calls,
    peers: () => ({ request }) as Peers,
  };
  const age = trackStateAge({ replica, nowMs, catchUp: () => probeLeader(dependencies, 1_000) });
  return {
    age,
    probes,
    pass(ms: number): void {
      clockMs += ms;
      age.sweep();
    },
    async confirm(index: number): Promise<void> {
      probes.shift()?.({ kind: "read-index", index, term: term(1) });
      await nextTurn();
    },
    async apply(index: number): Promise<void> {
      calls.onApplied(index);
      await nextTurn();
    },
  };
}

test("heartbeats do not lower the reported state age, and a late read-index response counts from the time of its request", async () => {
  const { age, pass, confirm } = follower();
  pass(suspectAfterMs);
  pass(30_000);
  expect(age.ageMs()).toBe(suspectAfterMs + 30_000);
  await confirm(0);
  expect(age.ageMs()).toBe(30_000);
  await confirm(0);
  expect(age.ageMs()).toBe(0);
});

test("a lagging follower's state age grows until it has applied the confirmed index", async () => {
  const { age, pass, confirm, apply } = follower();
  pass(suspectAfterMs);
  await confirm(500);
  await apply(499);
  expect(age.ageMs()).toBe(suspectAfterMs);
  await apply(500);
  expect(age.ageMs()).toBe(0);
});

test("a member measures its state age once per SUSPECT_AFTER_MS, and once per heartbeat while clients ask for the age", () => {
  const { age, pass, probes } = follower();
  pass(suspectAfterMs - 1);
  expect(probes).toHaveLength(0);
  pass(1);
  pass(heartbeatMs);
  expect(age.peekAgeMs()).toBe(suspectAfterMs + heartbeatMs);
  pass(0);
  expect(probes).toHaveLength(1);
  age.ageMs();
  pass(0);
  expect(probes).toHaveLength(2);
});
