/** protocol.md, 8.15: time that attestation takes does not count against a leader that has yet to serve. */
import { expect, test } from "vitest";
import type { Input } from "../../../../node/src/consensus/input.ts";
import { attestationGraceMs } from "../../../../node/src/consensus/leadership/attestationGrace.ts";
import type { Boot } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, c } from "../boots.ts";
import {
  connect,
  makeAppend,
  makeBoot,
  makeReport,
  makeRoster,
  makeView,
  receive,
  registered,
  stepAll,
  tick,
} from "../support.ts";

const view = makeView(makeRoster([a, b, c]), 1, a);
const attesting = (...boots: readonly Boot[]): Input => ({
  kind: "attesting",
  members: boots.map(({ member }) => member),
});

/** Ticks every 100 ms, with the inputs that are due. @returns when the replica first acts against the leader */
function firstActionMs(start: Replica, inputsAt: (ms: number) => readonly Input[]): number | null {
  let replica = start;
  for (let ms = 0; ms <= 2 * attestationGraceMs; ms += 100) {
    const ticked = step(replica, tick(ms));
    if (ticked.effects.some(({ kind }) => kind === "sign-vote" || kind === "hand-over")) return ms;
    replica = stepAll(ticked.replica, inputsAt(ms)).replica;
  }
  return null;
}

const at =
  (inputs: Readonly<Record<number, readonly Input[]>>) =>
  (ms: number): readonly Input[] =>
    inputs[ms] ?? [];
const follower = registered(b, view, []);

test("8.15 a member votes against a first leader that is still absent after twice SUSPECT_AFTER_MS", () => {
  expect(firstActionMs(follower, at({}))).toBe(2_100);
});

test.each([
  ["its own start or attestation", b],
  ["the exchange of quotes with the leader", a],
])("8.15 the election timeout is paused during %s", (_name, boot) => {
  expect(firstActionMs(follower, at({ 500: [attesting(boot)], 20500: [attesting()] }))).toBe(
    22_100,
  );
});

test("8.15 verifying the attestation of another follower does not extend the election timeout", () => {
  expect(firstActionMs(follower, at({ 0: [attesting(c)] }))).toBe(2_100);
});

test("8.15 an attestation check that never ends delays the vote of no confidence by one minute", () => {
  expect(firstActionMs(follower, at({ 0: [attesting(a)] }))).toBe(attestationGraceMs + 2_100);
});

test("8.15 the election timeout restarts at the first connection to the leader's boot, but not at a second connection", () => {
  const inputs = at({ 1900: connect(a), 3000: connect(a) });
  expect(firstActionMs(follower, inputs)).toBe(4_000);
});

test("8.15 a leader that has been active gets no grace period, even while its next boot is being verified", () => {
  const restart = [attesting(a, b), ...connect(makeBoot(0, 2))];
  expect(firstActionMs(follower, at({ 0: [receive(a, makeAppend(view))], 500: restart }))).toBe(
    1_100,
  );
});

test("8.15 a leader that has waited long for members does not immediately transfer leadership to the first one that connects", () => {
  const leader = registered(a, view, []);
  const reports = (ms: number) => (ms >= 20_000 ? [receive(b, makeReport(1))] : []);
  // The member never promises, so the leader hands over after the usual six suspicion times.
  expect(firstActionMs(leader, reports)).toBe(26_000);
});

test("8.15 a leader does not transfer leadership while it verifies a member whose promise it may need", () => {
  const leader = registered(a, view, [b]);
  const verifying = at({ 0: [attesting(c)], 20000: [attesting()] });
  expect(firstActionMs(leader, (ms) => [...verifying(ms), receive(b, makeReport(1))])).toBe(26_000);
});
