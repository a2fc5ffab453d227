/**
 * Creates the membership contract through a CREATE2 factory that has the same address on nearly every chain. The
 * contract's address therefore depends on its code and on a random salt in the deployment's folder, not on the sender
 * or the time of the transaction. Whatever else the account sends, the contract at that address belongs to this
 * deployment, and it is created only once, however often that is requested.
 *
 * @see https://github.com/Arachnid/deterministic-deployment-proxy; EIP-1014
 */
import * as ContractAddress from "ox/ContractAddress";
import * as Hex from "ox/Hex";
import { factory } from "../../contracts/factory.ts";
import { membershipCreation } from "../../contracts/membershipCreation.ts";
import type { Address, Creation } from "../../deploymentState/deployment.ts";

/** Larger than current clusters need, so that members can be added later. */
export const maxMembers = 64;

export type MembershipParameters = Creation & {
  readonly kmsRoot: Address;
  readonly genesisSize: number;
};

/** @returns the contract's address, and the call of the factory that creates it */
export function encodeMembershipCreation({
  salt,
  owner,
  kmsRoot,
  genesisSize,
}: MembershipParameters): {
  readonly contract: Address;
  readonly data: `0x${string}`;
} {
  const bytecode = membershipCreation({
    name: "dstack cluster node access",
    symbol: "NODE",
    owner,
    kmsRoot,
    genesisSize,
    maxMembers,
  });
  const contract = ContractAddress.fromCreate2({ from: factory, bytecode, salt });
  return { contract: contract.toLowerCase() as Address, data: Hex.concat(salt, bytecode) };
}
