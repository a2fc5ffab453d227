/**
 * Two hosts of five keep their members' former processes beside those that have rejoined since, and choose who hears
 * which of them.
 */
import assert from "node:assert/strict";
import type { Process } from "../process/process.ts";
import type { SetStage, Stage } from "../stage.ts";
import { endProcess } from "../world/machines.ts";
import { removeAtOnce } from "./members.ts";

const [a, b, c, d, e] = [0, 1, 2, 3, 4];

/** A member's process before it rejoined, and after. */
type Pair = { readonly site: number; readonly former: Process; readonly newer: Process };

/** D and E rejoin under new boots. The former ones are paused, and do not know. */
function cloneBoth(stage: Stage): readonly Pair[] {
  return [d, e].map((site) => {
    const former = stage.process(site);
    former.pause();
    const newer = stage.clone(site);
    stage.until("its clone is normal", () => newer.replica().status === "normal");
    return { site, former, newer };
  });
}

/** From now on, only these processes run and hear anything. */
function wake(stage: Stage, pairs: readonly Pair[], which: "former" | "newer"): void {
  for (const pair of pairs) {
    const host = stage.world.hosts[pair.site] ?? assert.fail("there is no such site");
    const [awake, asleep] =
      which === "former" ? [pair.former, pair.newer] : [pair.newer, pair.former];
    asleep.pause();
    awake.resume();
    host.hearers = { ofCandidates: awake, ofOthers: awake };
  }
}

/**
 * A cold start names the former boots of D and E, and fails: only C holds its term-start. Afterwards the newer boots
 * commit entries with B. Promises of the former boots must not lead to their loss.
 *
 * @param isHeard whether the former boots get the cold term-start as well
 */
function coldStartOfFormerBoots(set: SetStage, isHeard: boolean): void {
  const stage = set(5);
  const { chain, network, hosts } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  const pairs = cloneBoth(stage);

  wake(stage, pairs, "former");
  const healB = stage.part([b], [a, c, d, e]);
  stage.start(a, stage.crash(a));
  stage.elect(c);
  healB();
  const leader = stage.process(c);
  stage.until("a cold start", () => chain.head().coldMandate > 0);
  const named = [stage.process(a), stage.process(b), ...pairs.map(({ former }) => former)];
  stage.until("all promise it", () => {
    const { leadership } = leader.replica();
    const isCold = leadership?.mandate === chain.head().mandate;
    return isCold && named.every(({ replica }) => replica().promised?.term === leadership.term);
  });
  for (const site of isHeard ? [a, b] : [a, b, d, e]) network.cut(c, site);
  stage.until("C begins it", () => leader.replica().leadership?.stage === "starting");
  stage.run(5);
  stage.part([c], [a, b, d, e]);

  wake(stage, pairs, "newer");
  stage.elect(b);
  stage.untilActive(stage.process(b));
  assert.equal(stage.increment(b, 10), 11);
  const { term } = stage.process(b).replica().leadership ?? assert.fail("B does not lead");

  const disk = stage.crash(b);
  // C takes a term above B's before it hears anybody.
  const isAbove = () => (leader.replica().leadership?.term ?? 0) > term;
  while (!isAbove()) {
    stage.elect(a);
    stage.elect(c);
    stage.run(10);
  }
  wake(stage, pairs, "former");
  network.heal();
  stage.part([a], [c]);
  stage.run(50);
  for (const { newer } of pairs) endProcess(stage.world, newer);
  for (const host of hosts) host.hearers = null;
  stage.start(b, disk);
  network.heal();
  stage.untilWell();
  stage.expectValue(11, [a, b, c, d, e]);
}

export const formerBootsUnaware = (set: SetStage) => coldStartOfFormerBoots(set, false);
export const formerBootsAware = (set: SetStage) => coldStartOfFormerBoots(set, true);

/**
 * The chain removes D, reverts that, removes E, and reverts that as well. A has a term-start for each, which nobody
 * else gets. From these it must still know which boots are valid for D and E.
 */
export function removalsTakenBack(set: SetStage): void {
  const stage = set(5, { blockMs: 500 });
  const { chain, network } = stage.world;
  assert.equal(stage.increment(a, 1), 1);
  const pairs = cloneBoth(stage);
  const takeBack = () => chain.reorganise(64, 1);
  for (const site of [d, e]) network.cut(a, site);
  let heal = [b, c].map((site) => network.cut(a, site));
  const changes = [
    () => removeAtOnce(stage, d),
    () => {
      takeBack();
      removeAtOnce(stage, e);
    },
    takeBack,
  ];
  for (const change of changes) {
    change();
    const { hash } = chain.head().roster;
    const leading = () => stage.process(a).replica().leadership;
    stage.until("A asks for promises", () => leading()?.roster.hash === hash);
    for (const one of heal) one();
    const isBound = (site: number) =>
      stage.process(site).replica().promised?.term === leading()?.term;
    stage.until("B and C promise", () => isBound(b) && isBound(c));
    heal = [b, c].map((site) => network.cut(a, site));
    stage.until("A has their promises", () => leading()?.stage === "starting");
  }

  // C continues with D's and E's newer boots. A hears B, and the former boots.
  stage.part([a, b], [c, d, e]);
  stage.elect(c);
  stage.untilActive(stage.process(c));
  assert.equal(stage.increment(c, 10), 11);
  wake(stage, pairs, "former");
  network.heal();
  stage.part([c], [a, b, d, e]);
  stage.elect(a);
  stage.run(50);
  wake(stage, pairs, "newer");
  for (const { former } of pairs) endProcess(stage.world, former);
  network.heal();
  stage.untilWell();
  stage.expectValue(11, [a, b, c, d, e]);
}
