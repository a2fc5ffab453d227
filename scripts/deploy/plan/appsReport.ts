/** What a plan means for the apps that use the cluster. */
import { isDeepStrictEqual } from "node:util";
import { isAnyVersionUser } from "../../../node/src/stateMachine/etcd/anyVersion.ts";
import type { Bytes32 } from "../../deploymentState/deployment.ts";
import { listPendingGrants } from "./apps.ts";
import type { ChainPlan } from "./chainPlan.ts";

/** `--json` prints this type. */
type AppEffects = {
  /** Workloads, each as APP_ID/COMPOSE_HASH. */
  readonly granted: readonly string[];
  readonly pending: readonly string[];
  /** If false, further grants may be pending. */
  readonly isComplete: boolean;
  /** Whether the members get another compose hash or OS image. */
  readonly changesCode: boolean;
  /** Whether the contract gets its first OS image, and so stops allowing all others. */
  readonly pinsOsImages: boolean;
  readonly keptOsImages: readonly Bytes32[];
  readonly removedOsImages: readonly Bytes32[];
  /** The values of `--remove-os-image` that the contract does not list. */
  readonly unlistedOsImages: readonly Bytes32[];
};

/** With a provider, a run does more than its first transactions show. */
type WholeRun = { readonly removedImages: readonly Bytes32[]; readonly updatesFiles: boolean };

export function findAppEffects(plan: ChainPlan, run?: WholeRun): AppEffects {
  const { deployment, apps, allowed, pendingOperations, isDeployed } = plan;
  const { contract, osImages, formerOsImages = [] } = deployment;
  const { removedImages = [] } = run ?? plan.desiredState;
  const isAllowed = (hash: Bytes32) => allowed.osImages.includes(hash);
  const changesImage = formerOsImages.length > 0 || !osImages.every(isAllowed);
  const { isComplete = true, operations = [] } = pendingOperations ?? {};
  return {
    granted: apps.granted,
    pending: listPendingGrants(contract, pendingOperations),
    isComplete: isComplete && operations.every(({ calls }) => calls !== null),
    changesCode: isDeployed && (changesImage || changesFile(plan) || run?.updatesFiles === true),
    pinsOsImages: isDeployed && !allowed.restrictsOsImages && osImages.length > 0,
    keptOsImages: formerOsImages.filter(
      (hash) => apps.keepsImages && isAllowed(hash) && !removedImages.includes(hash),
    ),
    removedOsImages: removedImages.filter(isAllowed),
    unlistedOsImages: removedImages.filter((hash) => !isAllowed(hash)),
  };
}

export function formatAppEffects(effects: AppEffects): readonly string[] {
  const { granted, pending, changesCode, pinsOsImages, removedOsImages, unlistedOsImages } =
    effects;
  const unlisted = unlistedOsImages.map(
    (hash) => `The contract does not list the OS image ${hash}.`,
  );
  const lockOuts = [
    ...(pinsOsImages ? ["an OS image that the contract does not list"] : []),
    ...removedOsImages.map((hash) => `the OS image ${hash}`),
  ].map(
    (image) =>
      `This locks out every app on ${image} within an hour, also one that root has created as a user.`,
  );
  if (!changesCode && lockOuts.length === 0) return unlisted;
  const apps = [
    ...granted.map((user) => `  ${describeWorkload(user)}`),
    ...pending.map((user) => `  ${describeWorkload(user)} (pending in the timelock)`),
  ];
  return [
    ...unlisted,
    ...lockOuts,
    ...(apps.length > 0 ? ["These apps have grants:", ...apps] : []),
    ...(apps.length > 0 && changesCode
      ? [
          "Their sidecars follow by themselves, unless they pin with --compose-hash or --strict: see docs/build/connect.md#pin-the-members-code.",
        ]
      : []),
    ...(effects.isComplete ? [] : ["Further grants may be pending in the timelock."]),
    ...formatKeptImages(effects),
  ];
}

export function formatKeptImages({ keptOsImages }: AppEffects): readonly string[] {
  return keptOsImages.map(
    (hash) =>
      `The old OS image stays allowed for apps. Once none runs on it, run deploy with --remove-os-image ${hash}`,
  );
}

/** After a way back, the contract may allow the new hash already. */
function changesFile({
  deployment,
  previousDeployment: previous,
  desiredState,
  allowed,
}: ChainPlan): boolean {
  if (desiredState.composeHashes.some((hash) => !allowed.composeHashes.includes(hash))) return true;
  const inputs = ["release", "values", "furtherServices", "publicLogs"] as const;
  return (
    previous !== null && inputs.some((name) => !isDeepStrictEqual(previous[name], deployment[name]))
  );
}

function describeWorkload(user: string): string {
  return isAnyVersionUser(user) ? `${user.split("/")[0]}, any version` : user;
}
