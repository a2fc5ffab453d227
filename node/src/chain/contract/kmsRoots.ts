/** Reads the KMS roots that the membership contract allows. */
import * as AbiFunction from "ox/AbiFunction";
import { type MemberId, memberId } from "../../consensus/state/ids.ts";
import { decodeResult } from "../../lib/abiDecoding.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import { toChainError } from "./refusal.ts";
import type { BlockSelector, ViewCalls } from "./viewCalls.ts";

const kmsRootsFunction = AbiFunction.fromAbi(membershipAbi, "kmsRoots");

/**
 * @returns the roots, oldest first; null for the contracts of 0.2.0 and earlier, which allow only `kmsRoot()`
 * @throws ChainError chain.unreachable, RpcRefusal
 */
export async function readKmsRoots(
  { callAt, decodeOrThrow }: ViewCalls,
  block: BlockSelector,
): Promise<{ readonly roots: readonly MemberId[]; readonly generation: number } | null> {
  try {
    const data = await callAt(kmsRootsFunction, [], block);
    const [roots, generation] = decodeOrThrow(() => decodeResult(kmsRootsFunction, data));
    return {
      roots: roots.map((root) => memberId(root.toLowerCase())),
      generation: Number(generation),
    };
  } catch (error) {
    if (toChainError("kmsRoots", error).fault.code === "chain.reverted") return null;
    throw error;
  }
}
