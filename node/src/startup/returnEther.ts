/** Once the contract has removed this member, it sends its wallet's ether to the holder of its token. Nobody else has the wallet's key. */
import { setTimeout as pause } from "node:timers/promises";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../chain/abi/membership.abi.ts";
import type { ClusterChain } from "../chain/chain.ts";
import { getErrorMessage } from "../errors.ts";
import { decodeResult } from "../lib/abiDecoding.ts";
import { retry } from "../runtime/lib/retry.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { Enclave } from "../tee/own/enclave.ts";
import type { NodeContext } from "./nodeContext.ts";

const ownerOf = AbiFunction.fromAbi(membershipAbi, "ownerOf");
const pollMs = 1_000;

export async function returnEther(
  { config, log, signal }: NodeContext,
  enclave: Enclave,
  chain: ClusterChain,
  member: Member,
): Promise<void> {
  function findLeftToken(): bigint | null {
    const removal = member.removal();
    if (removal === null || member.chainView()?.view.view.confirmed !== true) return null;
    // A member that was voted out for its silence needs gas to register again. So do those of a recovered cluster, to go on
    // if the chain drops the declaration.
    const mayBeVotedOut = config.removeAfterMs !== null && !removal.revoked;
    return mayBeVotedOut || member.recovery()?.isJoined === false ? null : removal.tokenId;
  }

  async function send(): Promise<void> {
    let tokenId = findLeftToken();
    for (; tokenId === null; tokenId = findLeftToken()) await pause(pollMs, undefined, { signal });
    const data = await chain.callContract(
      chain.contract,
      AbiFunction.encodeData(ownerOf, [tokenId]),
    );
    const holder = decodeResult(ownerOf, data as `0x${string}`).toLowerCase();
    const wallet = await chain.openSharedWallet(enclave.wallet);
    if (holder === wallet.address) return;
    await wallet.sendBalance(holder, []);
    log.info({ holder }, "this member has left, and has sent its ether to its token's holder");
  }

  await retry(send, {
    signal,
    isMetered: true,
    onFailure: (error) =>
      log.warn({ reason: getErrorMessage(error) }, "this member could not return its ether yet"),
  });
}
