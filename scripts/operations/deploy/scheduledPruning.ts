/**
 * After an upgrade, the removal of the old compose hash or OS image waits in the timelock, and anyone can execute it later.
 * That would lock out members that have gone back to the old one in the meantime.
 */

import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Bytes32 } from "./deployment.ts";
import type { Membership } from "./membership.ts";
import type { DesiredState } from "./planTypes.ts";
import { routeThroughTimelock } from "./timelockSteps.ts";

const removeComposeHash = AbiFunction.fromAbi(membershipAbi, "removeComposeHash");
const removeOsImageHash = AbiFunction.fromAbi(membershipAbi, "removeOsImageHash");

/**
 * A timelock cannot list its operations, so this looks up each pruning that would keep one compose hash, one
 * image, or one of both.
 *
 * @returns a refusal for each scheduled pruning that removes a wanted hash
 */
export async function findScheduledPrunings(
  rpc: Endpoint,
  { deployment, composeHashes }: DesiredState,
  { owner, ...allowed }: Membership,
): Promise<readonly string[]> {
  const call = { what: "", by: owner, to: deployment.contract, value: 0n, gas: 0n };
  const refusals: string[] = [];
  for (const hashes of listRemovals(allowed.composeHashes)) {
    for (const images of listRemovals(allowed.osImages.toSorted())) {
      const removesFile = hashes.some((hash) => composeHashes.includes(hash));
      if (!removesFile && !images.some((hash) => deployment.osImages.includes(hash))) continue;
      const removals = [
        ...hashes.map((hash) => AbiFunction.encodeData(removeComposeHash, [hash])),
        ...images.map((hash) => AbiFunction.encodeData(removeOsImageHash, [hash])),
      ].map((data) => ({ ...call, data }));
      const { operation } = await routeThroughTimelock(rpc, removals, null);
      if (operation === null) return [];
      if (operation.state === "unscheduled") continue;
      const subject = removesFile ? "compose hash" : "OS image";
      refusals.push(
        `the timelock ${owner} is scheduled to remove the ${subject} that the members would run: have the multisig call cancel(${operation.id}) first`,
      );
    }
  }
  return refusals;
}

/** What a pruning may remove from a list: nothing, or all entries but one. */
function listRemovals(allowed: readonly Bytes32[]): readonly (readonly Bytes32[])[] {
  if (allowed.length < 2) return [[]];
  return [[], ...allowed.map((kept) => allowed.filter((hash) => hash !== kept))];
}
