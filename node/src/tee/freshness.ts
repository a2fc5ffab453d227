/**
 * The freshness of proofs: which block a boot names in its proof, and how verifiers derive the proof's age from that
 * block. Both are in this file because they must match.
 *
 * A block shows that a quote was not made before it. But on a chain with few blocks, the age of the block says little:
 * a quote over the newest block is as fresh as the chain allows. So a proof starts to age when a boot would have named
 * a later block. That age is measured by the chain's clock, and by how long this machine has known of newer blocks. A
 * host cannot turn back either measure.
 *
 * While the chain is unreachable, the last results read from it are used. A host could then present a quote that is too
 * old (though never for another key), or a quote whose image has since been removed from the contract's allowlists.
 * `graceMs` limits for how long. After that, a node accepts only the boots that other members confirm (withoutChain.ts).
 * The same holds for the blocks that endpoints lack because they are behind (runtime/contract/chainProgress.ts).
 */

import { ClusterError } from "../errors.ts";
import { findBlockByAge } from "../lib/blockSearch.ts";
import type { Admission, BootProof, Machine, ReadAdmission } from "../runtime/attestation.ts";
import type { AdmissionCache } from "../runtime/contract/admissionCache.ts";
import {
  type ChainProgress,
  chooseProofCheck,
  measureAgeMs,
  type ProofCheck,
} from "../runtime/contract/chainProgress.ts";
import type { Block, Log } from "../runtime/ports.ts";
import { QuoteError } from "./quote/quote.ts";

export type Blocks = {
  /** The newest block. @param ageMsMax the result of a read that is at most this old is enough */
  readonly head: (ageMsMax?: number) => Promise<Block>;
  /** The block with that number on the current chain; null if there is none. */
  readonly blockAt: (number: bigint) => Promise<Block | null>;
};

export type Freshness = {
  /** @throws QuoteError quote.blockUnknown, quote.stale; ChainError after `graceMs` without a response */
  expectFresh(proof: BootProof): Promise<ProofCheck | "unreachable">;
  /** @throws ChainError when there is no earlier result, or the chain is unreachable for too long */
  readonly admission: ReadAdmission;
  /**
   * For a boot that is accepted already. It uses an earlier result of any age, so that evidence from Intel against the
   * boot still counts during a long outage of the chain.
   */
  readonly admissionAgain: ReadAdmission;
  /**
   * The later of `dateMs` and the newest block's timestamp, because a host can turn back `dateMs` but not the chain's
   * clock.
   */
  timeMs(): number;
  /** Reads the newest block, if the chain can be reached. */
  refresh(readAgeMsMax?: number): Promise<void>;
};

export type FreshnessOptions = Blocks & {
  readonly progress: () => ChainProgress | null;
  readonly readAdmission: ReadAdmission;
  readonly admissions: Pick<AdmissionCache, "get" | "readThrough">;
  /** The time since the view of the contract was read; infinite while there is none. */
  readonly viewAgeMs: () => number;
  /** How old the endpoints' newest block was at that read. It counts only once they fail, because a chain may be idle. */
  readonly viewLagMs: () => number;
  readonly log: Log;
  /** Maximum age of a proof, counted from when it could have named a later block. */
  readonly ageMsMax: number;
  /** How long earlier results are used after they and the view were read. */
  readonly graceMs: number;
  /** Milliseconds of a monotonic clock. */
  readonly clockMs?: (() => number) | undefined;
  /** Milliseconds since the Unix epoch. */
  readonly dateMs?: (() => number) | undefined;
};

export function createFreshness(options: FreshnessOptions): Freshness {
  const { head, blockAt, readAdmission, admissions, viewAgeMs, log, ageMsMax, graceMs } = options;
  const { viewLagMs, clockMs = () => performance.now(), dateMs = Date.now } = options;
  const heights = createKnownHeights(ageMsMax, clockMs);
  let newest: Block | null = null;

  /** Returns null if the chain is unreachable within the grace period, and throws after that period. */
  async function tryRead<Value>(read: () => Promise<Value>): Promise<Value | null> {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof ClusterError) || viewAgeMs() > graceMs) throw error;
      return null;
    }
  }

  async function expectFresh(proof: BootProof): Promise<ProofCheck | "unreachable"> {
    const proofBlockNumber = BigInt(proof.blockNumber);
    const earlyRead = blockAt(proofBlockNumber).catch(() => null);
    const headBlock = await tryRead(head);
    if (headBlock === null) {
      log.warn(
        { boot: proof.bootKey },
        "the chain is unreachable: a proof's block was not checked",
      );
      return viewAgeMs() + viewLagMs() > graceMs ? "by-witnesses" : "unreachable";
    }
    recordHead(headBlock);
    const check = chooseCheck(proof, false);
    if (check !== "by-chain") return check;
    // This does not use `tryRead`: an endpoint that returns the newest block is reachable. If it cannot or will not
    // return this block, as with very old ones, the proof cannot be verified.
    const earlyBlock = await earlyRead;
    // The block may have arrived between the two reads.
    const block =
      earlyBlock?.hash === proof.blockHash ? earlyBlock : await blockAt(proofBlockNumber);
    if (block === null) throw blockUnknown(proof);
    const isOnOtherBranch = block.hash !== proof.blockHash;
    const branchCheck = isOnOtherBranch ? chooseCheck(proof, true) : check;
    if (isOnOtherBranch && branchCheck === "by-chain") throw blockUnknown(proof);
    // The age goes by the block's number, so it holds for another branch too.
    // A proof is never older than its block. Where blocks are frequent, this check is enough.
    const isRecentBlock = headBlock.timestampMs - block.timestampMs <= ageMsMax;
    const byChainMs = isRecentBlock ? 0 : await ageByChain(proofBlockNumber, headBlock, blockAt);
    const ageMs = Math.max(
      byChainMs,
      Math.round(heights.knownForMs(getOutdatingHeight(proofBlockNumber))),
    );
    if (ageMs <= ageMsMax) return branchCheck;
    throw new QuoteError(
      { code: "quote.stale", ageMs, ageMsMax },
      `the quote's block has been out of date for ${ageMs} ms, at most ${ageMsMax} ms are accepted`,
    );
  }

  function chooseCheck({ blockNumber, bootKey }: BootProof, isOnOtherBranch: boolean): ProofCheck {
    const check = chooseProofCheck(BigInt(blockNumber), options.progress(), isOnOtherBranch);
    if (check !== "by-chain")
      log.warn({ boot: bootKey }, "the RPC endpoints are behind: a proof's block was not checked");
    return check;
  }

  function recordHead(headBlock: Block): void {
    newest = headBlock;
    heights.record(headBlock.number);
  }

  async function readOrRecall(
    machine: Machine,
    recallMsMax: number,
    readAgeMsMax?: number,
  ): Promise<Admission> {
    try {
      return await admissions.readThrough(machine, readAdmission, readAgeMsMax);
    } catch (error) {
      const known = admissions.get(machine);
      if (!(error instanceof ClusterError) || known === null) throw error;
      if (Math.max(viewAgeMs() + viewLagMs(), measureAgeMs(known, clockMs())) > recallMsMax)
        throw error;
      return known.admission;
    }
  }

  return {
    expectFresh,
    admission: (machine, readAgeMsMax) => readOrRecall(machine, graceMs, readAgeMsMax),
    admissionAgain: (machine, readAgeMsMax) =>
      readOrRecall(machine, Number.POSITIVE_INFINITY, readAgeMsMax),
    timeMs: () => Math.max(dateMs(), newest?.timestampMs ?? 0),
    refresh: async (readAgeMsMax) => {
      const headBlock = await tryRead(() => head(readAgeMsMax)).catch(() => null);
      if (headBlock !== null) recordHead(headBlock);
    },
  };
}

function blockUnknown({ blockNumber, blockHash }: BootProof): QuoteError {
  return new QuoteError(
    { code: "quote.blockUnknown", blockNumber, blockHash },
    `the quote names block ${blockNumber} ${blockHash}, which is not on the chain that this node sees`,
  );
}

// A proof names a block at least this far behind the head, because the newest blocks are the ones that get replaced.
// Verifiers of all releases count on this number to compute a proof's age.
const blocksBehindHead = 2n;
/** A proof's block is also this old, so that a verifier whose endpoint lags by a few seconds knows it. */
const proofBlockAgeMs = 4_000;
/** If the newest block is further ahead of this machine's clock, somebody has moved a development chain's clock. */
const clockSkewMsMax = 15_000;

/**
 * A block that is further behind than `blocksBehindHead` makes the proof start to age at once. So the block's age counts
 * up to now, not up to the newest block: on a chain that has stopped, a new proof must not be stale.
 *
 * @param dateMs milliseconds since the Unix epoch
 * @throws ChainError
 */
export async function selectProofBlock({ head, blockAt }: Blocks, dateMs: number): Promise<Block> {
  const newest = await head();
  const number = newest.number > blocksBehindHead ? newest.number - blocksBehindHead : 0n;
  const block = (await blockAt(number)) ?? newest;
  if (newest.timestampMs - dateMs > clockSkewMsMax) return block;
  const missingAgeMs = proofBlockAgeMs - (Math.max(dateMs, newest.timestampMs) - block.timestampMs);
  if (missingAgeMs <= 0) return block;
  return (await findBlockByAge(block, missingAgeMs, blockAt)) ?? block;
}

/** The height from which a boot would have named a later block than the given one. */
const getOutdatingHeight = (proofBlockNumber: bigint): bigint =>
  proofBlockNumber + blocksBehindHead + 1n;

/**
 * The proof's age in milliseconds by the chain's clock, which no host can turn back.
 *
 * @throws ChainError
 */
export async function ageByChain(
  proofBlockNumber: bigint,
  newest: Block,
  blockAt: Blocks["blockAt"],
): Promise<number> {
  const number = getOutdatingHeight(proofBlockNumber);
  if (number >= newest.number) return 0;
  const outdatingBlock = (await blockAt(number)) ?? newest;
  return newest.timestampMs - outdatingBlock.timestampMs;
}

type KnownHeights = {
  /** Call this with every newest block. */
  record(height: bigint): void;
  /** For how many milliseconds the chain has been known to have this height, accurate to `stepMs`; at least 0. */
  knownForMs(height: bigint): number;
};

/**
 * Measures the age by this machine's own clock. The chain's clock stands still while there are no new blocks, so by
 * that clock a quote kept by a host would not age.
 */
function createKnownHeights(stepMs: number, clockMs: () => number): KnownHeights {
  /** When each height was seen, newest first. */
  let samples: readonly { readonly height: bigint; readonly atMs: number }[] = [];
  return {
    record(height) {
      const atMs = clockMs();
      // Blocks that a reorganisation has removed do not count.
      const clampedSamples = samples.map((sample) =>
        sample.height > height ? { ...sample, height } : sample,
      );
      const needsNewSample =
        clampedSamples[0] === undefined || atMs - clampedSamples[0].atMs >= stepMs;
      samples = needsNewSample ? [{ height, atMs }, ...clampedSamples.slice(0, 1)] : clampedSamples;
    },
    knownForMs(height) {
      const earliest = samples.findLast((sample) => sample.height >= height);
      return earliest === undefined ? 0 : clockMs() - earliest.atMs;
    },
  };
}
