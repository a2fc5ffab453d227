import * as AbiConstructor from "ox/AbiConstructor";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { membershipBytecode } from "./membership.bytecode.ts";

export type Configuration = {
  readonly name: string;
  readonly symbol: string;
  readonly owner: `0x${string}`;
  readonly kmsRoot: `0x${string}`;
  /** The number of registrations that start the cluster. */
  readonly genesisSize: number;
  readonly maxMembers: number;
};

/** @returns the code that creates the membership contract, with its arguments */
export function membershipCreation(configuration: Configuration): `0x${string}` {
  return AbiConstructor.encode(AbiConstructor.fromAbi(membershipAbi), {
    bytecode: membershipBytecode,
    args: [configuration],
  });
}
