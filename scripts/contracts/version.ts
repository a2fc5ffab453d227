/** Reads the version of a job, governance or other contract. The membership contract has `contractVersion`. */
import { jobBookAbi } from "../../node/src/chain/abi/jobBook.abi.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { nullIfLacking, viemAt } from "../lib/viem.ts";

/** The `VERSION` of the contracts in this checkout. */
export const newestVersion = 2;

/**
 * @param name the contract's name, for the message
 * @returns 1 for the released contracts, which have no such function
 * @throws Error if the contract is newer than this program; ChainError, RpcRefusal
 */
export async function readVersion(rpc: Endpoint, address: string, name: string): Promise<number> {
  // All contracts declare the function alike.
  const contract = { address: address as `0x${string}`, abi: jobBookAbi };
  const read = viemAt(rpc).readContract({ ...contract, functionName: "VERSION" });
  const version = Number((await read.catch(nullIfLacking)) ?? 1);
  if (version <= newestVersion) return version;
  throw new Error(
    `the ${name} at ${address} has version ${version}, and this program knows those up to ${newestVersion}: run the release that created it, or a later one`,
  );
}
