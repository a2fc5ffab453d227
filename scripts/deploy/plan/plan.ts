/**
 * Plans the missing steps as transactions, in order. It uses only the chain's state, so a deployment can be continued
 * at any point. This file does no I/O.
 */

import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { factory, type NamedCreation } from "../../contracts/factory.ts";
import type { Address, Bytes32 } from "../../deploymentState/deployment.ts";
import { encodeRegisterApp } from "../../deploymentState/kms.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { findStaleRecords } from "../checks/staleFolder.ts";
import { gasLimits } from "../transactions/gas.ts";
import { planHandover } from "../transactions/timelockHandover.ts";
import { findVoteContracts } from "../transactions/votes.ts";
import { applyToAllowlists, findMembersAtRisk, type RunningMember } from "./allowlists.ts";
import { encodeMembershipCreation } from "./creation.ts";
import { fundSteps } from "./funds.ts";
import { invitationSteps } from "./invitations.ts";
import { planKmsRoots } from "./kmsRoots.ts";
import type { DesiredState, FutureStep, Step } from "./planTypes.ts";
import {
  findHolderDoubt,
  listDeferredSteps,
  listDelayedTokens,
  listFutureLoans,
  listWaitingMembers,
  lossSteps,
  tokenSteps,
} from "./tokens.ts";

export type Plan = {
  readonly steps: readonly Step[];
  /** The steps that follow once the new members have reported their wallets. */
  readonly admissions: readonly FutureStep[];
  /** The names of the tokens that an owner with a delay has to mint. */
  readonly delayedTokens: readonly string[];
  /** Reasons why none of the steps may be sent. Each is one sentence about the damage that the steps would do. */
  readonly refusals: readonly string[];
  /** Problems that no transaction of these accounts can solve; one sentence each. */
  readonly problems: readonly string[];
  /** Steps that must wait for a later run, because the cluster has to act first; one sentence each. */
  readonly later: readonly string[];
};

export type ChainState = {
  readonly kmsRoot: Address;
  readonly isRegistered: boolean;
  /** The wanted images that the KMS does not let boot. */
  readonly osImagesRefused: readonly Bytes32[];
  /** Whether the contract exists already. */
  readonly isDeployed: boolean;
  readonly membership: Membership;
  /** Ids of unassigned tokens for members that lack one, and only as many as they need. */
  readonly spareTokens: readonly bigint[];
  readonly balances: ReadonlyMap<Address, bigint>;
  /** The members that could be removed if the allowlists get shorter, or a KMS root is removed. */
  readonly runningMembers: readonly RunningMember[];
  /** The other wanted contracts that do not exist yet. */
  readonly contractsMissing: readonly NamedCreation[];
};

const functions = {
  addComposeHash: AbiFunction.fromAbi(membershipAbi, "addComposeHash"),
  removeComposeHash: AbiFunction.fromAbi(membershipAbi, "removeComposeHash"),
  addDevice: AbiFunction.fromAbi(membershipAbi, "addDevice"),
  setAllowAnyDevice: AbiFunction.fromAbi(membershipAbi, "setAllowAnyDevice"),
  addOsImageHash: AbiFunction.fromAbi(membershipAbi, "addOsImageHash"),
  removeOsImageHash: AbiFunction.fromAbi(membershipAbi, "removeOsImageHash"),
  transferOwnership: AbiFunction.fromAbi(membershipAbi, "transferOwnership"),
};

export function planDeployment(desired: DesiredState, chainState: ChainState): Plan {
  const { deployment } = desired;
  const { membership, spareTokens } = chainState;
  const roots = planKmsRoots(desired, chainState);
  const handover = planHandover(deployment, membership);
  const steps = [
    ...creationSteps(desired, chainState),
    ...(chainState.isRegistered ? [] : [registrationStep(deployment)]),
    ...roots.calls.map((call) => ownerStep(deployment, membership, call)),
    ...allowlistSteps(desired, chainState),
    ...lossSteps(deployment, membership),
    ...tokenSteps(deployment, membership, spareTokens),
    ...invitationSteps(desired, membership, chainState.runningMembers),
    ...fundSteps(desired, chainState),
    ...chainState.contractsMissing.map(contractStep),
    ...ownershipOfferSteps(desired, chainState),
    ...handover.steps,
  ];
  return {
    steps,
    admissions: listFutureLoans(deployment, membership, spareTokens).flatMap(({ name, id }) => [
      { what: `lend token ${id} to ${name}`, value: 0n, gas: gasLimits.assign },
      { what: `fund ${name}'s wallet`, value: desired.funds, gas: gasLimits.transfer },
    ]),
    delayedTokens: listDelayedTokens(deployment, membership, spareTokens),
    refusals: findRefusals(desired, chainState),
    problems: [
      ...roots.problems,
      ...findProblems(desired, chainState),
      ...listWaitingMembers(deployment, membership, spareTokens),
    ],
    later: [...listDeferredSteps(deployment, membership), ...roots.later, ...handover.later],
  };
}

function creationSteps(
  { deployment }: DesiredState,
  { isDeployed, kmsRoot }: ChainState,
): readonly Step[] {
  const { contract, creation, members } = deployment;
  if (isDeployed || creation === undefined) return [];
  const genesisSize = Object.keys(members).length;
  const { data } = encodeMembershipCreation({ ...creation, kmsRoot, genesisSize });
  const what = `deploy the membership contract, ${contract}`;
  const gas = gasLimits.creation;
  return [{ what, by: "anyone", to: factory, data, value: 0n, gas, creates: contract }];
}

function registrationStep({ kms, contract }: DesiredState["deployment"]): Step {
  const what = "register it as an app with dstack's KMS";
  const data = encodeRegisterApp(contract);
  return { what, by: "anyone", to: kms, data, value: 0n, gas: gasLimits.registerApp };
}

export function allowlistSteps(desired: DesiredState, { membership }: ChainState): readonly Step[] {
  const { deployment, composeHashes, removedDevices = [] } = desired;
  const { devices, osImages } = deployment;
  const anyDevice = devices === "any";
  const step = (what: string, data: `0x${string}`) =>
    ownerStep(deployment, membership, { what, data, gas: gasLimits.listing });
  const addEntryStep = (
    method: "addComposeHash" | "addDevice" | "addOsImageHash",
    what: string,
  ) => {
    return (entry: Bytes32) =>
      step(`allow ${what} ${entry}`, AbiFunction.encodeData(functions[method], [entry]));
  };
  const isMissingFrom = (list: readonly Bytes32[]) => (entry: Bytes32) => !list.includes(entry);
  const outdated = findOutdatedHashes(desired, membership);
  return [
    ...composeHashes
      .filter(isMissingFrom(membership.composeHashes))
      .map(addEntryStep("addComposeHash", "the compose hash")),
    ...outdated.map((hash) => {
      const data = AbiFunction.encodeData(functions.removeComposeHash, [hash]);
      return step(`no longer allow the compose hash ${hash}`, data);
    }),
    ...(anyDevice
      ? []
      : devices.filter(isMissingFrom([...membership.devices, ...removedDevices]))
    ).map(addEntryStep("addDevice", "the device")),
    ...(anyDevice === membership.allowAnyDevice
      ? []
      : [
          step(
            anyDevice ? "allow any device" : "allow no other devices",
            AbiFunction.encodeData(functions.setAllowAnyDevice, [anyDevice]),
          ),
        ]),
    ...osImages
      .filter(isMissingFrom(membership.osImages))
      .map(addEntryStep("addOsImageHash", "the OS image")),
    // In a fixed order, so that `deploymentGoal` can predict the id of these calls in a timelock.
    ...membership.osImages
      .filter(isMissingFrom(applyToAllowlists(desired, membership).osImages))
      .toSorted()
      .map((hash) => {
        const data = AbiFunction.encodeData(functions.removeOsImageHash, [hash]);
        return step(`no longer allow the OS image ${hash}`, data);
      }),
  ];
}

function findOutdatedHashes(desired: DesiredState, allowed: Membership): readonly Bytes32[] {
  const { composeHashes } = applyToAllowlists(desired, allowed);
  return allowed.composeHashes.filter((hash) => !composeHashes.includes(hash));
}

const contractNames = {
  receiptVerifier: "receipt verifier",
  jobBook: "job book",
  token: "voting token",
  governance: "governance contracts",
  timelock: "timelock",
} as const;

function contractStep({ kind, address, data }: ChainState["contractsMissing"][number]): Step {
  const what = `deploy the ${contractNames[kind]}, ${address}`;
  const gas = gasLimits[kind];
  return { what, by: "anyone", to: factory, data, value: 0n, gas, creates: address };
}

/**
 * The owner keeps the contract until a vote accepts ownership, so ownership never passes to a governance that cannot
 * act.
 */
function ownershipOfferSteps(
  { deployment }: DesiredState,
  { membership }: ChainState,
): readonly Step[] {
  const timelock = findVoteContracts(deployment)?.timelock;
  if (timelock === undefined) return [];
  if ([membership.owner, membership.pendingOwner].includes(timelock)) return [];
  const data = AbiFunction.encodeData(functions.transferOwnership, [timelock]);
  const what = `offer ownership to the governance timelock, ${timelock}`;
  return [ownerStep(deployment, membership, { what, data, gas: gasLimits.transferOwnership })];
}

function ownerStep(
  { contract }: DesiredState["deployment"],
  { owner }: Membership,
  call: Pick<Step, "what" | "data" | "gas">,
): Step {
  return { ...call, by: owner, to: contract, value: 0n };
}

function findRefusals(desired: DesiredState, chainState: ChainState): readonly string[] {
  const { membership, osImagesRefused, runningMembers } = chainState;
  const refusedNewImages = osImagesRefused.filter((hash) => !membership.osImages.includes(hash));
  return [
    ...refusedNewImages.map((hash) => `${imageRefusal(hash)}, given with --os-image`),
    ...findStaleRecords(desired, membership),
    ...findHolderDoubt(desired.deployment, membership),
    ...findMembersAtRisk(
      applyToAllowlists(desired, membership),
      membership,
      runningMembers,
      desired,
    ),
  ];
}

function imageRefusal(hash: Bytes32): string {
  return `dstack's KMS does not allow the OS image ${hash}: expected one that it allows`;
}

function findProblems({ deployment }: DesiredState, chainState: ChainState): readonly string[] {
  const { membership, osImagesRefused } = chainState;
  const problems = osImagesRefused
    .filter((hash) => membership.osImages.includes(hash))
    .map((hash) => `${imageRefusal(hash)}, given with --move-to-os-image`);
  if (membership.appId !== deployment.contract) {
    problems.push(
      `the contract accepts keys of the app ${membership.appId}: expected its own address`,
    );
  }
  if (deployment.devices.length === 0) {
    problems.push("no device is allowed: expected --device for each machine, or --any-device");
  }
  for (const [name, wallet] of Object.entries(deployment.members)) {
    if (wallet === null || membership.nodes.get(wallet)?.standing !== "revoked") continue;
    problems.push(`${name} was revoked: expected a node with another wallet in its place`);
  }
  return problems;
}
