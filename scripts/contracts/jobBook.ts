/**
 * A cluster's job book, and the verifier that it asks. Their addresses follow from the membership contract's and from
 * the build that created them. So anybody can create them, and nobody has to be told where they are.
 */
import * as AbiConstructor from "ox/AbiConstructor";
import * as Hex from "ox/Hex";
import { jobBookAbi } from "../../node/src/chain/abi/jobBook.abi.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { type Build, buildFoundAt, currentBuild } from "./builds/build.ts";
import { type Creation, creationOf, missingOf } from "./factory.ts";
import { receiptVerifierAbi } from "./receiptVerifier.ts";

type Address = `0x${string}`;
export type JobContract = Creation & { readonly kind: "receiptVerifier" | "jobBook" };

const salt = Hex.padLeft("0x", 32);

/** Addresses of the existing contracts, or else of those to create. @throws ChainError, RpcRefusal */
export async function findJobAddresses(
  rpc: Endpoint,
  membership: string,
): Promise<Readonly<Record<JobContract["kind"], Address>>> {
  const [receiptVerifier, jobBook] = await findJobContracts(rpc, membership);
  return { receiptVerifier: receiptVerifier.address, jobBook: jobBook.address };
}

/** Addresses of the contracts that would be created today. */
export function jobAddressesOf(membership: string): Readonly<Record<JobContract["kind"], Address>> {
  const [receiptVerifier, jobBook] = jobContractsOf(membership, currentBuild);
  return { receiptVerifier: receiptVerifier.address, jobBook: jobBook.address };
}

/** Contracts that do not exist yet, in the order in which to create them. @throws ChainError, RpcRefusal */
export async function missingJobContracts(
  rpc: Endpoint,
  membership: string,
): Promise<readonly JobContract[]> {
  return await missingOf(rpc, await findJobContracts(rpc, membership));
}

export async function findJobContracts(rpc: Endpoint, membership: string) {
  const build = await buildFoundAt(rpc, (each) => jobContractsOf(membership, each)[1]);
  return jobContractsOf(membership, build);
}

export function jobContractsOf(
  membership: string,
  { bytecode }: Build,
): readonly [JobContract, JobContract] {
  const verifier = creationOf(
    AbiConstructor.encode(AbiConstructor.fromAbi(receiptVerifierAbi), {
      bytecode: bytecode.receiptVerifier,
      args: [membership as Address],
    }),
    salt,
  );
  const jobBook = creationOf(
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
