/** Reads the version of a job, governance or other contract. For the membership contract, use `contractVersion`. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createViemActions, nullIfLacking } from "../../lib/viem.ts";
import { jobBookAbi } from "./jobBook.abi.ts";

/** The `VERSION` of the contracts in this checkout. */
export const newestVersion = 2;

/**
 * @param name the contract's name, for the error message
 * @returns the version; 1 for the released contracts, which have no `VERSION` function
 * @throws Error if the contract is newer than this program; ChainError, RpcRefusal
 */
export async function readVersion(rpc: Endpoint, address: string, name: string): Promise<number> {
  // All contracts declare `VERSION` in the same way, so the job book's ABI works for each of them.
  const contract = { address: address as `0x${string}`, abi: jobBookAbi };
  const read = createViemActions(rpc).readContract({ ...contract, functionName: "VERSION" });
  const version = Number((await read.catch(nullIfLacking)) ?? 1);
  if (version <= newestVersion) return version;
  throw new Error(
    `the ${name} at ${address} has version ${version}, and this program supports versions up to ${newestVersion}: run the release that created it, or a later one`,
  );
}
