/**
 * Plans the move to the root that dstack's KMS uses now: allow it, replace each member, and remove the old roots. This
 * file does no I/O.
 */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { gasLimits } from "../transactions/gas.ts";
import type { RunningMember } from "./allowlists.ts";
import type { DesiredState, Step } from "./planTypes.ts";

type Call = Pick<Step, "what" | "data" | "gas">;

export type KmsRootPlan = {
  /** Calls that the owner has to make. */
  readonly calls: readonly Call[];
  readonly problems: readonly string[];
  readonly later: readonly string[];
};

export type KmsRootState = {
  /** The root that the KMS uses now. */
  readonly kmsRoot: Address;
  readonly membership: Pick<Membership, "kmsRoot" | "kmsRoots" | "mandate" | "recovery" | "nodes">;
  readonly runningMembers: readonly RunningMember[];
};

export const fixedRootRemedy =
  "this contract cannot allow another root: deploy a new one, and copy the data with `dstack-cluster move`";

export const earlyRemovalRemedy =
  "follow docs/operate/rotate-keys.md#if-the-old-root-was-removed-too-early";

export const restartWarning =
  "From dstack 0.6.7 on, a CVM with the old keys does not boot again, so restart none.";

export const newBackupAdvice =
  "Take a new backup as soon as the old keys are removed: new machines cannot recover the cluster from an earlier one.";

export function planKmsRoots(
  {
    prune,
    deployment,
  }: Pick<DesiredState, "prune"> & {
    readonly deployment: Pick<DesiredState["deployment"], "lost" | "hosting">;
  },
  { kmsRoot, membership, runningMembers }: KmsRootState,
): KmsRootPlan {
  const none = { calls: [], problems: [], later: [] };
  const allowed = membership.kmsRoots ?? [membership.kmsRoot];
  const mistake = findEarlyRemoval(kmsRoot, membership.kmsRoots ?? [], runningMembers);
  if (mistake !== null) return { ...none, problems: [`${mistake}; ${earlyRemovalRemedy}`] };
  const oldRoots = allowed.filter((root) => root !== kmsRoot);
  if (oldRoots.length === 0) return none;
  if (membership.mandate === 0 && membership.recovery === undefined)
    return { ...none, calls: [toCall("setKmsRoot", kmsRoot, "accept keys of")] };
  if (membership.kmsRoots === null) {
    const found = `the cluster uses keys of the KMS root ${membership.kmsRoot}, and the KMS contract names ${kmsRoot}`;
    return { ...none, problems: [`${found}; ${fixedRootRemedy}`] };
  }

  const isAllowed = allowed.includes(kmsRoot);
  const calls = isAllowed ? [] : [toCall("addKmsRoot", kmsRoot, "also accept keys of")];
  const remaining = runningMembers
    .filter((member) => member.kmsRoot !== kmsRoot)
    .map((member) => describeMember(member, deployment.hosting !== undefined));
  // Members that are being replaced count towards the quorum, and may hold secrets that the others have not got yet.
  const isLeaving = (wallet: Address) => membership.nodes.get(wallet)?.standing === "active";
  if (deployment.lost.some(isLeaving))
    remaining.push("Wait until the leader has removed the replaced members.");
  if (remaining.length > 0 || !isAllowed) {
    const heading = `dstack's KMS has a new root, ${kmsRoot}. Replace one member at a time, then run this with --prune:`;
    const lines = [...remaining.map((line) => `  ${line}`), restartWarning];
    return { ...none, calls, later: [heading, ...lines] };
  }
  if (!prune) {
    const hint =
      "All members have keys of the new KMS root. Run this with --prune: it removes the old root, which replaces the shared secrets.";
    return { ...none, later: [hint] };
  }
  // The oldest root goes last. Otherwise the cluster would change to the secrets of a root in between.
  const removals = oldRoots
    .toReversed()
    .map((root) => toCall("removeKmsRoot", root, "no longer accept keys of"));
  return { ...none, calls: removals, later: [newBackupAdvice] };
}

/**
 * Describes what the owner has left behind by removing a root that members still have. Only the owner can decide to
 * allow that root again, because it may have leaked.
 */
function findEarlyRemoval(
  kmsRoot: Address,
  allowed: readonly string[],
  members: readonly RunningMember[],
): string | null {
  const position = allowed.indexOf(kmsRoot);
  if (position < 0) return null;
  const listMembers = (hasRoot: (root: string) => boolean) =>
    members.flatMap(({ name, kmsRoot: root }) => (root !== undefined && hasRoot(root) ? name : []));
  const refused = listMembers((root) => !allowed.includes(root));
  if (refused.length > 0)
    return `the contract no longer allows the KMS root of ${refused.join(", ")}`;
  const misplaced = listMembers((root) => allowed.indexOf(root) > position);
  return misplaced.length === 0
    ? null
    : `the contract lists the KMS root of ${misplaced.join(", ")} after the new root, so new members would not get the cluster's secrets`;
}

function describeMember(
  { name, measurements, isForeign }: RunningMember,
  hasProvider: boolean,
): string {
  const ownRemedy = hasProvider
    ? `run this with --remove ${name}, and with the present number of --members`
    : `start a new CVM for it, and run this with --member ${name}=…`;
  const remedy = isForeign
    ? "its holder must delete its CVM, and run `dstack-cluster join --replace`"
    : ownRemedy;
  return "unknown" in measurements
    ? `${name} does not report its root: ${measurements.unknown}`
    : `${name} has keys of an old root: ${remedy}`;
}

function toCall(
  method: "setKmsRoot" | "addKmsRoot" | "removeKmsRoot",
  root: Address,
  action: string,
): Call {
  const data = AbiFunction.encodeData(AbiFunction.fromAbi(membershipAbi, method), [root]);
  return { what: `${action} the KMS root ${root}`, data, gas: gasLimits[method] };
}
