import { expect, test } from "vitest";
import { createRandom } from "../../scripts/lib/random.ts";
import { checkMajorityServes, disconnectMinority, drawMinority } from "./minority.ts";
import { setStage } from "./stage.ts";

/** The smaller part has the leader and one other member. */
test.each([20, 500, 2_000])(
  "three members of five serve soon after a partition, with blocks of %i ms",
  (blockMs) => {
    const stage = setStage(5, { blockMs });
    const { hosts, chain } = stage.world;
    const { mandate } = chain.head();
    stage.part([0, 1], [2, 3, 4]);
    checkMajorityServes(stage.world, hosts.slice(0, 2), 100);
    expect(chain.head().mandate).toBeGreaterThan(mandate);
  },
);

const drawn = [15, 16, 17, 10, 11, 12, 13, 14];

test.each(drawn)(
  "a majority serves whichever minority is unreachable, and for whatever reason: seed %i",
  (seed) => {
    const random = createRandom(seed);
    const memberCount = random.pick([3, 4, 5, 6, 7]);
    const blockMs = random.pick([20, 500, 2_000]);
    const stage = setStage(memberCount, { seed, blockMs, confirmations: random.integer(1, 4) });
    const minority = drawMinority(stage.world, random);
    expect(minority).not.toEqual([]);
    const bringBack = disconnectMinority(stage.world, minority, random);
    checkMajorityServes(stage.world, minority, 60);
    bringBack();
    stage.untilWell();
  },
);
