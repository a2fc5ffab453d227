/**
 * Reports a timelock's pending operations to the owner's commands, and finds those that would undo a command. Anyone can
 * execute an operation once it is ready, however long ago the owner has changed their mind.
 */
import * as AbiFunction from "ox/AbiFunction";
import type { Hex } from "ox/Hex";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { workloadsAbi } from "../../../node/src/chain/abi/workloads.abi.ts";
import { workloadsContract } from "../../../node/src/chain/contract/workloads.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { privateRole } from "../../../node/src/stateMachine/etcd/reservedNames.ts";
import type { Address, Bytes32 } from "../../deploymentState/deployment.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { decodeCall } from "../../verify/timelock/describeCall.ts";
import { describeCancel, isGoverned, listNotices } from "../../verify/timelock/describePending.ts";
import { listPending } from "../../verify/timelock/listPending.ts";
import { computeSlotHash } from "../../verify/timelock/operationId.ts";
import type { Call, PendingCall, PendingOperations } from "../../verify/timelock/pendingTypes.ts";
import type { DesiredState } from "../plan/planTypes.ts";

/** What a command is meant to achieve. */
export type Goal = {
  readonly contract: Address;
  /** @returns how the call would undo it, such as "remove the guardian"; null if it would not */
  readonly findUndoing?: (call: PendingCall) => string | null;
  /** Operations that would undo it, and that are found even if the endpoint withholds their events. */
  readonly likelyBatches?: readonly (readonly Call[])[];
  /** The data of the contract's calls that end this run. A ready operation with no others is the command's own. */
  readonly finalCalls?: readonly Hex[];
};

export type PendingReview = {
  /** null if no contract was examined. */
  readonly pendingOperations: PendingOperations | null;
  readonly warnings: readonly string[];
  readonly conflicts: readonly string[];
};

type WantedCode = Pick<DesiredState, "composeHashes" | "removedImages"> & {
  readonly deployment: { readonly contract: Address; readonly osImages: readonly Bytes32[] };
};

/** The entries that a run with a provider removes at its end. */
export type FormerEntries = Pick<Membership, "composeHashes" | "osImages">;

export const nothingToReview: PendingReview = {
  pendingOperations: null,
  warnings: [],
  conflicts: [],
};

/**
 * @param ownId the command's own operation, which the command describes itself
 * @param neededIds earlier operations that have some of the command's calls
 * @throws ChainError, RpcRefusal
 */
export async function reviewPending(
  rpc: Endpoint,
  goal: Goal,
  ownId?: Bytes32,
  neededIds: readonly Bytes32[] = [],
): Promise<PendingReview> {
  const pending = await listPending([rpc], goal);
  const ownSlotHash = ownId && computeSlotHash(ownId);
  const isFinalCall = ({ to, data }: PendingCall) =>
    to === goal.contract && goal.finalCalls?.includes(data) === true;
  const operations = pending.operations.filter(({ slotHash, state, calls }) =>
    ownId === undefined
      ? !(state === "ready" && calls?.every(isFinalCall))
      : slotHash !== ownSlotHash,
  );
  const neededSlots = neededIds.map(computeSlotHash);
  const others = operations.filter(({ slotHash }) => !neededSlots.includes(slotHash));
  const conflicts = others.flatMap((operation) => {
    const [undoing] = (operation.calls ?? []).flatMap((call) => goal.findUndoing?.(call) ?? []);
    if (undoing === undefined || operation.state === "expired") return [];
    const remedy = isGoverned(operation, pending)
      ? `to prevent that, ${describeCancel(operation, pending)}`
      : `have the multisig call cancel(${operation.id}) first`;
    return `the timelock ${operation.timelock} is scheduled to ${undoing}: ${remedy}`;
  });
  const warnings = [
    ...listNotices({ ...pending, operations: others }).map(
      ({ found, remedy }) => `${found}; ${remedy}`,
    ),
    ...neededIds.map((id) => `this also needs the scheduled operation ${id}: do not withdraw it`),
  ];
  return { pendingOperations: pending, warnings, conflicts };
}

/** @param role null if the workload is to have no role */
export function roleGoal(contract: Address, user: string, role: string | null): Goal {
  const workload = [contract, `0x${user.slice(0, 40)}`, `0x${user.slice(41)}`] as const;
  const data =
    role === null
      ? AbiFunction.encodeData(workloadsAbi, "allow", [...workload, privateRole])
      : AbiFunction.encodeData(workloadsAbi, "disallow", workload);
  // The selector and the three words that name the workload, so that a grant of any role matches.
  const start = data.slice(0, 10 + 3 * 64);
  return {
    contract,
    findUndoing: (call) =>
      call.to === workloadsContract && call.data.startsWith(start) ? call.what : null,
    likelyBatches: [[{ to: workloadsContract, value: 0n, data }]],
  };
}

/** Adds to a goal that these machines and OS images stay allowed. */
export function withAllowedMachines(
  goal: Goal,
  { devices, osImages }: Pick<Membership, "devices" | "osImages">,
): Goal {
  const removals = [
    ...devices.map((id) => AbiFunction.encodeData(membershipAbi, "removeDevice", [id])),
    ...osImages.map(removeImage),
  ];
  function findUndoing(call: PendingCall): string | null {
    const isRemoval =
      call.to === goal.contract && removals.some((data) => call.data.startsWith(data));
    return isRemoval ? call.what : (goal.findUndoing?.(call) ?? null);
  }
  return { ...goal, findUndoing };
}

/**
 * For a setting of the membership contract that each call of `setters` overwrites.
 *
 * @param wanted the data of the calls that agree with the command
 */
export function settingGoal(
  contract: Address,
  setters: readonly AbiFunction.Name<typeof membershipAbi>[],
  wanted: readonly Hex[],
): Goal {
  function findUndoing({ to, data, what }: PendingCall): string | null {
    if (to !== contract || wanted.includes(data)) return null;
    const name = decodeCall(membershipAbi, data)?.name;
    return setters.some((setter) => setter === name) ? what : null;
  }
  return { contract, findUndoing };
}

/** After an upgrade, the removal of the old compose hash or OS image waits. It would lock out members that go back. */
export function deploymentGoal(
  { deployment: { contract, osImages }, composeHashes, removedImages = [] }: WantedCode,
  allowed: Pick<Membership, "composeHashes" | "osImages">,
  former: FormerEntries = { composeHashes: [], osImages: [] },
): Goal {
  const additions = [...removedImages, ...former.osImages].map((hash) =>
    AbiFunction.encodeData(membershipAbi, "addOsImageHash", [hash]),
  );

  function findUndoing({ to, data }: Pick<Call, "to" | "data">): string | null {
    if (to !== contract) return null;
    if (composeHashes.some((hash) => data.startsWith(removeFile(hash))))
      return "remove the compose hash that the members would run";
    if (osImages.some((hash) => data.startsWith(removeImage(hash))))
      return "remove the OS image that the members would run";
    if (additions.some((addition) => data.startsWith(addition)))
      return "allow the OS image that this run would remove";
    return null;
  }

  const prunings = listRemovals(allowed.composeHashes).flatMap((hashes) =>
    listRemovals(allowed.osImages.toSorted()).map((images) =>
      [...hashes.map(removeFile), ...images.map(removeImage)].map((data) => ({
        to: contract,
        value: 0n,
        data,
      })),
    ),
  );
  const likelyBatches = prunings.filter((calls) => calls.some(findUndoing));
  const finalCalls = [...former.composeHashes.map(removeFile), ...former.osImages.map(removeImage)];
  return { contract, findUndoing, likelyBatches, finalCalls };
}

function removeFile(hash: Hex): Hex {
  return AbiFunction.encodeData(membershipAbi, "removeComposeHash", [hash]);
}

function removeImage(hash: Hex): Hex {
  return AbiFunction.encodeData(membershipAbi, "removeOsImageHash", [hash]);
}

/** What `deploy` usually removes from a list: nothing, one entry, or all entries but one. */
function listRemovals(allowed: readonly Bytes32[]): readonly (readonly Bytes32[])[] {
  if (allowed.length < 2) return [[]];
  const singles = allowed.length === 2 ? [] : allowed.map((hash) => [hash]);
  return [[], ...singles, ...allowed.map((kept) => allowed.filter((hash) => hash !== kept))];
}
