/** Reads the app epochs that the membership contract allows. */
import * as AbiFunction from "ox/AbiFunction";
import { decodeResult } from "../../lib/abiDecoding.ts";
import type { AppEpochs } from "../../runtime/attestation.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import { toChainError } from "./refusal.ts";
import type { BlockSelector, ViewCalls } from "./viewCalls.ts";

const appEpochsFunction = AbiFunction.fromAbi(membershipAbi, "appEpochs");
/** The contract's `APP_EPOCHS_MAX`. A verifier tries each epoch, so an endpoint must not be able to name more. */
const appEpochsMax = 8;

/**
 * @returns undefined if only epoch 0 is allowed, as in all contracts of 0.3.0 and earlier
 * @throws ChainError chain.unreachable, RpcRefusal
 */
export async function readAppEpochs(
  { callAt, decodeOrThrow }: ViewCalls,
  block: BlockSelector,
): Promise<AppEpochs | undefined> {
  try {
    const data = await callAt(appEpochsFunction, [], block);
    return decodeOrThrow(() => decodeAppEpochs(data));
  } catch (error) {
    if (toChainError("appEpochs", error).fault.code === "chain.reverted") return undefined;
    throw error;
  }
}

function decodeAppEpochs(data: `0x${string}`): AppEpochs | undefined {
  const [oldest, current] = decodeResult(appEpochsFunction, data);
  if (oldest > current || current - oldest >= appEpochsMax)
    throw new Error(`the contract cannot allow the app epochs ${oldest} to ${current}`);
  return current === 0 ? undefined : { oldest, current };
}
