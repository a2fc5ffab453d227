/**
 * Gets this boot's attestation quote, which binds its wallet, its keys, the cluster and a recent block to the code that
 * runs. `proveStatement` makes one such proof, and `createBootProver` keeps it fresh. agent.ts calls the SDK's `getQuote`.
 *
 * Peers check the proof in ../verifyBoot.ts. Next, runtime/contract/nftRegistration.ts registers the wallet with the
 * quote's hash.
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import type { BootKey } from "../../consensus/state/ids.ts";
import { ClusterError } from "../../errors.ts";
import type { BootProof, ProveBoot } from "../../runtime/attestation.ts";
import {
  type ChainProgress,
  chooseProofCheck,
  isBehind,
  lagMsMax,
  listProofBlocks,
} from "../../runtime/contract/chainProgress.ts";
import { chooseWaitPauseMs } from "../../runtime/lib/waitPause.ts";
import type { Block, Log } from "../../runtime/ports.ts";
import { type Blocks, selectProofBlock } from "../freshness.ts";
import { bootHash, bootReportData } from "../reportData.ts";
import type { Enclave } from "./enclave.ts";
import { personalHash } from "./wallet.ts";

export type BootProver = Blocks & {
  readonly enclave: Pick<Enclave, "wallet" | "quote" | "keyProof">;
  readonly bootKey: BootKey;
  readonly tlsKey: string;
  readonly cluster: { readonly chainId: number; readonly contract: string };
  readonly progress?: () => ChainProgress | null;
  /** The blocks to name while the endpoints are unreachable or behind, newest first. */
  readonly fetchStatedBlocks?: () => Promise<readonly Block[]>;
  readonly log: Log;
  /**
   * A new quote is made at this age. Half of the age that verifiers accept leaves a margin for differences between the
   * clocks.
   */
  readonly renewAfterMs?: number;
  readonly nowMs?: () => number;
};

/** Maximum age of this boot's proof. It is renewed at this age even if peers accept older proofs. */
export const proofAgeMsMax = 300_000;
/**
 * When to check, once, that the proof's block is still on the chain. If a peer finds that the block is gone, it closes
 * the connection, and a new proof is made at once.
 */
const recheckAfterMs = 60_000;
/**
 * A peer that always refuses this boot must not cause many quotes and RPC calls. The pause grows while it does. With a
 * shorter pause, each new proof could stay ahead of a peer whose endpoints lag too little to count as behind.
 */
const renewOnRefusalEveryMs = lagMsMax;
/** Refusals with shorter gaps are one series. A peer that starts refuses briefly, which says nothing about the block. */
const refusalGapMsMax = 30_000;

type CachedProof = {
  readonly proof: BootProof;
  readonly createdMs: number;
  /** Whether the endpoints showed the present when it was made. Otherwise its block may be days old. */
  readonly hadChain: boolean;
  isChecked: boolean;
};

/**
 * Gets a quote from the guest agent, and signs its statement with the wallet.
 *
 * @throws EnclaveError
 */
export async function proveStatement(
  {
    enclave,
    bootKey,
    tlsKey,
    cluster,
  }: Pick<BootProver, "enclave" | "bootKey" | "tlsKey" | "cluster">,
  block: Pick<Block, "number" | "hash">,
): Promise<BootProof> {
  const { wallet } = enclave;
  const statement = {
    ...cluster,
    wallet: wallet.address,
    bootKey,
    tlsKey,
    blockNumber: block.number,
    blockHash: block.hash,
  };
  const { quote, eventLog } = await enclave.quote(bootReportData(statement));
  return {
    wallet: wallet.address,
    bootKey,
    tlsKey,
    blockNumber: block.number.toString(),
    blockHash: block.hash,
    quote,
    eventLog,
    signature: proofSignature(wallet.sign(personalHash(bootHash(statement)))),
    keyProof: enclave.keyProof,
  };
}

/**
 * One proof serves all peers until it is `renewAfterMs` old (default 5 minutes). Whether its block is still on the
 * chain is checked in the background, so a call waits for chain and quote only when there is no fresh proof. If a peer
 * refused the proof, it may have been too old, so a new one is made at once, also in the background. If the refusals go
 * on, the blocks that the members state take turns, because one may be made up. While there is no
 * block to name, or the guest agent is unreachable, the last proof is returned. When the chain returns, a new proof is
 * made at once, because verifiers that can read the chain may refuse an old block.
 *
 * @throws EnclaveError, ChainError while there is no proof at all
 */
export function createBootProver(prover: BootProver): ProveBoot {
  const { renewAfterMs = proofAgeMsMax, nowMs = () => performance.now(), log } = prover;
  let cached: CachedProof | null = null;
  let renewal: Promise<BootProof> | null = null;
  let lastRefusalMs = Number.NEGATIVE_INFINITY;
  let refusedSinceMs = 0;
  let seriesEndsMs = Number.NEGATIVE_INFINITY;
  let turn = 0;
  let hasOtherBlocks = false;

  async function proveBoot(wasRefused = false): Promise<BootProof> {
    if (cached === null) return await renew();
    const isInSeries = nowMs() <= seriesEndsMs;
    if (wasRefused) seriesEndsMs = nowMs() + refusalGapMsMax;
    const hasChainReturned = !cached.hadChain && hasChain();
    if (hasChainReturned || nowMs() - cached.createdMs >= renewAfterMs) {
      const { proof } = cached;
      // A block from the last regular read leaves enough of the margin.
      return await renew(hasChainReturned ? 0 : renewAfterMs / 4).catch((error: unknown) => {
        logFailure(error);
        return proof;
      });
    }
    if (nowMs() - lastRefusalMs > 2 * renewAfterMs) refusedSinceMs = nowMs();
    const pauseMs = chooseWaitPauseMs(
      nowMs() - refusedSinceMs,
      renewOnRefusalEveryMs,
      renewAfterMs,
    );
    if (wasRefused && nowMs() - lastRefusalMs >= pauseMs) {
      lastRefusalMs = nowMs();
      turn = isInSeries && hasOtherBlocks ? turn + 1 : 0;
      renew().catch(logFailure);
    } else if (!cached.isChecked && nowMs() - cached.createdMs >= recheckAfterMs) recheck(cached);
    return cached.proof;
  }

  function hasChain(): boolean {
    const progress = prover.progress?.() ?? null;
    return progress !== null && !isBehind(progress);
  }

  function renew(headAgeMsMax = 0): Promise<BootProof> {
    let hadChain = false;
    renewal ??= findBlocks({ ...prover, head: () => prover.head(headAgeMsMax) })
      .then((blocks) => {
        hadChain = hasChain();
        hasOtherBlocks = blocks.length > 1;
        return proveStatement(prover, blocks[turn % blocks.length] as Block);
      })
      .then((proof) => {
        if (cached === null)
          log.info({ event: "quoted" }, "got an attestation quote for this boot");
        cached = { proof, createdMs: nowMs(), hadChain, isChecked: false };
        return proof;
      })
      .finally(() => {
        renewal = null;
      });
    return renewal;
  }

  function recheck(current: CachedProof): void {
    current.isChecked = true;
    const { blockNumber, blockHash } = current.proof;
    if (chooseProofCheck(BigInt(blockNumber), prover.progress?.() ?? null) !== "by-chain") return;
    prover
      .blockAt(BigInt(blockNumber))
      .then((block) => (block?.hash === blockHash ? current.proof : renew()))
      .catch(logFailure);
  }

  function logFailure(error: unknown): void {
    const fault = error instanceof ClusterError ? error.fault : { reason: String(error) };
    log.warn({ fault }, "no new boot proof could be made; the last one is still used");
  }

  return proveBoot;
}

/** @returns at least one block */
async function findBlocks(prover: BootProver): Promise<readonly Block[]> {
  try {
    const own = await selectProofBlock(prover, Date.now());
    const progress = prover.progress?.() ?? null;
    const stated = isBehind(progress) ? await prover.fetchStatedBlocks?.() : [];
    return listProofBlocks(own, stated ?? [], progress);
  } catch (error) {
    const stated = error instanceof ClusterError ? await prover.fetchStatedBlocks?.() : [];
    if (stated === undefined || stated.length === 0) throw error;
    return stated;
  }
}

/** Encodes a signature as wallets and EVM tools expect it, with v as 27 or 28. */
function proofSignature(signature: Uint8Array): string {
  const [v = 0] = signature.subarray(64);
  return `0x${bytesToHex(signature.subarray(0, 64))}${(v + 27).toString(16)}`;
}
