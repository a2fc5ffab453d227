/** The contract that publishes the reputations of a cluster's workers. */
import * as AbiConstructor from "ox/AbiConstructor";
import * as Hex from "ox/Hex";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type Creation, encodeCreation } from "../../contracts/factory.ts";
import { type Build, findDeployedBuild } from "./builds/build.ts";
import { reputationBookAbi } from "./reputationBook.abi.ts";

export type ReputationBookArguments = {
  readonly chainId: number;
  /** The account that may name another writer. */
  readonly owner: string;
  /** The wallet of the cluster's service, which writes the reputations. */
  readonly writer: string;
};

/**
 * Finds the reputation book with these constructor arguments, whichever build created it. If it does not exist yet,
 * returns the contract to create.
 */
export async function findReputationBook(
  rpc: Endpoint,
  args: ReputationBookArguments,
): Promise<Creation> {
  const getCreation = (build: Build) => reputationBookCreation(args, build);
  return getCreation(await findDeployedBuild(rpc, getCreation));
}

/**
 * The chain id is the salt. Each chain needs a different address, because nodes store their progress by the contract's
 * address.
 */
export function reputationBookCreation(
  { chainId, owner, writer }: ReputationBookArguments,
  build: Build,
): Creation {
  const bytecode = AbiConstructor.encode(AbiConstructor.fromAbi(reputationBookAbi), {
    bytecode: build.bytecode.reputationBook,
    args: [owner as Hex.Hex, writer as Hex.Hex],
  });
  return encodeCreation(bytecode, Hex.fromNumber(chainId, { size: 32 }));
}
