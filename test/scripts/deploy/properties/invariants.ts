/** What must hold after each run, before each delay, and in the end. */
import * as AbiFunction from "ox/AbiFunction";
import { expect } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { factory } from "../../../../scripts/contracts/factory.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { readReadySeconds } from "../../../../scripts/deploy/transactions/timelockSteps.ts";
import { readDeployment } from "../../../../scripts/deploymentState/deployment.ts";
import { listAllowedEntries } from "../../../../scripts/deploymentState/membership.ts";
import { getDeviceId } from "../../../../scripts/local/rehearsal/kms.ts";
import { hashFile } from "../../../../scripts/local/rehearsal/phalaMeasuredFile.ts";
import { newerImage } from "../../../../scripts/local/rehearsal/simulatedImages.ts";
import { hasRelease } from "../bed/badRelease.ts";
import type { Transaction } from "../bed/chain.ts";
import { listServing } from "../bed/members.ts";
import type { RunResult } from "../bed/process.ts";
import { canSpread, listKeptCvms, listUsableMachines } from "./facts.ts";
import { firstImage, type Operation, type Story } from "./story.ts";

/** The model's members need seconds for everything, and `deploy` gives up after 20 minutes. */
const waitMsMax = 15 * 60_000;
/** A token may pass from one lost member to the next. */
const repeatableSelectors = (["retire", "assign"] as const).map((name) =>
  AbiFunction.getSelector(AbiFunction.fromAbi(membershipAbi, name)),
);

export async function checkRun(story: Story, run: RunResult): Promise<void> {
  const { bed, before, repairs, size, abandoned } = story;
  const { created, transactions, outageCount } = bed.world;
  expect(run.waitedMs, "a run waits for something that cannot happen").toBeLessThan(waitMsMax);
  expect(outageCount, "a run has cost the cluster its quorum").toBe(0);
  expect(bed.roster.recoveryCount, "a recovery is declared twice").toBeLessThanOrEqual(
    repairs.recoveries,
  );

  const contract = (await readDeployment(bed.dir))?.contract ?? null;
  story.contract ??= contract;
  expect(contract, "the folder names a second contract").toBe(story.contract);
  expect(created.length, "a CVM is paid twice").toBeLessThanOrEqual(size + abandoned.size);
  const sent = transactions.slice(before.transactions.length);
  for (const [call, { length }] of Map.groupBy(sent, identifyCall)) {
    const isRepeatable = repeatableSelectors.some((selector) => call.startsWith(selector));
    const countMax = isRepeatable ? Math.max(1, repairs.replacements) : 1;
    expect(length, `a transaction is paid twice: ${call.slice(0, 74)}`).toBeLessThanOrEqual(
      countMax,
    );
  }
}

/** A second creation of the same contract has another salt, which is the first word of its data. */
function identifyCall({ to, data = "0x" }: Transaction): string {
  return to.toLowerCase() === factory.toLowerCase() ? `create ${data.slice(66)}` : `${data} ${to}`;
}

export async function checkNewOperation(story: Story, { calls }: Operation): Promise<void> {
  const scheduled = (await listPending(story)).flatMap((operation) => operation.calls);
  expect(
    calls.filter((call) => scheduled.includes(call)),
    "a scheduled call is scheduled again",
  ).toEqual([]);
}

/** Counts the delay that the operator is about to wait for. */
export async function checkDelay(story: Story): Promise<void> {
  const { bed, scenario, delays, repairs, isDelistedLate } = story;
  const servingCount = bed.listServing().length;
  if (servingCount === 0) delays.withoutService += 1;
  if (!hasWishedMembers(story)) delays.beforeWish += 1;
  const imageDelays = Number(isDelistedLate);
  // The good hash has to be allowed again, or for the first time.
  const hashDelays = Number(
    story.removal === "executed" || (scenario.wish === "create" && "badDeploy" in scenario),
  );
  // The model suspends nobody. So after a bad release, the cold start waits for a lost member, until a run advises a permit.
  const permitDelays = "badDeploy" in scenario ? repairs.replacements : 0;
  expect(delays.withoutService, "service waits for a delay too many").toBeLessThanOrEqual(
    repairs.recoveries + imageDelays + hashDelays + permitDelays,
  );
  const ownDelays = ["upgrade", "grow", "new image"].includes(scenario.wish) ? 1 : 0;
  expect(delays.beforeWish, "the wish waits for a delay too many").toBeLessThanOrEqual(
    ownDelays + repairs.recoveries + repairs.replacements + imageDelays + hashDelays,
  );

  const lacksSuccessor =
    listKeptCvms(story).filter(({ identity }) =>
      bed.roster.members.some(({ wallet }) => wallet.toLowerCase() === identity.wallet),
    ).length < scenario.members;
  if (servingCount > 0 && lacksSuccessor && (await canReplaceAtOnce(story)))
    expect.fail("a replacement waits, although an allowed machine has room");
}

export async function checkEnd(story: Story): Promise<void> {
  const { bed, scenario, before } = story;
  const contract = await bed.readContract();
  const reader = membershipReader(bed.chain.rpc, contract);
  expect(hasWishedMembers(story), "the last run succeeds without the wish").toBe(true);
  expect(bed.roster.members, "a former member is left in the contract").toHaveLength(story.size);
  expect((await reader.owner()) === bed.operator ? "account" : "timelock", "the owner").toBe(
    scenario.owner,
  );
  expect(await listPending(story), "a scheduled operation is left behind").toEqual([]);
  const hashes = new Set(listServing(bed).map(({ appCompose }) => `0x${hashFile(appCompose)}`));
  expect(
    (await listAllowedEntries(bed.chain.rpc, contract))?.composeHashes,
    "the allowed files",
  ).toEqual([...hashes]);
  if (!story.acceptsSharing)
    expect(canSpread(story, story.size, []), "members share a machine unasked").toBe(true);
  if (story.repairs.recoveries === 0 || scenario.wish === "recover")
    expect(Number(await reader.tokenCount()), "a token is paid twice").toBeLessThanOrEqual(
      bed.world.created.length,
    );
  if (scenario.mishaps.some(({ kind }) => kind === "dead host")) return;
  // A silent member cannot show whether a killed run's update has reached it, so it gets another.
  const repeatsMax = "badDeploy" in scenario ? scenario.kills.filter(Boolean).length : 0;
  for (const { id, name, bootCount, appCompose, image } of listServing(bed)) {
    const old = before.cvms.find((cvm) => cvm.id === id);
    if (old === undefined) continue;
    const changeCount =
      Number(appCompose !== old.appCompose) + Number(image.hash !== old.image.hash);
    expect(bootCount - old.bootCount, `${name} restarts too often`).toBeLessThanOrEqual(
      changeCount + repeatsMax,
    );
  }
}

function hasWishedMembers({ bed, scenario: { wish }, size }: Story): boolean {
  const serving = listServing(bed);
  return (
    serving.length === size &&
    serving.every((cvm) => hasRelease(cvm, wish === "upgrade" ? "1.1.0" : "1.0.0")) &&
    (wish !== "new image" || serving.every(({ image }) => image.hash === newerImage.hash))
  );
}

async function canReplaceAtOnce(story: Story): Promise<boolean> {
  const { bed, scenario, acceptsSharing } = story;
  const allowed = await listAllowedEntries(bed.chain.rpc, await bed.readContract());
  const machines = listUsableMachines(story).filter((name) =>
    allowed?.devices.includes(getDeviceId(name)),
  );
  const hasImage = [firstImage, newerImage].some(
    (image) =>
      allowed?.osImages.includes(image.hash) && bed.world.conditions.listedImages.has(image.name),
  );
  return (
    hasImage &&
    machines.length > 0 &&
    (acceptsSharing || canSpread(story, scenario.members, machines))
  );
}

async function listPending({ bed, operations }: Story): Promise<readonly Operation[]> {
  const times = await Promise.all(operations.map((one) => readReadySeconds(bed.chain.rpc, one)));
  return operations.filter((_, at) => times[at] !== null);
}
