/**
 * A cluster's job book and its receipt verifier. Their addresses are derived from the membership contract's address and
 * the build that created them, so anybody can create or find them.
 */
import * as AbiConstructor from "ox/AbiConstructor";
import * as Hex from "ox/Hex";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type Creation, encodeCreation } from "../../contracts/factory.ts";
import { receiptVerifierAbi } from "../../contracts/receiptVerifier.ts";
import { type Build, currentBuild, findDeployedBuild } from "./builds/build.ts";
import { jobBookAbi } from "./jobBook.abi.ts";

type Address = `0x${string}`;
export type JobContract = Creation & { readonly kind: "receiptVerifier" | "jobBook" };

const salt = Hex.padLeft("0x", 32);

/**
 * Returns the addresses of the existing contracts, or else the addresses at which they will be created.
 * @throws ChainError, RpcRefusal
 */
export async function findJobAddresses(
  rpc: Endpoint,
  membership: string,
): Promise<Readonly<Record<JobContract["kind"], Address>>> {
  const [receiptVerifier, jobBook] = await findJobContracts(rpc, membership);
  return { receiptVerifier: receiptVerifier.address, jobBook: jobBook.address };
}

/** Returns the addresses at which the current build creates the contracts. */
export function computeJobAddresses(
  membership: string,
): Readonly<Record<JobContract["kind"], Address>> {
  const [receiptVerifier, jobBook] = jobContractCreations(membership, currentBuild);
  return { receiptVerifier: receiptVerifier.address, jobBook: jobBook.address };
}

export async function findJobContracts(rpc: Endpoint, membership: string) {
  const build = await findDeployedBuild(
    rpc,
    (candidate) => jobContractCreations(membership, candidate)[1],
  );
  return jobContractCreations(membership, build);
}

export function jobContractCreations(
  membership: string,
  { bytecode }: Build,
): readonly [JobContract, JobContract] {
  const verifier = encodeCreation(
    AbiConstructor.encode(AbiConstructor.fromAbi(receiptVerifierAbi), {
      bytecode: bytecode.receiptVerifier,
      args: [membership as Address],
    }),
    salt,
  );
  const jobBook = encodeCreation(
    AbiConstructor.encode(AbiConstructor.fromAbi(jobBookAbi), {
      bytecode: bytecode.jobBook,
      args: [verifier.address],
    }),
    salt,
  );
  return [
    { kind: "receiptVerifier", ...verifier },
    { kind: "jobBook", ...jobBook },
  ];
}
