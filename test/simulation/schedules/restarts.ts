/** Schedules for members that restart while no endpoint responds (protocol.md, section 14). */
import assert from "node:assert/strict";
import { memberAt } from "../names.ts";
import type { Schedule, SetStage, Stage } from "../stage.ts";
import { checkContractCatchesUp, checkServesWithoutChain } from "../withoutChain.ts";
import { copyDisk, type Disk } from "../world/disk.ts";

const [a, b, c] = [0, 1, 2];

/** A leads, and the counter is 1. */
function setServingStage(set: SetStage): Stage {
  const stage = set(3, { blockMs: 200 });
  stage.increment(a, 1);
  return stage;
}

function setEndpointsDown({ world }: Stage, isDown: boolean): void {
  for (const endpoint of world.chain.endpoints) endpoint.away = isDown;
}

function expectRejoin(stage: Stage, site: number, disk: Disk): void {
  const { name, replica } = stage.start(site, disk);
  stage.until(`${name} has rejoined`, () => replica().status === "normal", 400);
  checkServesWithoutChain(stage.world, []);
}

const allRestart: Schedule = (set) => {
  const stage = setServingStage(set);
  setEndpointsDown(stage, true);
  for (const site of [a, b, c, a]) {
    expectRejoin(stage, site, stage.crash(site));
    stage.increment(site, 1);
  }
  setEndpointsDown(stage, false);
  checkContractCatchesUp(stage.world);
  stage.expectValue(5, [a, b, c]);
};

/** The contract records another leader after the disk was copied. The others have no reason to mention that. */
const oldDisk: Schedule = (set) => {
  const stage = setServingStage(set);
  const old = copyDisk(stage.process(a).disk);
  stage.elect(b);
  stage.untilWell();
  stage.increment(b, 1);
  setEndpointsDown(stage, true);
  stage.crash(a);
  expectRejoin(stage, a, old);
  stage.expectValue(2, [a, b, c]);
};

/** C's endpoint has told it that it leads. */
const falseView: Schedule = (set) => {
  const stage = setServingStage(set);
  setEndpointsDown(stage, true);
  const disk = stage.crash(c);
  assert(disk.storedView !== null);
  disk.storedView = { view: { ...disk.storedView.view, leader: memberAt(c) }, isMisleading: true };
  stage.start(c, disk);
  checkServesWithoutChain(stage.world, stage.world.hosts.slice(c));
  setEndpointsDown(stage, false);
  stage.untilWell();
  stage.expectValue(1, [a, b, c]);
};

export const restartSchedules: Readonly<Record<string, Schedule>> = {
  "all members restart one after another while no endpoint responds": allRestart,
  "a former leader restarts from an old disk while no endpoint responds": oldDisk,
  "a member restarts from a false view while no endpoint responds": falseView,
};
