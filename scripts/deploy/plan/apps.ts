/**
 * An app signs in only from an OS image that the cluster's contract allows. The chain does not show which image an app
 * runs, so the image that the members leave stays allowed while any app may need it.
 */
import * as AbiFunction from "ox/AbiFunction";
import { workloadsAbi } from "../../../node/src/chain/abi/workloads.abi.ts";
import { createViewCalls } from "../../../node/src/chain/contract/viewCalls.ts";
import { readWorkloads, workloadsContract } from "../../../node/src/chain/contract/workloads.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { decodeData } from "../../../node/src/lib/abiDecoding.ts";
import { permitHolder } from "../../../node/src/stateMachine/etcd/reservedNames.ts";
import { membershipReader } from "../../contracts/membership.ts";
import {
  type Address,
  type Bytes32,
  type Deployment,
  readDeployment,
  writeDeployment,
} from "../../deploymentState/deployment.ts";
import { readController } from "../../verify/audit/readContractFacts.ts";
import { decodeCall } from "../../verify/timelock/describeCall.ts";
import type { PendingOperations } from "../../verify/timelock/pendingTypes.ts";
import { union } from "../chooseDeployment.ts";
import type { DeployOptions } from "../options.ts";
import type { DesiredState } from "./planTypes.ts";

export type Apps = {
  /** The workloads with a role, each as APP_ID/COMPOSE_HASH. */
  readonly granted: readonly string[];
  /** Whether only `--remove-os-image` may remove an image. */
  readonly keepsImages: boolean;
};

export const noApps: Apps = { granted: [], keepsImages: false };

const allow = AbiFunction.fromAbi(workloadsAbi, "allow");

/**
 * Under a timelock, images are kept even without a grant. One may be pending, or be scheduled while the removal waits, and
 * a workload that root has created would stay locked out for the whole delay.
 *
 * @throws ChainError, RpcRefusal
 */
export async function readApps(
  rpc: Endpoint,
  { contract, timelock }: DesiredState["deployment"],
): Promise<Apps> {
  const roles = await readWorkloads(createViewCalls(rpc, workloadsContract), contract, "latest");
  const granted = toWorkloads(roles.map(({ user }) => user));
  if (granted.length > 0 || timelock !== undefined) return { granted, keepsImages: true };
  const owner = (await membershipReader(rpc, contract).owner()) as Address;
  return { granted, keepsImages: (await readController(rpc, owner)).kind === "timelock" };
}

/** A pruning removes only the images that the members are leaving, because any other one may be an app's. */
export function chooseRemovedImages(
  { prune, removeOsImage = [] }: Pick<DeployOptions, "prune" | "removeOsImage">,
  { formerOsImages = [] }: Deployment,
  { keepsImages }: Apps,
): readonly Bytes32[] {
  return union(removeOsImage, prune && !keepsImages ? formerOsImages : []);
}

/** The workloads whose grants wait in a timelock. */
export function listPendingGrants(
  contract: Address,
  pending: PendingOperations | null,
): readonly string[] {
  const users = (pending?.operations ?? [])
    .flatMap(({ state, calls }) => (state === "expired" ? [] : (calls ?? [])))
    .filter(({ to, data }) => to === workloadsContract && decodeCall([allow], data) !== null)
    .map(({ data }) => decodeData(allow, data))
    .filter(([cluster]) => cluster.toLowerCase() === contract)
    .map(([, appId, composeHash]) => `${appId.slice(2)}/${composeHash.slice(2)}`.toLowerCase());
  return toWorkloads(users);
}

/** The folder forgets the former images, so that no later pruning removes one that was kept. */
export async function finishImageMove(dir: string): Promise<void> {
  const saved = await readDeployment(dir);
  if (saved?.formerOsImages === undefined) return;
  await writeDeployment(dir, { ...saved, formerOsImages: undefined });
}

function toWorkloads(users: readonly string[]): readonly string[] {
  return [...new Set(users)].filter((user) => user !== permitHolder);
}
