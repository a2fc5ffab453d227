/**
 * `deploy --phala` on bad days that are drawn from seeds. Following the printed advice reaches the wish, and each refusal on
 * the way names a true obstacle. properties/invariants.ts has the other properties.
 */
import { test } from "vitest";
import { describeError } from "../../../scripts/lib/failure.ts";
import { seed as firstSeed, readWholeNumber } from "../../support/seed.ts";
import { useDeployBed } from "./bed/deployBed.ts";
import { drawHolderScenario, playHolderScenario } from "./properties/holders.ts";
import { playScenario } from "./properties/operator.ts";
import { drawScenario, drawWayBack, type Scenario } from "./properties/scenario.ts";

const bed = await useDeployBed();
/** Each has found a fault. A change to `drawScenario` gives them other meanings, so choose them again then. */
const keptSeeds = [
  4, // Under a timelock, a replacement waited for a removal that it never sent.
  30, // The quorum was lost while an upgrade waited, and the recovery was refused.
  97, // The image was delisted while a growth waited, whose calls were then scheduled again.
  196, // A machine filled up during the delay, and the scheduled recovery had to be cancelled.
  286, // A recovery waited for the CVMs on dead hosts.
  721_123, // A new cluster waited for a lost member, and the run blamed another one.
  721_138, // A removal waited for a leader, while the members waited for the lost one.
];
const seedCount = readWholeNumber("DEPLOY_SEEDS", 8);
const newSeeds = Array.from({ length: seedCount }, (_, at) => firstSeed + at);

test.each([...new Set([...newSeeds, ...keptSeeds])])(
  "deploy's advice reaches the wish of seed %i.",
  (seed) => play(seed, drawScenario(seed)),
);

test.each(newSeeds)("deploy takes back the bad release of seed %i.", (seed) =>
  play(seed, drawWayBack(seed)),
);

test.each(newSeeds)("deploy keeps the quorum beside the holders of seed %i.", (seed) => {
  const scenario = drawHolderScenario(seed);
  return explain(seed, scenario, playHolderScenario(bed, scenario));
});

function play(seed: number, scenario: Scenario): Promise<void> {
  return explain(seed, scenario, playScenario(bed, scenario));
}

async function explain(seed: number, scenario: object, playing: Promise<void>): Promise<void> {
  await playing.catch((cause: unknown) => {
    const hint = `Repeat it with FUZZ_SEED=${seed}, and add -t "seed ${seed}\\." to skip the others.`;
    const parts = [describeError(cause), hint, JSON.stringify(scenario), ...bed.transcript];
    throw new Error(parts.join("\n\n"), { cause });
  });
}
