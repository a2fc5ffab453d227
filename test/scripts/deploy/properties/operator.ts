/** A model operator, who types the guide's command for a wish, and from then on does only what the runs print. */
import * as AbiFunction from "ox/AbiFunction";
import { expect } from "vitest";
import { decodeData } from "../../../../node/src/lib/abiDecoding.ts";
import { timelockControllerAbi } from "../../../../scripts/contracts/timelockController.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import { computeBatchId } from "../../../../scripts/verify/timelock/operationId.ts";
import {
  isWaitingForTimelock,
  readErrors,
  readMultisigCall,
  readNextArguments,
} from "../bed/advice.ts";
import { type DeployBed, delaySeconds } from "../bed/deployBed.ts";
import type { RunResult } from "../bed/process.ts";
import { copyWorld } from "../bed/world.ts";
import { checkDelay, checkEnd, checkNewOperation, checkRun } from "./invariants.ts";
import { followAdvice } from "./obstacles.ts";
import type { BadDeploy, Scenario } from "./scenario.ts";
import { beginStory, note, type Story, strike } from "./story.ts";

const runsMax = 16;
const scheduleBatch = AbiFunction.fromAbi(timelockControllerAbi, "scheduleBatch");

/** @throws AssertionError if a property does not hold */
export async function playScenario(bed: DeployBed, scenario: Scenario): Promise<void> {
  const story = await beginStory(bed, scenario);
  if (scenario.badDeploy !== undefined) await deployBadRelease(story, scenario.badDeploy);
  await strike(story, "start");
  for (let count = 0; count < runsMax; count += 1) {
    const run = await bed.deploy(story.args, scenario.kills[count] ?? undefined);
    await checkRun(story, run);
    if (bed.listServing().length > 0) story.backup ??= await bed.backUp();
    if ((await react(story, run)) === "done") return await checkEnd(story);
  }
  expect.fail(`the advice has not reached the wish after ${runsMax} runs`);
}

/** The operator gives up at the first error, or at the kill. */
async function deployBadRelease(story: Story, badDeploy: BadDeploy): Promise<void> {
  const { bed, scenario } = story;
  const { defect, seed, isLate, kill, removal } = badDeploy;
  const badRelease = { version: "1.1.0", defect, seed };
  const args = story.args.map((word) => (word === "1.0.0" ? badRelease.version : word));
  const isUpgrade = scenario.wish === "go back";
  if (!isLate) bed.world.badRelease = badRelease;
  if (isUpgrade && scenario.owner === "timelock") await bed.approve(await bed.deploy(args));
  const run = await bed.deploy(args, kill ?? undefined);
  if (run.waitedMs >= 20 * 60_000 && isUpgrade)
    expect(run.stderr, "a timeout does not name the way back").toContain("earlier release");
  if (isUpgrade && run.code !== null && readMultisigCall(run) !== null) {
    story.removal = removal;
    if (removal === "scheduled") await bed.schedule(run);
    if (removal === "executed") {
      await bed.approve(run);
      // The defect may stop this run before it executes the removal.
      if (!(await bed.deploy(args)).text.includes("Verification")) story.removal = "scheduled";
    }
  }
  note(story, `the release ${defect}, and the operator goes back`);
  bed.world.badRelease = badRelease;
  await bed.pass(600);
  story.before = copyWorld(bed.world);
}

async function react(story: Story, run: RunResult): Promise<"done" | "again"> {
  const errors = readErrors(run);
  const isWaiting = isWaitingForTimelock(run);
  if (run.code === null) {
    if (!story.scenario.isImpatient) await story.bed.pass(600);
    await strike(story, "kill");
    return "again";
  }
  if (errors.length > 0 || (run.code !== 0 && !isWaiting)) {
    await followAdvice(story, errors);
    return "again";
  }
  story.acceptsSharing ||= story.args.includes("--share-machines");
  // Nobody sits out a delay after being told that members are lost.
  const losses = run.stderr.match(/^warning: the CVM of .*/gm);
  if (isWaiting && losses !== null) {
    await followAdvice(story, losses);
    return "again";
  }
  if (isWaiting) await waitForTimelock(story, run);
  if (isWaiting || run.text.includes("run this again")) return "again";
  if (story.postponed === null) return "done";
  story.args = story.postponed;
  story.postponed = null;
  return "again";
}

async function waitForTimelock(story: Story, run: RunResult): Promise<void> {
  const { bed, scenario } = story;
  const call = readMultisigCall(run);
  story.args = readNextArguments(run) ?? story.args;
  if (call !== null) {
    const [targets, , calls, , salt] = decodeData(scheduleBatch, call.data);
    const batch = targets.map((to, at) => ({ to, value: 0n, data: calls[at] ?? "0x" }));
    const operation = { address: call.to as Address, id: computeBatchId(batch, salt), calls };
    await checkNewOperation(story, operation);
    await bed.schedule(run);
    story.operations.push(operation);
    note(story, "the multisig sends the call");
  }
  const looksAgain = call !== null && scenario.isImpatient;
  if (!looksAgain) await checkDelay(story);
  await strike(story, "delay");
  note(story, looksAgain ? "an hour passes" : "the delay passes");
  await bed.pass(looksAgain ? 3_600 : delaySeconds);
}
