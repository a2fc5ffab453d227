/** The guardian: the one account besides the owner that may give and withdraw permits for a cold start. */

import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { contractRevision } from "../../node/src/chain/contract/version.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { Step } from "../deploy/plan/planTypes.ts";
import { gasLimits } from "../deploy/transactions/gas.ts";
import type { Address } from "../deploymentState/deployment.ts";
import { readGuardian } from "../deploymentState/membership.ts";
import { UsageError } from "../lib/command.ts";

export type GuardianRequest = {
  readonly contract: Address;
  readonly owner: Address;
  /** null removes the guardian. */
  readonly guardian: Address | null;
};

const nobody: Address = `0x${"00".repeat(20)}`;

/**
 * @returns no step if the contract has that guardian already
 * @throws UsageError
 */
export async function planGuardian(
  rpc: Endpoint,
  { contract, owner, guardian }: GuardianRequest,
): Promise<readonly Step[]> {
  if (guardian === contract)
    throw new UsageError(`${contract} is the membership contract: expected the guardian's account`);
  if ((await readGuardian(rpc, contract)) === guardian) return [];
  if ((await contractRevision(rpc, contract)) < 2) {
    throw new UsageError(
      `${contract} was deployed before contracts had a guardian: deploy a new one, and copy the data with \`dstack-cluster move\``,
    );
  }
  const data = encodeSetGuardian(guardian);
  const what = guardian === null ? "remove the guardian" : `make ${guardian} the guardian`;
  return [{ what, by: owner, to: contract, data, value: 0n, gas: gasLimits.setGuardian }];
}

export function encodeSetGuardian(guardian: Address | null): `0x${string}` {
  return AbiFunction.encodeData(membershipAbi, "setGuardian", [guardian ?? nobody]);
}
