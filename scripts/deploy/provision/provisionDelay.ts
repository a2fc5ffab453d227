/**
 * Keeps new members from waiting for the owner's timelock more than they must. A member that needs nothing of a waiting
 * operation joins at once. For any other, the operation also allows the spare machines, so that one delay is enough even
 * if its machine is full by then.
 */

import type { Bytes32 } from "../../deploymentState/deployment.ts";
import { printError } from "../../lib/terminal.ts";
import { serializeAppCompose } from "../../release/appCompose.ts";
import { computeComposeHash } from "../../release/composeHash.ts";
import { hasBootedWithSecrets } from "../cvms/bootRecords.ts";
import { chooseImage } from "../cvms/placement.ts";
import type { Machine, Placement } from "../cvms/provider.ts";
import type { Rollout } from "../cvms/rollout.ts";
import { planChain } from "../plan/chainPlan.ts";
import type { EarlyAdmission, ProvisionPlan } from "./provisionPlan.ts";

export async function planAroundDelay(plan: ProvisionPlan): Promise<ProvisionPlan> {
  const { run, chain } = plan;
  const { operation, owner, phase } = chain;
  if (operation?.address !== owner || operation.state === "ready" || phase.name !== "plan")
    return plan;
  const early = await planEarlyAdmission(plan);
  const spares = operation.state === "unscheduled" ? chooseSpares(plan, early) : [];
  if (spares.length === 0) return { ...plan, early };
  const device = [...(plan.choices.device ?? []), ...spares.flatMap((spare) => spare.device ?? [])];
  const choices = { ...plan.choices, device };
  return { ...plan, early, spares, choices, chain: await planChain(run, { ...phase, choices }) };
}

/** Only the run that first places a member adds spares, because later ones must find the same operation again. */
function chooseSpares(
  { run, chain, previous, placements, rollout }: ProvisionPlan,
  early: EarlyAdmission | null,
): readonly Machine[] {
  const { devices } = chain.deployment;
  const isFirstToWait = ({ member }: Placement) =>
    previous?.hosting?.members[member] === undefined && !early?.newcomers.includes(member);
  if (devices === "any" || run.options.device.length > 0 || !placements.some(isFirstToWait))
    return [];
  const known = [...devices, ...chain.allowed.devices];
  return rollout.machines.filter(({ device }) => device !== null && !known.includes(device));
}

/** A member may be lost while an upgrade waits. Its successor gets the present file and image, and is upgraded with the others. */
async function planEarlyAdmission(plan: ProvisionPlan): Promise<EarlyAdmission | null> {
  const { run, chain, existing } = plan;
  if (run.recovery !== undefined) return null;
  const placements = plan.placements
    .filter(({ member }) => chain.membersWithTokens.includes(member))
    .flatMap((placement) => toAllowedPlacement(plan, placement) ?? []);
  const canBoot = [...existing.map(({ name }) => name), ...placements.map(({ member }) => member)];
  const newcomers = plan.newcomers.filter(
    (name) => canBoot.includes(name) && chain.membersWithTokens.includes(name),
  );
  const rollout = newcomers.length === 0 ? null : await withAllowedFile(plan);
  return rollout && { rollout, placements, newcomers };
}

function toAllowedPlacement(
  { run, chain: { allowed, deployment }, existing }: ProvisionPlan,
  placement: Placement,
): Placement | null {
  const { machine, image: wanted } = placement;
  const { requestedDevices = [], osImages, formerOsImages = [] } = deployment;
  // A VMM does not report its device, which may be any that is not allowed yet.
  const isInUse = existing.some(({ cvm }) => cvm.machine === machine.name);
  const unreported = isInUse ? [] : requestedDevices;
  const needed = machine.device === null ? unreported : [machine.device];
  if (!needed.every((device) => allowed.devices.includes(device))) return null;
  const isAllowed = (hash: Bytes32) => allowed.osImages.includes(hash);
  if (isAllowed(wanted.hash)) return placement;
  if (run.options.osImage.includes(wanted.hash)) return null;
  const image = chooseImage(machine, [...formerOsImages, ...osImages].filter(isAllowed));
  return image !== null && isAllowed(image.hash) ? { ...placement, image } : null;
}

/** @returns null if the upgrade also changes the members' secrets, which then do not suit the present file */
async function withAllowedFile({
  rollout,
  chain,
  existing,
  choices,
}: ProvisionPlan): Promise<Rollout | null> {
  const { composeHashes: allowed } = chain.allowed;
  if (allowed.includes(rollout.composeHash)) return rollout;
  for (const { name, cvm, variables, url } of existing) {
    const { composeHash, state } = cvm;
    if (state !== "running" || !allowed.includes(composeHash)) continue;
    if (!(await hasBootedWithSecrets({ ...rollout, composeHash }, name, variables, url))) continue;
    const appCompose = serializeAppCompose(await rollout.provider.fetchFile(cvm));
    // Phala Cloud copies the file by its hash. A VMM boots the text that it is sent.
    const isSame = `0x${computeComposeHash(Buffer.from(appCompose))}` === composeHash;
    if (isSame || choices.hosting.provider === "phala")
      return { ...rollout, appCompose, composeHash };
  }
  printError(
    "warning: the new member waits for the upgrade, because no member is known to run an allowed file with this run's secrets. To admit it now, pass the earlier release, values and secrets",
  );
  return null;
}
