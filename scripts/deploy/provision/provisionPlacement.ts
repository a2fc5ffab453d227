/** Collects from the folder, the contract and the provider all that decides where new members run. */

import { membershipReader } from "../../contracts/membership.ts";
import {
  type Address,
  type Bytes32,
  type Deployment,
  readDeployment,
} from "../../deploymentState/deployment.ts";
import { readAllowlists, readMembership } from "../../deploymentState/membership.ts";
import { readController } from "../../verify/audit/readContractFacts.ts";
import { findDeadMachines } from "../cvms/lostMembers.ts";
import { type DelayedOwner, hasAcceptedSharing, type PlacementRequest } from "../cvms/placement.ts";
import type { Cvm } from "../cvms/provider.ts";
import type { ProvisionOptions } from "../options.ts";
import { listSeats } from "../plan/invitations.ts";
import { findRemovedDevices } from "../plan/removedDevices.ts";
import type { Run } from "../run.ts";

type Stock = Pick<PlacementRequest, "machines" | "placed"> & { readonly cvms: readonly Cvm[] };

export async function buildPlacementRequest(
  run: Run<ProvisionOptions>,
  draft: Deployment,
  { machines, placed, cvms }: Stock,
): Promise<PlacementRequest> {
  const { dir, shareMachines, device, invite = {}, revoke = [] } = run.options;
  const seats = new Set([...listSeats(draft).map(([name]) => name), ...Object.keys(invite)]);
  const members = Object.keys(draft.members);
  const newcomers = members.filter((name) => draft.members[name] === null);
  const booting = newcomers.flatMap((name) => placed[name]?.cvm ?? []);
  const isHandover = (run.options.timelock ?? run.options.governed) !== undefined;
  return {
    members,
    invitedCount: [...seats].filter((name) => !revoke.includes(name)).length,
    placed,
    machines,
    osImages: draft.osImages,
    // In a recovery, only the folder still has the old members.
    shareMachines: shareMachines ?? hasAcceptedSharing(await readDeployment(dir)),
    deadMachines: findDeadMachines(cvms, booting),
    // A handover names spare machines.
    chosenDevices: isHandover ? [] : device,
    removedDevices: newcomers.length === 0 ? [] : await readRemovedDevices(run, draft),
    delayedOwner: newcomers.length === 0 ? null : await readDelayedOwner(run, draft),
  };
}

async function readRemovedDevices(
  { rpc, options }: Run,
  draft: Deployment,
): Promise<readonly Bytes32[]> {
  const { contract, creation, devices } = draft;
  if (contract === null || creation !== undefined || devices === "any") return [];
  const query = { composeHashes: [], devices, osImages: [], wallets: [] };
  const membership = await readMembership(rpc, contract, query);
  return await findRemovedDevices(rpc, { ...draft, contract }, membership, options.device);
}

/** @returns null if a new machine needs no delay */
async function readDelayedOwner(
  { rpc, recovery }: Run,
  { contract, creation, devices, members, hosting }: Deployment,
): Promise<DelayedOwner | null> {
  if (contract === null || creation !== undefined || devices === "any") return null;
  const owner = (await membershipReader(rpc, contract).owner()) as Address;
  if ((await readController(rpc, owner)).kind !== "timelock") return null;
  const allowed = await readAllowlists(rpc, contract, { composeHashes: [], devices, osImages: [] });
  const isPlanned = Object.keys(members).some((name) => name in (hosting?.members ?? {}));
  const recoveryRule = isPlanned ? "refused" : "welcome";
  return {
    allowed: allowed.devices,
    requested: devices,
    otherMachines: recovery === undefined ? "avoided" : recoveryRule,
  };
}
