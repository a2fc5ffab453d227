/** Scenarios in which other holders run members: late always, and at some moment of a run down or leaving. */
import { expect } from "vitest";
import { listAllowedEntries } from "../../../../scripts/deploymentState/membership.ts";
import { createRandom } from "../../../../scripts/lib/random.ts";
import { hashFile } from "../../../../scripts/local/rehearsal/phalaMeasuredFile.ts";
import { newerImage } from "../../../../scripts/local/rehearsal/simulatedImages.ts";
import { readErrors, readMultisigCall } from "../bed/advice.ts";
import type { DeployBed } from "../bed/deployBed.ts";
import {
  holderNames,
  resetWithHolders,
  retireHolderMember,
  updateHolderMember,
} from "../bed/holders.ts";
import type { RunResult } from "../bed/process.ts";

export type HolderScenario = ReturnType<typeof drawHolderScenario>;

const runsMax = 10;
const sizes = [
  { members: 2, holders: 3 },
  { members: 2, holders: 3 },
  { members: 3, holders: 1 },
  { members: 3, holders: 2 },
];

export function drawHolderScenario(seed: number) {
  const random = createRandom(seed).fork(3);
  const { members, holders } = random.pick(sizes);
  const wish = random.pick([
    ["--release", "1.1.0"],
    ["--release", "1.1.0"],
    ["--release", "1.1.0", "--prune"],
    ["--move-to-os-image", newerImage.hash],
    ["--remove", "node1", "--members", `${members}`],
  ]);
  const mishap = {
    name: random.pick(holderNames.slice(0, holders)),
    kind: random.pick(["down", "down", "leaving", "none"]),
    /** A text that the run prints; null is before the first run. */
    after: random.pick([null, null, "Contract", " restarts", "is healthy again", "Removal from"]),
  };
  return { members, holders, owner: random.pick(["account", "timelock"] as const), wish, mishap };
}

/** `deploy` never costs the quorum, and following its advice leaves all members on one allowed file. */
export async function playHolderScenario(bed: DeployBed, scenario: HolderScenario): Promise<void> {
  const { members, holders, owner, wish, mishap } = scenario;
  await resetWithHolders(bed, { members, owner }, holders);
  const gone: string[] = [];
  async function strike(): Promise<void> {
    if (mishap.kind === "down") bed.getCvm(mishap.name).stop();
    if (mishap.kind !== "leaving") return;
    await retireHolderMember(bed, mishap.name);
    gone.push(mishap.name);
  }
  if (mishap.after === null) await strike();
  // No check can see a failure between the decision to restart and its request, so that one follows the request.
  else bed.when(mishap.after, strike, mishap.after === " restarts" ? 1 : 0);
  // The holder's own mishap may cost the quorum while a member restarts. It then has to come back during the run.
  bed.when("no member serves, and some are down", () => bed.getCvm(mishap.name).start());

  let args = wish;
  for (let count = 0; count < runsMax; count += 1) {
    const run = await bed.deploy(args);
    expect(bed.world.outageCount, "a run has cost the cluster its quorum").toBe(0);
    expect(run.waitedMs, "a run waits for something that cannot happen").toBeLessThan(300_000);
    if (run.text.includes("leave out --prune")) args = args.filter((word) => word !== "--prune");
    else if (!(await followAdvice(bed, run, gone))) break;
  }
  const serving = bed.listServing().map((name) => bed.getCvm(name));
  expect(serving, "the members that serve").toHaveLength(members + holders - gone.length);
  const allowed = await listAllowedEntries(bed.chain.rpc, await bed.readContract());
  for (const { appCompose, image } of serving) {
    expect(allowed?.composeHashes, "the allowed files").toEqual([`0x${hashFile(appCompose)}`]);
    expect(image.hash === newerImage.hash).toBe(wish.includes(newerImage.hash));
  }
}

/** @returns false if the run has succeeded, and left nothing to do */
async function followAdvice(
  bed: DeployBed,
  run: RunResult,
  gone: readonly string[],
): Promise<boolean> {
  const [error] = readErrors(run);
  if (error !== undefined) {
    const [, name = ""] = /whoever runs (\w+) must repair/.exec(error) ?? expect.fail(error);
    expect(bed.listServing(), "a refusal names a false obstacle").not.toContain(name);
    bed.getCvm(name).start();
    await bed.settle();
    return true;
  }
  if (readMultisigCall(run) !== null) {
    await bed.approve(run);
    return true;
  }
  expect(run.code).toBe(0);
  const closing = run.text.slice(run.text.indexOf("\nVerification"));
  const advised = holderNames.filter((name) =>
    new RegExp(`are behind: .*${name}|${name} fails verification`).test(closing),
  );
  for (const name of advised) if (!gone.includes(name)) await updateHolderMember(bed, name);
  return advised.length > 0;
}
