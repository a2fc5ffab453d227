/** How long a replica tolerates a silent leader, once the cluster has decided on it. */
import { expect, test } from "vitest";
import type { Replica, Setup } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { createSuspicionTimeout } from "../../../../node/src/runtime/state/suspicionTimeout.ts";
import { suspectAfterKey } from "../../../../node/src/stateMachine/suspicionTimeout.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { put } from "../../../../node/src/store/keyspace.ts";
import { currentMoment, emptyStore } from "../../../../node/src/store/store.ts";
import { a, b } from "../../consensus/boots.ts";
import { makeRoster, makeSetup, makeView, registered } from "../../consensus/support.ts";

function createReplica(changes: Partial<Setup>) {
  const setup = { ...makeSetup(a), ...changes };
  const store = emptyStore();
  let replica: Replica = { ...registered(a, makeView(makeRoster([a, b]), 1, b), [b]), setup };
  const timeout = createSuspicionTimeout({
    setup,
    replica: () => replica,
    replicated: { read: (read) => read(store, currentMoment(store), () => null) },
    input: (input) => {
      replica = step(replica, input).replica;
    },
  });
  return {
    decide(value: string | null) {
      const written = { key: toBytes(suspectAfterKey), lease: noBytes, salt: noBytes };
      if (value !== null) {
        put(store.data, { ...written, value: toBytes(value) }, store.data.revision + 1);
      }
      timeout.sweep();
      return replica.setup.suspectAfterMs;
    },
  };
}

test("the election timeout is the cluster-wide setting, or else the node's own SUSPECT_AFTER_MS", () => {
  const replica = createReplica({ suspectAfterMs: 2_000 });
  expect(replica.decide(null)).toBe(2_000);
  expect(replica.decide("5000")).toBe(5_000);
  expect(replica.decide("1000")).toBe(1_000);
});

test("the election timeout is never shorter than three of this node's heartbeat intervals", () => {
  const replica = createReplica({ heartbeatMs: 1_000, suspectAfterMs: 4_000 });
  expect(replica.decide("1000")).toBe(3_000);
});
