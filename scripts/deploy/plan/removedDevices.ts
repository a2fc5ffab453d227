/**
 * Keeps `deploy` from undoing the owner's `removeDevice`. The folder lists all devices that it has ever wanted, and marks
 * those that it has not seen allowed yet. Any other one that the contract lacks was removed, perhaps because it was stolen.
 */

import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  type Bytes32,
  listDevices,
  readDeployment,
  writeDeployment,
} from "../../deploymentState/deployment.ts";
import type { Allowlists, Membership } from "../../deploymentState/membership.ts";
import { listPending } from "../../verify/timelock/listPending.ts";
import { isUndeclared } from "../recovery/recoverySteps.ts";
import type { DesiredState } from "./planTypes.ts";

/**
 * @param named the devices that this run asks for
 * @throws ChainError, RpcRefusal
 */
export async function findRemovedDevices(
  rpc: Endpoint,
  deployment: DesiredState["deployment"],
  membership: Membership,
  named: readonly Bytes32[],
): Promise<readonly Bytes32[]> {
  const { contract, devices, requestedDevices = [] } = deployment;
  const hasStarted = membership.mandate > 0 || membership.recovery !== undefined;
  if (devices === "any" || membership.allowAnyDevice || !hasStarted) return [];
  const wanted = [...membership.devices, ...requestedDevices, ...named];
  const missing = listDevices(deployment).filter((device) => !wanted.includes(device));
  if (missing.length === 0) return [];
  // Releases before 0.6.0 did not mark their requests.
  if (hasUnmarkedRecovery(deployment, membership)) return [];
  const { operations } = await listPending([rpc], { contract });
  const calls = operations.flatMap(({ calls, state }) =>
    state === "expired" ? [] : (calls ?? []),
  );
  return missing.filter((device) => {
    const addition = AbiFunction.encodeData(membershipAbi, "addDevice", [device]);
    return !calls.some(({ to, data }) => to === contract && data === addition);
  });
}

/** Its operation has all missing devices, even if the endpoint no longer shows the events of its calls. */
function hasUnmarkedRecovery(
  deployment: DesiredState["deployment"],
  membership: Membership,
): boolean {
  const { hosting, recovery, delayedTokens } = deployment;
  const isWaiting =
    recovery?.unfinished?.operation !== undefined && isUndeclared(deployment, membership);
  return isWaiting && hosting !== undefined && delayedTokens === undefined;
}

/** Adds the devices that the plan leaves out, and marks in the deployment those that it requests. */
export async function withDeviceStates(
  rpc: Endpoint,
  desired: DesiredState,
  membership: Membership,
  named: readonly Bytes32[],
): Promise<DesiredState> {
  const { deployment } = desired;
  const { devices, creation } = deployment;
  if (devices === "any" || creation !== undefined) return desired;
  const removedDevices = await findRemovedDevices(rpc, deployment, membership, named);
  const settled = [...membership.devices, ...removedDevices];
  const requested = listDevices(deployment).filter((device) => !settled.includes(device));
  const requestedDevices = requested.length === 0 ? undefined : requested;
  return { ...desired, deployment: { ...deployment, requestedDevices }, removedDevices };
}

export async function finishDeviceRequests(dir: string, allowed: Allowlists): Promise<void> {
  const saved = await readDeployment(dir);
  if (saved?.requestedDevices === undefined) return;
  const left = saved.requestedDevices.filter((device) => !allowed.devices.includes(device));
  if (left.length === saved.requestedDevices.length) return;
  await writeDeployment(dir, { ...saved, requestedDevices: left.length === 0 ? undefined : left });
}

export function describeRemovedDevices({ removedDevices = [] }: DesiredState): readonly string[] {
  return removedDevices.map(
    (device) =>
      `the contract does not allow this folder's device ${device}, so it counts as removed by the owner. Only naming it with --device allows it again`,
  );
}
