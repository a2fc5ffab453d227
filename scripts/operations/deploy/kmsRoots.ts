/**
 * Plans the move to the root that dstack's KMS uses now: allow it, replace each member, and remove the old roots. This
 * file does no I/O.
 */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { RunningMember } from "./allowlists.ts";
import type { Address } from "./deployment.ts";
import { gasLimits } from "./gas.ts";
import type { Membership } from "./membership.ts";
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
  readonly membership: Pick<Membership, "kmsRoot" | "kmsRoots" | "mandate" | "nodes">;
  readonly runningMembers: readonly RunningMember[];
};

export const fixedRootRemedy =
  "this contract cannot allow another root: deploy a new one, and copy the data with `dstack-cluster move`";

export function planKmsRoots(
  {
    prune,
    deployment,
  }: Pick<DesiredState, "prune"> & {
    readonly deployment: Pick<DesiredState["deployment"], "lost">;
  },
  { kmsRoot, membership, runningMembers }: KmsRootState,
): KmsRootPlan {
  const none = { calls: [], problems: [], later: [] };
  const allowed = membership.kmsRoots ?? [membership.kmsRoot];
  const oldRoots = allowed.filter((root) => root !== kmsRoot);
  if (oldRoots.length === 0) return none;
  if (membership.mandate === 0)
    return { ...none, calls: [toCall("setKmsRoot", kmsRoot, "accept keys of")] };
  if (membership.kmsRoots === null) {
    const found = `the cluster uses keys of the KMS root ${membership.kmsRoot}, and the KMS contract names ${kmsRoot}`;
    return { ...none, problems: [`${found}; ${fixedRootRemedy}`] };
  }

  const isAllowed = allowed.includes(kmsRoot);
  const calls = isAllowed ? [] : [toCall("addKmsRoot", kmsRoot, "also accept keys of")];
  const remaining = runningMembers
    .filter((member) => member.kmsRoot !== kmsRoot)
    .map(describeMember);
  // Members that are being replaced count towards the quorum, and may hold secrets that the others have not got yet.
  const isLeaving = (wallet: Address) => membership.nodes.get(wallet)?.standing === "active";
  if (deployment.lost.some(isLeaving))
    remaining.push("Wait until the leader has removed the replaced members.");
  if (remaining.length > 0 || !isAllowed) {
    const heading = `dstack's KMS has a new root, ${kmsRoot}. Replace one member at a time, then run this with --prune:`;
    return { ...none, calls, later: [heading, ...remaining.map((line) => `  ${line}`)] };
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
  return { ...none, calls: removals };
}

function describeMember({ name, measurements }: RunningMember): string {
  return "unknown" in measurements
    ? `${name} does not report its root: ${measurements.unknown}`
    : `${name} has keys of an old root: start a new CVM for it, and run this with --member ${name}=…`;
}

function toCall(
  method: "setKmsRoot" | "addKmsRoot" | "removeKmsRoot",
  root: Address,
  action: string,
): Call {
  const data = AbiFunction.encodeData(AbiFunction.fromAbi(membershipAbi, method), [root]);
  return { what: `${action} the KMS root ${root}`, data, gas: gasLimits[method] };
}
