/**
 * The deployment book is the contract in which an account, such as a DAO's timelock, records what a cluster should run.
 */
import * as AbiConstructor from "ox/AbiConstructor";
import * as Hex from "ox/Hex";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type Creation, encodeCreation } from "../../contracts/factory.ts";
import { developmentAccount } from "../../contracts/outbox.ts";
import { type Build, currentBuild, findDeployedBuild } from "./builds/build.ts";
import { deploymentBookAbi } from "./deploymentBook.abi.ts";

/** The deployment book that the current build creates on a new development chain. */
export function developmentBookCreation(membership: string): Creation {
  return deploymentBookCreation(membership, developmentAccount);
}

/** Finds the deployment book that was created when this development chain was set up. */
export async function findDevelopmentBook(rpc: Endpoint, membership: string): Promise<Creation> {
  const getCreation = (build: Build) =>
    deploymentBookCreation(membership, developmentAccount, build);
  return getCreation(await findDeployedBuild(rpc, getCreation));
}

/** There is one book for each pair of cluster and initial owner, regardless of who sends the transaction. */
export function deploymentBookCreation(
  membership: string,
  owner: string,
  { bytecode: { deploymentBook } }: Build = currentBuild,
): Creation {
  const bytecode = AbiConstructor.encode(AbiConstructor.fromAbi(deploymentBookAbi), {
    bytecode: deploymentBook,
    args: [owner as Hex.Hex],
  });
  return encodeCreation(bytecode, Hex.padLeft(membership.toLowerCase() as Hex.Hex, 32));
}
