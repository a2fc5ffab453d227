/** Reads which workloads a membership contract's owner has allowed. One contract stores this for all clusters. */
import * as AbiFunction from "ox/AbiFunction";
import { decodeResult } from "../../lib/abiDecoding.ts";
import type { WorkloadRole } from "../../runtime/ports.ts";
import { workloadsAbi } from "../abi/workloads.abi.ts";
import type { BlockSelector, ViewCalls } from "./viewCalls.ts";

/**
 * The same address on every chain: it depends only on the factory that creates the contract,
 * which has one address everywhere.
 *
 * @see EIP-1014; https://github.com/Arachnid/deterministic-deployment-proxy
 */
export const workloadsContract = "0xeef0b438696c5f174b2bd1d4fc8ae84d9b974460";

const workloadsOf = AbiFunction.fromAbi(workloadsAbi, "workloadsOf");

/**
 * @param calls for `workloadsContract`
 * @returns an empty list if nobody has created that contract yet
 * @throws ChainError chain.unreachable, RpcRefusal
 */
export async function readWorkloads(
  { callAt, decodeOrThrow }: ViewCalls,
  membership: string,
  block: BlockSelector,
): Promise<readonly WorkloadRole[]> {
  const data = await callAt(workloadsOf, [membership], block);
  if (data === "0x") return [];
  return decodeOrThrow(() =>
    decodeResult(workloadsOf, data).map(({ appId, composeHash, role }) => ({
      user: `${appId.slice(2)}/${composeHash.slice(2)}`.toLowerCase(),
      role,
    })),
  );
}
