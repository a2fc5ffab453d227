/** What version 0.1 wrote, byte for byte. A cluster that ran it continues from there. */
import { expect, test } from "vitest";
import { term } from "../../../node/src/consensus/state/ids.ts";
import { encodeRaiseVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import { counterKey, parseCount } from "../../../node/src/stateMachine/legacyCounter.ts";
import { encodeIncrement } from "../../../node/src/stateMachine/request.ts";
import {
  createStateMachine,
  type StateMachine,
} from "../../../node/src/stateMachine/stateMachine.ts";
import { versionAt } from "../../../node/src/store/keyspace.ts";
import { finish } from "../../../node/src/store/steps.ts";
import { requirePayload, storeOptions } from "../../support/storeCommands.ts";

const fromHex = (hex: string): Uint8Array => Buffer.from(hex, "hex");

/** Increments by 5 with the key "a", by 2, by 5 with "a" again, and by 2³¹ - 1 with "b". */
const log = [
  "0107636f756e746572016135",
  "0107636f756e7465720032",
  "0107636f756e746572016135",
  "0107636f756e746572016232313437343833363437",
].map((payload, at) => ({
  index: at + 1,
  term: term(1),
  timeMs: 7,
  payload: fromHex(payload),
}));
/** The state after the third entry. */
const snapshot = fromHex(
  "010100000007636f756e7465720000000100000001370000000186a00000000100000001610000000000010000" +
    "0009636f756e7465722035000000000000010000000135",
);

const readCounter = (machine: StateMachine) =>
  parseCount(versionAt(machine.store().data, counterKey, machine.committed().data)?.value ?? null);

/** One member has the whole log, the other a snapshot and the entries after it. */
function upgraded(): readonly [StateMachine, StateMachine] {
  const [whole, restored] = [storeOptions, storeOptions].map(createStateMachine);
  if (whole === undefined || restored === undefined) expect.fail();
  for (const entry of log) whole.apply(entry);
  expect(finish(restored.restore(snapshot, 3))).toBe(true);
  expect(readCounter(restored)).toBe(7);
  for (const entry of log.slice(3)) restored.apply(entry);
  return [whole, restored];
}

test("members reach the same state from a legacy log and from a legacy snapshot", () => {
  const [whole, restored] = upgraded();
  expect(readCounter(whole)).toBe(7 + 2 ** 31 - 1);
  expect(finish(restored.hash())).toBe(finish(whole.hash()));
  expect(finish(restored.capture())).toEqual(finish(whole.capture()));
  // Checkpoints in that log hold another kind of hash.
  expect([whole, restored].map((machine) => machine.isHashComparable())).toEqual([false, false]);
});

test("an upgraded cluster keeps its counter and its idempotency keys", () => {
  const [leader, follower] = upgraded();
  const increment = (by: number, key: string | null, index: number) => {
    const position = { index, term: term(2), timeMs: 8 };
    const entry = {
      ...position,
      payload: requirePayload(leader.propose(encodeIncrement(by, key), position)),
    };
    follower.apply(entry);
    return leader.apply(entry);
  };
  expect(increment(5, "a", 5)).toMatchObject({ kind: "applied", result: "5", index: 1, term: 1 });
  expect(increment(6, "a", 6)).toMatchObject({ fault: { code: "idempotency.mismatch" } });
  expect(increment(1, null, 7)).toMatchObject({ kind: "applied", result: String(8 + 2 ** 31 - 1) });
  expect(finish(follower.hash())).toBe(finish(leader.hash()));
  const position = { index: 8, term: term(2), timeMs: 8 };
  leader.apply({
    ...position,
    payload: requirePayload(leader.propose(encodeRaiseVersion(2), position)),
  });
  expect(leader.isHashComparable()).toBe(true);
});

test("uncommitted legacy entries can be read, for recovery after most disks are lost", () => {
  const machine = createStateMachine(storeOptions);
  const seen = machine.readWithEntries(log, ({ data }) => versionAt(data, counterKey, 9)?.value);
  expect(seen).toBe(String(7 + 2 ** 31 - 1));
  expect(readCounter(machine)).toBe(0);
});
