/** The phases of a run with a provider that change the contract and the members. `provision.ts` has their order. */

import { membershipReader } from "../../contracts/membership.ts";
import type { Address, Bytes32 } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";
import { printError, printLine, printPhase } from "../../lib/terminal.ts";
import { awaitHealth, awaitResponse, requireStart } from "../cvms/awaitMember.ts";
import { storeSecrets } from "../cvms/defaults.ts";
import { recordEnvironment } from "../cvms/memberEnvironment.ts";
import { fetchMemberState } from "../cvms/memberState.ts";
import { awaitWallet, createCvm } from "../cvms/newMembers.ts";
import { observeOutage } from "../cvms/observeCluster.ts";
import { isCrowded } from "../cvms/placement.ts";
import type { Image } from "../cvms/provider.ts";
import { updateMembers } from "../cvms/rollingRestart.ts";
import { listMembers } from "../cvms/rollout.ts";
import { changeImage, updateMember } from "../cvms/updateMember.ts";
import { HopelessError, waitUntilSolved } from "../cvms/wait.ts";
import { finishImageMove } from "../plan/apps.ts";
import { listSeats } from "../plan/invitations.ts";
import { fetchAttestation, readAllowedIssuers } from "../plan/running.ts";
import { type Holders, readHolders } from "./provisionHolders.ts";
import type { ProvisionPlan } from "./provisionPlan.ts";
import { type Progress, saveHosting, sendTransactions } from "./provisionProgress.ts";
import { proveBackup } from "./provisionRestore.ts";

type Newcomer = { readonly name: string; readonly url: string; readonly wallet: Address };

/** Time enough for the members to read the request, and to elect another leader. */
const removalMsMax = 5 * 60_000;

export async function tryBackup(progress: Progress): Promise<void> {
  const { run, chain } = progress.plan;
  if (run.recovery === undefined || !chain.declaresRecovery) return;
  printPhase("Trial of the backup");
  await sendTransactions(progress, { name: "trial" });
  await updateNewcomers(progress.plan, (image) => isAllowedInTrial(progress.plan, image));
  await proveBackup(progress, run.recovery.plan.source);
}

export async function prepareContract(progress: Progress): Promise<"mined" | "delayed"> {
  const { run, secrets } = progress.plan;
  printPhase("Contract");
  await storeSecrets(run.options.dir, secrets);
  return await sendTransactions(progress, { name: "contract" });
}

/**
 * A cluster that is down gets its new file first, because a change of members needs a leader, and a delay takes days.
 *
 * @returns false if its nodes have stopped, and nothing can be done for them before the delay has passed
 */
export async function repairEarly(
  { plan, choices, chain }: Progress,
  outcome: "mined" | "delayed",
): Promise<boolean> {
  const { rollout, newcomers, outdated, deployment } = plan;
  const isDelayed = outcome === "delayed";
  const mayBlock = isDelayed ? outdated.length > 0 : newcomers.length + deployment.lost.length > 0;
  const members = Object.entries(choices.hosting.members);
  const placed = Object.fromEntries(members.filter(([name]) => deployment.members[name]));
  const states =
    mayBlock && Object.keys(placed).length > 0 && (await observeOutage(rollout, placed));
  if (!states) return true;
  if (isDelayed && !chain.allowed.composeHashes.includes(rollout.composeHash)) {
    printError(
      "warning: no member serves, and this release cannot repair that before the timelock's delay has passed, because the contract " +
        "does not allow its compose hash. Only a release and values whose hash is still allowed can be deployed at once",
    );
    return states.every(({ wallet }) => wallet !== null);
  }
  if (outdated.some(({ name }) => Object.hasOwn(placed, name))) printPhase("Repair");
  await updateMembers(rollout, placed);
  if (!isDelayed) await awaitRemovals(plan);
  return true;
}

/** While the timelock delays an operation, this admits the newcomers that do not need it. */
export async function admitEarly(progress: Progress): Promise<void> {
  const { early } = progress.plan;
  if (early === null) return;
  const part = { ...progress, plan: { ...progress.plan, ...early, imageChanges: new Map() } };
  const outcome = await admitNewcomers(part, await bootNewcomers(part));
  progress.choices = part.choices;
  progress.chain = part.chain;
  progress.wait = part.wait;
  for (const name of early.newcomers) {
    await awaitHealth(early.rollout, part.choices.hosting.members, name);
    printLine(`  ${name} serves`);
  }
  if (outcome === "mined")
    throw new Error("the timelock's delay has ended meanwhile, so the rest needs a new plan");
}

/** One at a time, so that a file that does not boot costs only one CVM. */
export async function bootNewcomers(progress: Progress): Promise<readonly Newcomer[]> {
  const { plan } = progress;
  const { rollout, placements, newcomers } = plan;
  if (newcomers.length > 0) printPhase("CVMs");
  await updateNewcomers(
    plan,
    (image) => !plan.chain.declaresRecovery || !isAllowedInTrial(plan, image),
  );
  const booted: Newcomer[] = [];
  for (const name of rollout.members) {
    const placement = placements.find(({ member }) => member === name);
    if (placement !== undefined) {
      await createCvm(rollout, progress.choices.hosting.members, placement, (members) =>
        saveHosting(progress, { members }),
      );
    }
    if (newcomers.includes(name))
      booted.push({
        name,
        ...(await awaitWallet(rollout, progress.choices.hosting.members, name)),
      });
  }
  return booted;
}

export async function admitNewcomers(
  progress: Progress,
  newcomers: readonly Newcomer[],
): Promise<"mined" | "delayed"> {
  if (newcomers.length === 0) return "mined";
  const { plan } = progress;
  printPhase("Admission");
  if (plan.chain.waitsForToken) await awaitRemovals(plan);
  progress.choices = {
    ...progress.choices,
    member: Object.fromEntries(newcomers.map(({ name, wallet }) => [name, wallet])),
    ...(progress.chain.deployment.devices === "any"
      ? { anyDevice: false, device: await fetchDevices(plan, newcomers) }
      : {}),
  };
  return await sendTransactions(progress, { name: "admission" });
}

export async function upgradeMembers({ plan, choices }: Progress): Promise<void> {
  const { rollout, newcomers, outdated } = plan;
  const imageChanges = new Map(
    [...plan.imageChanges].filter(([name]) => !newcomers.includes(name)),
  );
  if (imageChanges.size === 0 && outdated.every(({ name }) => newcomers.includes(name))) return;
  printPhase("Upgrade");
  await awaitRemovals(plan);
  await updateMembers(rollout, choices.hosting.members, imageChanges);
}

export async function awaitService({ plan, choices }: Progress): Promise<void> {
  const { rollout, deployment } = plan;
  const placed = choices.hosting.members;
  // The members may be waiting for one that is lost or stopped, as they do in a cold start.
  const lost = (rollout.loss?.members ?? []).map(({ name }) => name);
  for (const name of new Set([...lost, ...rollout.members]))
    await awaitResponse(rollout, placed, name);
  for (const name of rollout.members) await awaitHealth(rollout, placed, name);
  // The operator deletes a removed member's CVM next.
  if (deployment.lost.length > 0 || plan.chain.deployment.invited) await awaitRemovals(plan);
  for (const member of await listMembers(rollout, placed))
    if (!member.isOutdated && !member.isRetired) await recordEnvironment(rollout, member);
}

/** The cluster serves meanwhile, so the run goes on if a timelock delays this. */
export async function removeFormerEntries(progress: Progress): Promise<Holders> {
  const { run, chain, rollout, isPruning, formerHashes, formerImages } = progress.plan;
  if (chain.apps.keepsImages) await finishImageMove(run.options.dir);
  // Holders may have updated their members, or lost them, since the plan.
  const entries = [...formerHashes, ...formerImages, ...progress.plan.holders.kept];
  const holders = await readHolders(run, progress.chain.deployment, rollout.composeHash, entries);
  if (!isPruning && formerImages.length === 0) return holders;
  printPhase("Removal from the allowlists");
  await sendTransactions(progress, { name: "removal", isPruning, kept: holders.kept });
  return holders;
}

/** Any other image is allowed only together with the declaration, and would not boot before it. */
function isAllowedInTrial({ chain }: ProvisionPlan, { hash }: Image): boolean {
  return chain.signer?.address === chain.owner || chain.allowed.osImages.includes(hash);
}

/** These are not members yet, so the cluster does not notice their restarts. */
async function updateNewcomers(
  { rollout, choices, newcomers, imageChanges }: ProvisionPlan,
  isDue: (image: Image) => boolean,
): Promise<void> {
  const placed = choices.hosting.members;
  for (const member of await listMembers({ ...rollout, members: newcomers }, placed)) {
    const image = imageChanges.get(member.name);
    if (image !== undefined && isDue(image)) await changeImage(rollout, placed, member, image);
    if (member.isOutdated) await updateMember(rollout, placed, member);
  }
}

/** A member that is being removed still has its token and counts for the quorum, so no other one may restart yet. */
async function awaitRemovals({ run: { rpc }, deployment }: ProvisionPlan): Promise<void> {
  const sinceMs = performance.now();
  await waitUntilSolved("the leader", async () => {
    const { members } = await membershipReader(rpc, deployment.contract).membership();
    const former = members.find(
      ({ wallet, revoked }) => revoked || deployment.lost.some((lost) => lost === wallet),
    );
    if (former === undefined) return null;
    const problem = `it has not removed ${former.wallet} yet`;
    if (performance.now() - sinceMs < removalMsMax) return problem;
    const states = await Promise.all(members.map(({ endpoint }) => fetchMemberState(endpoint)));
    if (states.some((state) => state.problem === null)) return problem;
    const reason = states.find(({ bootKey }) => bootKey !== null)?.problem ?? "none responds";
    throw new HopelessError(
      `no member serves, so none can remove ${former.wallet}: ${reason}. If they wait for that member, permit a cold start without it, as in docs/operate/recover.md`,
    );
  });
}

/** From quotes that nobody has verified yet. A wrong device would keep its member from joining, and fail `verify`. */
async function fetchDevices(
  { run: { rpc, options }, deployment, choices }: ProvisionPlan,
  members: readonly { readonly name: string; readonly url: string }[],
): Promise<readonly Bytes32[]> {
  const issuers = await readAllowedIssuers(rpc, deployment.contract);
  const devices: Bytes32[] = [];
  for (const { name, url } of members) {
    await waitUntilSolved(name, async () => {
      const { measurements } = await fetchAttestation({ endpoint: url }, issuers);
      if ("unknown" in measurements) {
        const state = await fetchMemberState(url);
        requireStart(options, { member: { name, isOutdated: false }, state });
        return state.problem ?? measurements.unknown;
      }
      devices.push(measurements.deviceId);
      return null;
    });
  }
  const crowded = devices.find((device) =>
    isCrowded(
      devices.filter((one) => one === device).length,
      members.length + listSeats(deployment).length,
    ),
  );
  if (crowded === undefined || choices.hosting.sharesMachines) return [...new Set(devices)];
  throw new UsageError(
    `several of your hosts are the same device, ${crowded}, and the cluster would stop with it: ` +
      "pass --share-machines, or delete the CVMs and use other hosts with another --dir",
  );
}
