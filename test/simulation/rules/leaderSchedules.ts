/** Schedules for rules about leaders: which terms they take, what they commit, which members they remove. */
import assert from "node:assert/strict";
import { encodeIncrement } from "../../support/counterCommand.ts";
import { createLie } from "../faults/lies.ts";
import type { Fault } from "../faults/plan.ts";
import type { Schedule, Stage } from "../stage.ts";

const [a, b, c] = [0, 1, 2];

type Lying = Extract<Fault, { readonly kind: "endpoint-lies" }>;

function lieAt({ world }: Stage, site: number, about: Lying["about"], nth: number): () => void {
  const endpoint = world.chain.endpoints[site] ?? assert.fail(`there is no site ${site}`);
  const when = { atMs: 0, target: site, forMs: 0 };
  endpoint.lie = createLie({ kind: "endpoint-lies", ...when, about, nth, ahead: 3 });
  return () => {
    endpoint.lie = null;
  };
}

/** C has promised itself a later term, because its endpoint named it leader. A has to take a term above that. */
const promiseToNobody: Schedule = (set) => {
  const stage = set(3);
  const stop = lieAt(stage, c, "leader", c);
  const promised = () => stage.process(c).replica().promised;
  const { bootKey } = stage.process(c).boot;
  stage.until("C promises itself a term", () => promised()?.leaderBootKey === bootKey);
  stop();
  stage.untilWell();
  assert.equal(stage.increment(c, 1), 1);
};

/** A's endpoint shows all the others as departing. */
const madeUpDepartures: Schedule = (set) => {
  const stage = set(3);
  const stop = lieAt(stage, a, "members", 0);
  stage.run(100);
  stop();
  stage.untilWell();
  assert.equal(stage.increment(a, 1), 1);
};

/** C holds entries that A could not commit, and sends them to B one by one. */
const entriesOfAnEarlierTerm: Schedule = (set) => {
  const stage = set(3, { batchBytesMax: 1 });
  const { network } = stage.world;
  assert.equal(stage.increment(c, 1), 1);
  const heal = stage.part([b], [a, c]);
  network.cut(c, a);
  const leader = stage.process(a);
  const payload = encodeIncrement(1, null);
  for (let count = 0; count < 3; count += 1) {
    leader.input({ kind: "propose", wallMs: 0, commands: [{ ticket: 0, payload }] });
  }
  const { last } = leader.replica().log;
  stage.until("C holds them", () => stage.process(c).replica().log.last.index === last.index);
  stage.part([a], [b, c]);
  heal();
  stage.elect(c);
  stage.untilActive(stage.process(c));
  network.heal();
  stage.untilWell();
  stage.expectValue(4, [a, b, c]);
};

/** The chain takes a cold start back before it is confirmed. A log that began with it would count for nobody. */
const coldStartTakenBack: Schedule = (set) => {
  const stage = set(3, { blockMs: 200, confirmations: 15 });
  const { chain } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  for (const site of [a, b, c]) stage.start(site, stage.crash(site));
  stage.until("a cold start", () => chain.head().coldMandate > 0);
  stage.run(15);
  chain.reorganise(12, 1);
  assert.equal(chain.head().coldMandate, 0);
  stage.start(c, stage.crash(c));
  stage.untilWell();
  stage.expectValue(1, [a, b, c]);
};

export const leaderSchedules: Readonly<Record<string, Schedule>> = {
  "a member has promised a term that nobody leads": promiseToNobody,
  "a leader is told that all the others leave": madeUpDepartures,
  "a new leader brings what its predecessor could not commit": entriesOfAnEarlierTerm,
  "the chain takes back a cold start that is not confirmed": coldStartTakenBack,
};
