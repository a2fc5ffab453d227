/**
 * After an upgrade, the removal of the old compose hash waits in the timelock, and anyone can execute it later. That would
 * lock out members that have gone back to the old release in the meantime.
 */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Membership } from "./membership.ts";
import type { DesiredState } from "./planTypes.ts";
import { routeThroughTimelock } from "./timelockSteps.ts";

const removeComposeHash = AbiFunction.fromAbi(membershipAbi, "removeComposeHash");

/**
 * A timelock cannot list its operations, so this looks up the pruning that would keep each of the other hashes.
 *
 * @returns a refusal for each scheduled pruning that removes a wanted hash
 */
export async function findScheduledPrunings(
  rpc: Endpoint,
  { deployment, composeHashes: wanted }: DesiredState,
  { owner, composeHashes: allowed }: Membership,
): Promise<readonly string[]> {
  if (!allowed.some((hash) => wanted.includes(hash))) return [];
  const call = { what: "", by: owner, to: deployment.contract, value: 0n, gas: 0n };
  const refusals: string[] = [];
  for (const kept of allowed.filter((hash) => !wanted.includes(hash))) {
    const removals = allowed
      .filter((hash) => hash !== kept)
      .map((hash) => ({ ...call, data: AbiFunction.encodeData(removeComposeHash, [hash]) }));
    const { operation } = await routeThroughTimelock(rpc, removals, null);
    if (operation === null || operation.state === "unscheduled") continue;
    refusals.push(
      `the timelock ${owner} is scheduled to remove the compose hash that the members would run: have the multisig call cancel(${operation.id}) first`,
    );
  }
  return refusals;
}
