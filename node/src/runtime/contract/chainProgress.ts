/**
 * Decides whether a node's endpoints show the present, and what follows for proofs (protocol.md, 14.4 and 14.5).
 *
 * An endpoint that is stuck or lags still responds. So a response counts as a read of the chain at the time of its newest
 * block, and for later blocks the node is without the chain. Only the node's own endpoints and clocks decide that: no
 * proof and no other member can. A chain that makes no blocks looks the same as a stuck endpoint.
 *
 * These functions are pure. `nowMs` and `…AtMs` are times of a monotonic clock.
 */
import type { Block } from "../ports.ts";

/** The newest block of one endpoint. */
export type EndpointHead = {
  readonly block: Block;
  readonly firstReadAtMs: number;
  readonly readAtMs: number;
};

/** How far a quorum of a node's endpoints has followed the chain. */
export type ChainProgress = {
  readonly height: bigint;
  /** How old their newest block was when they were last read. */
  readonly lagMs: number;
};

/** When this node, or the members that confirmed it, read something from the chain. */
export type ReadTime = {
  readonly readAtMs: number;
  /** How old the endpoints' newest block was then. */
  readonly lagMs?: number;
  readonly isStored?: true;
};

/** Endpoints with an older newest block are behind. This allows for a missed slot on Ethereum. */
export const lagMsMax = 30_000;
/** How long a node judges new boots alone after it has read the chain. */
export const aloneMsMax = 3_600_000;

export function recordHead(
  known: EndpointHead | undefined,
  block: Block,
  nowMs: number,
): EndpointHead {
  const firstReadAtMs = known?.block.hash === block.hash ? known.firstReadAtMs : nowMs;
  return { block, firstReadAtMs, readAtMs: nowMs };
}

/**
 * @param heads of the endpoints whose last read has succeeded
 * @returns null if these are no quorum
 */
export function measureProgress(
  heads: readonly EndpointHead[],
  quorum: number,
  { nowMs, dateMs }: { readonly nowMs: number; readonly dateMs: number },
): ChainProgress | null {
  // The first measure still grows if a host turns back the date.
  const lags = heads.map(({ block, firstReadAtMs, readAtMs }) =>
    Math.max(readAtMs - firstReadAtMs, dateMs - (nowMs - readAtMs) - block.timestampMs),
  );
  const lagMs = lags.sort((a, b) => a - b)[quorum - 1];
  const height = heads.map(({ block }) => block.number).sort((a, b) => Number(b - a))[quorum - 1];
  return lagMs === undefined || height === undefined ? null : { height, lagMs };
}

export function isBehind(progress: ChainProgress | null): progress is ChainProgress {
  return progress !== null && progress.lagMs > lagMsMax;
}

/**
 * How a node whose endpoints respond judges the block of a proof.
 *
 * - `by-chain`: the block must be on its chain, and recent.
 * - `alone`, `by-witnesses`: the block is not checked, as if the chain had been unreachable since its newest block.
 */
export type ProofCheck = "by-chain" | "alone" | "by-witnesses";

/** @param isOnOtherBranch the endpoints show another block of that number, so they may have missed a reorganisation */
export function chooseProofCheck(
  blockNumber: bigint,
  progress: ChainProgress | null,
  isOnOtherBranch = false,
): ProofCheck {
  if (!isBehind(progress)) return "by-chain";
  if (blockNumber <= progress.height && !isOnOtherBranch) return "by-chain";
  return progress.lagMs > aloneMsMax ? "by-witnesses" : "alone";
}

/** The age of something that cannot be read again. It is as old as the block at which it was read. */
export function measureAgeMs({ readAtMs, lagMs = 0 }: ReadTime, nowMs: number): number {
  return nowMs - readAtMs + lagMs;
}

/** Whether a view or an admission is too old, or second-hand, to judge a new boot by it alone. */
export function needsWitnesses({ readAtMs, isStored }: ReadTime, nowMs: number): boolean {
  return isStored === true || nowMs - readAtMs > aloneMsMax;
}

/**
 * The blocks that a proof may name, in the order in which they are tried. Any stated block may be made up.
 *
 * @param own the choice from this node's endpoints
 * @param stated the blocks in the members' statements, newest first
 */
export function listProofBlocks(
  own: Block,
  stated: readonly Block[],
  progress: ChainProgress | null,
): readonly Block[] {
  const later = stated.filter(({ number }) => chooseProofCheck(number, progress) !== "by-chain");
  return [...later, own];
}
