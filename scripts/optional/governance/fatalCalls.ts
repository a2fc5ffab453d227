/**
 * Finds calls that would end votes for good, or let an account act without them. Current contracts refuse most of these
 * calls, but only after the vote. Contracts of 0.1.0 and 0.2.0 execute them.
 */
import * as AbiFunction from "ox/AbiFunction";
import { decodeData } from "../../../node/src/lib/abiDecoding.ts";
import { clusterGovernorAbi } from "../contracts/governance.abi.ts";
import type { GovernanceAddresses } from "../contracts/governance.ts";
import type { Call } from "./proposals.ts";
import type { Address } from "./readView.ts";

const endsVotes = "could end all votes for good";
const fatalCalls = [
  ["governor", "updateTimelock(address)", endsVotes],
  ["timelock", "revokeRole(bytes32,address)", endsVotes],
  ["timelock", "renounceRole(bytes32,address)", endsVotes],
  ["timelock", "grantRole(bytes32,address)", "would give an account power without a vote"],
  ["staking", "renounceOwnership()", "would end slashing for good"],
  ["staking", "transferOwnership(address)", "would let an account burn stakes without a vote"],
  ["clusterparams", "renounceOwnership()", "would freeze all parameters for good"],
] as const;

const relay = AbiFunction.fromAbi(clusterGovernorAbi, "relay");

/** @returns why the call is refused wherever it stands in a proposal, or null if it is not one of these calls */
export function describeFatalCall(
  { to, data }: Pick<Call, "to" | "data">,
  addresses: GovernanceAddresses,
): string | null {
  if (to === addresses.governor && data.startsWith(AbiFunction.getSelector(relay))) {
    // By `relay` the governor itself makes the call, with its roles in the timelock.
    const [target, , relayed] = decodeData(relay, data as Address);
    return describeFatalCall({ to: target.toLowerCase() as Address, data: relayed }, addresses);
  }
  const found = fatalCalls.find(
    ([contract, signature]) =>
      to === addresses[contract] &&
      data.startsWith(AbiFunction.getSelector(`function ${signature}`)),
  );
  if (found === undefined) return null;
  const [, signature, consequence] = found;
  return (
    `${signature} ${consequence}: to replace the governance, ` +
    "transfer the membership contract to the timelock of a new one"
  );
}
