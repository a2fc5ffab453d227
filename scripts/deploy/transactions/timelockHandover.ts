/**
 * `deploy --timelock`: hands the membership contract to a plain timelock. The owner only offers it, and the timelock
 * accepts after its delay. So a multisig that cannot sign never gets the contract. This file does no I/O.
 */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Deployment } from "../../deploymentState/deployment.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { formatDelay } from "../../lib/duration.ts";
import type { DesiredState, Step } from "../plan/planTypes.ts";
import { gasLimits } from "./gas.ts";
import type { NewTimelock } from "./timelockSteps.ts";

const transferOwnership = AbiFunction.fromAbi(membershipAbi, "transferOwnership");
const acceptOwnership = AbiFunction.fromAbi(membershipAbi, "acceptOwnership");

export function planHandover(
  { contract, contracts, timelock: terms, members, recovery }: DesiredState["deployment"],
  { owner, pendingOwner }: Membership,
): { readonly steps: readonly Step[]; readonly later: readonly string[] } {
  const { timelock } = contracts;
  // A recovery must not wait for a second operation.
  if (terms === undefined || timelock === undefined || owner === timelock || recovery?.unfinished)
    return { steps: [], later: [] };
  // Otherwise the timelock would hold the members' tokens, and replacing a member would wait for its delay.
  if (Object.values(members).includes(null))
    return {
      steps: [],
      later: ["The contract is offered to the timelock once all members are admitted."],
    };
  const call = { to: contract, value: 0n, gas: gasLimits.transferOwnership };
  const offer = {
    ...call,
    what: `offer ownership to the timelock of ${terms.multisig}, with a delay of ${formatDelay(terms.delaySeconds)}`,
    by: owner,
    data: AbiFunction.encodeData(transferOwnership, [timelock]),
  };
  const accept = {
    ...call,
    what: `take over the contract from ${owner}`,
    by: timelock,
    data: AbiFunction.encodeData(acceptOwnership),
  };
  return { steps: pendingOwner === timelock ? [accept] : [offer, accept], later: [] };
}

export function findNewTimelock(
  { timelock: terms, contracts }: Deployment,
  steps: readonly Step[],
): NewTimelock | null {
  const { timelock: address } = contracts;
  if (terms === undefined || address === undefined) return null;
  return steps.some(({ creates }) => creates === address) ? { ...terms, address } : null;
}
