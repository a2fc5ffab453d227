/**
 * Converts a duration into a block, by timestamps. A number of blocks says nothing about time: chains have a block every
 * 0.2 to 12 seconds, change that rate in upgrades, and a development chain has no rate at all. Timestamps are whole
 * seconds, so several blocks may share one.
 */

export type TimedBlock = { readonly number: bigint; readonly timestampMs: number };

/** The first guess assumes this block time. On slower chains it goes too far back, which reveals their block time. */
const fastestBlockMs = 200;
/** The search aims at this multiple of the wanted age, and accepts any block up to `max`. */
const ageFactor = { aim: 1.1, max: 1.25 } as const;

/**
 * Finds a block that is at least `ageMs` older than `newest`: either the newest such block, or one that is at most a
 * quarter older than required. At a steady block time this takes one to three calls.
 *
 * @param blockAt returns null if there is no such block
 * @returns null if the chain is younger than `ageMs`, or if `blockAt` lacks a block
 */
export async function findBlockByAge<Block extends TimedBlock>(
  newest: TimedBlock,
  ageMs: number,
  blockAt: (number: bigint) => Promise<Block | null>,
): Promise<Block | null> {
  const getAgeMs = ({ timestampMs }: TimedBlock) => newest.timestampMs - timestampMs;
  const aimMs = ageFactor.aim * ageMs;
  let tooYoung = newest;
  let oldEnough: Block | null = null;

  function guessOlder(): bigint {
    const blocks = Number(newest.number - tooYoung.number);
    const blockMs = blocks === 0 ? fastestBlockMs : Math.max(getAgeMs(tooYoung), 1_000) / blocks;
    const depth = BigInt(Math.max(2 * blocks, Math.ceil(aimMs / blockMs), 1));
    return depth < newest.number ? newest.number - depth : 0n;
  }

  function guessBetween(old: TimedBlock, round: number): bigint {
    const blocks = Number(tooYoung.number - old.number);
    // Interpolation is slow if the block time is irregular, so later rounds bisect.
    const share =
      round < 3 ? (aimMs - getAgeMs(tooYoung)) / (getAgeMs(old) - getAgeMs(tooYoung)) : 0.5;
    return tooYoung.number - BigInt(Math.min(blocks - 1, Math.ceil(share * blocks)));
  }

  for (let round = 0; tooYoung.number > 0n; round += 1) {
    const block = await blockAt(oldEnough === null ? guessOlder() : guessBetween(oldEnough, round));
    // An endpoint that returns another block than the requested one must not keep the search going.
    if (block === null || block.number >= tooYoung.number) return null;
    if (oldEnough !== null && block.number <= oldEnough.number) return null;
    if (getAgeMs(block) >= ageMs) oldEnough = block;
    else tooYoung = block;
    if (oldEnough === null) continue;
    const isNewest = oldEnough.number + 1n === tooYoung.number;
    if (isNewest || getAgeMs(oldEnough) <= ageFactor.max * ageMs) return oldEnough;
  }
  return null;
}
