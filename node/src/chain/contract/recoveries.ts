/** Reads the recoveries that the owner has declared in the membership contract. */
import * as AbiFunction from "ox/AbiFunction";
import { decodeResult } from "../../lib/abiDecoding.ts";
import type { Block } from "../../runtime/ports.ts";
import type { DeclaredRecovery } from "../../stateMachine/backup/recovery.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import type { Endpoint } from "../endpoints/rpc.ts";
import { toChainError } from "./refusal.ts";
import { type BlockSelector, createViewCalls } from "./viewCalls.ts";

type ClusterFacts = {
  readonly mandate: number;
  readonly coldMandate: number;
  readonly beginnings: readonly string[];
};

const recoveriesFunction = AbiFunction.fromAbi(membershipAbi, "recoveries");
/** The owner can declare any time, and `Date` ends here. */
const timeMsMax = 8.64e15;
/** Until then, a reorganisation could put another declaration before the same genesis. */
const finalAfterMs = 3_600_000;

/**
 * @returns the oldest first; none for the contracts of 0.4.0 and earlier
 * @throws ChainError chain.unreachable, RpcRefusal
 */
export async function readRecoveries(
  endpoint: Endpoint,
  contract: string,
  block: BlockSelector = "latest",
): Promise<DeclaredRecovery[]> {
  const { callAt, decodeOrThrow } = createViewCalls(endpoint, contract);
  try {
    const data = await callAt(recoveriesFunction, [], block);
    return decodeOrThrow(() => decodeRecoveries(data));
  } catch (error) {
    if (toChainError("recoveries", error).fault.code === "chain.reverted") return [];
    throw error;
  }
}

/**
 * Returns a function that begins to read the newest recovery at a block. The function that it returns ends the read, once the
 * cluster is known. A running cluster needs no call: every recovery clears the
 * beginnings, so the first beginning identifies it. After a recovery, that beginning is shown as a cold start.
 */
export function createRecoveryReader(endpoint: Endpoint, contract: string) {
  let known: { readonly genesis: string; readonly recovery: DeclaredRecovery | null } | null = null;
  let isLikelyNeeded = true;
  return ({ hash: blockHash, timestampMs }: Block) => {
    const read = () => readRecoveries(endpoint, contract, { blockHash });
    // It then shares the request of the block's other calls, and costs no round trip.
    const early = isLikelyNeeded ? read() : null;
    early?.catch(() => undefined);
    return async ({
      mandate,
      coldMandate,
      beginnings: [genesis],
    }: ClusterFacts): Promise<DeclaredRecovery | null> => {
      isLikelyNeeded = false;
      if (mandate > 0 && coldMandate === 0) return null;
      if (known !== null && known.genesis === genesis) return known.recovery;
      const recovery = (await (early ?? read())).at(-1) ?? null;
      const isFinal = recovery === null || timestampMs - recovery.timeMs >= finalAfterMs;
      if (genesis !== undefined && isFinal) known = { genesis, recovery };
      else isLikelyNeeded = true;
      return recovery;
    };
  };
}

function decodeRecoveries(data: `0x${string}`): DeclaredRecovery[] {
  return decodeResult(recoveriesFunction, data).map(
    ({ request, abandonedAnchor: anchor, ...recovery }) => ({
      number: Number(request.number),
      checkpoint: { ...request.checkpoint, index: Number(request.checkpoint.index) },
      revision: Number(request.revision),
      backupTimeMs: Math.min(Number(request.backupTimeMs), timeMsMax),
      lostKeys: Number(request.lostKeys),
      ticketHash: request.ticketHash,
      genesisSize: request.genesisSize,
      abandonedAnchor:
        anchor.index === 0n
          ? null
          : { ...anchor, index: Number(anchor.index), blockNumber: Number(anchor.blockNumber) },
      lastMandate: Number(recovery.lastMandate),
      lastTokenId: Number(recovery.lastTokenId),
      block: Number(recovery.blockNumber),
      timeMs: Number(recovery.timestamp) * 1_000,
    }),
  );
}
