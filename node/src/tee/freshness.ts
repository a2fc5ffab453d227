/**
 * The freshness of proofs: which block a boot names, and how others derive the proof's age from it. Both are in this
 * file because they must match.
 *
 * A block shows that a quote was not made before it. But where blocks are rare, the age of the block says little: a
 * quote over the newest block is as fresh as the chain allows. So a proof starts to age when a boot would have named a
 * later block. That is measured by the chain's clock, and by how long this machine has known of newer blocks. A host
 * can turn back neither.
 *
 * While the chain is unreachable, its last results are used. A host could then present a quote that is too old, though
 * never for another key, or one whose image has since been removed from the contract's lists. `graceMs` limits for how
 * long.
 */
import { ClusterError } from "../errors.ts";
import type { Admission, BootProof, ReadAdmission } from "../runtime/attestation.ts";
import type { Block, Log } from "../runtime/ports.ts";
import { QuoteError } from "./quote/quote.ts";

export type Blocks = {
  /** The newest block. */
  readonly head: () => Promise<Block>;
  /** The block with that number on the current chain; null if there is none. */
  readonly blockAt: (number: bigint) => Promise<Block | null>;
};

export type Freshness = {
  /** @throws QuoteError quote.blockUnknown, quote.stale; ChainError after `graceMs` without a response */
  expectFresh(proof: BootProof): Promise<void>;
  /** @throws ChainError when there is no earlier result, or the chain is unreachable for too long */
  readonly admission: ReadAdmission;
  /** The later time of `dateMs` and the newest block, as a host can only turn back the former. */
  timeMs(): number;
  /** Reads the newest block, if the chain can be reached. */
  refresh(): Promise<void>;
};

export type FreshnessOptions = Blocks & {
  readonly readAdmission: ReadAdmission;
  readonly log: Log;
  /** How long a later block than the proof's may have been available. */
  readonly ageMsMax: number;
  /** How long earlier results are used after the chain's last response. */
  readonly graceMs: number;
  /** Milliseconds of a monotonic clock. */
  readonly clockMs?: (() => number) | undefined;
  /** Milliseconds since the Unix epoch. */
  readonly dateMs?: (() => number) | undefined;
};

const admissionsMax = 256;

export function createFreshness(options: FreshnessOptions): Freshness {
  const { head, blockAt, readAdmission, log, ageMsMax, graceMs } = options;
  const { clockMs = () => performance.now(), dateMs = Date.now } = options;
  const admissions = new Map<string, Admission>();
  const heights = createKnownHeights(ageMsMax, clockMs);
  let newest: Block | null = null;
  let respondedMs = Number.NEGATIVE_INFINITY;

  /** null if the chain is unreachable, but not for too long. */
  async function tryRead<Value>(read: () => Promise<Value>): Promise<Value | null> {
    try {
      const result = await read();
      respondedMs = clockMs();
      return result;
    } catch (error) {
      if (!(error instanceof ClusterError) || clockMs() - respondedMs > graceMs) throw error;
      return null;
    }
  }

  async function expectFresh(proof: BootProof): Promise<void> {
    const named = BigInt(proof.blockNumber);
    const last = await tryRead(head);
    if (last === null) {
      log.warn(
        { boot: proof.bootKey },
        "the chain is unreachable: a proof's block was not checked",
      );
      return;
    }
    recordHead(last);
    // This does not use `tryRead`: an endpoint that returns the newest block is reachable. If it cannot or will not
    // return this block, as with very old ones, the proof cannot be verified.
    const block = await blockAt(named);
    if (block?.hash !== proof.blockHash) throw blockUnknown(proof);
    // A proof is never older than its block. Where blocks are frequent, this check is enough.
    const isYoung = last.timestampMs - block.timestampMs <= ageMsMax;
    const byChainMs = isYoung ? 0 : await ageByChain(named, last, blockAt);
    const ageMs = Math.max(byChainMs, Math.round(heights.knownFor(outdatedBy(named))));
    if (ageMs <= ageMsMax) return;
    throw new QuoteError(
      { code: "quote.stale", ageMs, ageMsMax },
      `the quote's block has been out of date for ${ageMs} ms, at most ${ageMsMax} ms are accepted`,
    );
  }

  function recordHead(last: Block): void {
    newest = last;
    heights.record(last.number);
  }

  async function admission(member: Parameters<ReadAdmission>[0]): Promise<Admission> {
    const name = JSON.stringify(member);
    const result = await tryRead(() => readAdmission(member));
    const known = result ?? admissions.get(name);
    // Call it again, for an error with the reason.
    if (known === undefined) return await readAdmission(member);
    admissions.delete(name);
    const oldest = admissions.keys().next();
    if (admissions.size >= admissionsMax && oldest.done !== true) admissions.delete(oldest.value);
    admissions.set(name, known);
    return known;
  }

  return {
    expectFresh,
    admission,
    timeMs: () => Math.max(dateMs(), newest?.timestampMs ?? 0),
    refresh: async () => {
      const last = await tryRead(head).catch(() => null);
      if (last !== null) recordHead(last);
    },
  };
}

function blockUnknown({ blockNumber, blockHash }: BootProof): QuoteError {
  return new QuoteError(
    { code: "quote.blockUnknown", blockNumber, blockHash },
    `the quote names block ${blockNumber} ${blockHash}, which is not on the chain as seen here`,
  );
}

// Endpoints of different members may lag by a block or two, and the newest blocks are the ones that get replaced.
// A verifier might not know them.
const blocksBehindHead = 2n;

/** @throws ChainError */
export async function selectProofBlock({ head, blockAt }: Blocks): Promise<Block> {
  const newest = await head();
  const number = newest.number > blocksBehindHead ? newest.number - blocksBehindHead : 0n;
  return (await blockAt(number)) ?? newest;
}

/** From this block on, a boot would have named a later one. */
const outdatedBy = (named: bigint): bigint => named + blocksBehindHead + 1n;

/**
 * The proof's age in milliseconds by the chain's clock, which no host can turn back.
 *
 * @throws ChainError
 */
export async function ageByChain(
  named: bigint,
  newest: Block,
  blockAt: Blocks["blockAt"],
): Promise<number> {
  const number = outdatedBy(named);
  if (number >= newest.number) return 0;
  const later = (await blockAt(number)) ?? newest;
  return newest.timestampMs - later.timestampMs;
}

type KnownHeights = {
  /** Call this with every newest block. */
  record(height: bigint): void;
  /** For how many milliseconds the chain has been known to have this height, accurate to `stepMs`; at least 0. */
  knownFor(height: bigint): number;
};

/**
 * Measures the age by this machine's own clock. The chain's clock stands still while there are no new blocks, so by
 * that clock a quote kept by a host would not age.
 */
function createKnownHeights(stepMs: number, clockMs: () => number): KnownHeights {
  /** The newest first. */
  let marks: readonly { readonly height: bigint; readonly atMs: number }[] = [];
  return {
    record(height) {
      const atMs = clockMs();
      // Blocks that a reorganisation has removed do not count.
      const known = marks.map((mark) => (mark.height > height ? { ...mark, height } : mark));
      const isDue = known[0] === undefined || atMs - known[0].atMs >= stepMs;
      marks = isDue ? [{ height, atMs }, ...known.slice(0, 1)] : known;
    },
    knownFor(height) {
      const first = marks.findLast((mark) => mark.height >= height);
      return first === undefined ? 0 : clockMs() - first.atMs;
    },
  };
}
