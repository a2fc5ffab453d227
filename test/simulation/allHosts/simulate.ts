/**
 * One run in which all hosts collude to undo an anchored entry.
 *
 * - `world.ts`, `process.ts`, `chain.ts`: the real core, and the model of the contract.
 * - `hosts.ts`: what hosts can do. `*Moves.ts` combine that at random, and `schedules/` by hand.
 * - `history.ts`, `oracle.ts`: the true entries, and what must hold for them.
 */
import { createRandom, type Random } from "../../../scripts/lib/random.ts";
import { oneLogRevision } from "../contract/checkpoints.ts";
import { Violation } from "../oracle/violation.ts";
import { type Adversary, advance, keep } from "./adversary.ts";
import { submitConflicting } from "./chain.ts";
import {
  addMember,
  anchorAny,
  changeLeader,
  mineLate,
  recover,
  removeMember,
} from "./contractMoves.ts";
import type { Counts } from "./counts.ts";
import { fork, forkBehindSnapshot, replaceBoot } from "./forkMoves.ts";
import { found } from "./hosts.ts";
import { LostAnchor, type Way } from "./oracle.ts";
import { tickMs } from "./process.ts";
import {
  compact,
  confirmWrite,
  deliverLate,
  leaveTail,
  mix,
  overwrite,
  repeatColdStart,
  resume,
  resumeQuorum,
  visit,
} from "./processMoves.ts";
import { createWorld, type Settings, type World } from "./world.ts";

export type Outcome = {
  readonly violation: { readonly invariant: string; readonly detail: string } | null;
  /** Null unless an anchored entry was lost. */
  readonly way: Way | null;
  readonly assertions: readonly string[];
  readonly counts: Counts;
  readonly trace: readonly string[];
};

export type AllHostsRun = Outcome & { readonly seed: number; readonly contractRevision: number };

type Move = (adversary: Adversary) => void;

/** Each run draws one of the weights of each move, so that some runs repeat a few moves very often. */
const weights: readonly (readonly [Move, readonly number[]])[] = [
  [fork, [4, 8]],
  [resume, [3, 8]],
  [anchorAny, [2, 6, 12]],
  [forkBehindSnapshot, [1, 3]],
  [replaceBoot, [0, 2, 6]],
  [resumeQuorum, [0, 2, 6]],
  [leaveTail, [0, 2, 6]],
  [mix, [0, 1, 4]],
  [overwrite, [0, 0, 4]],
  [visit, [0, 3, 8]],
  [repeatColdStart, [0, 2, 5]],
  [compact, [0, 1, 5]],
  [deliverLate, [0, 2]],
  [confirmWrite, [0, 2]],
  [mineLate, [1, 2]],
  [changeLeader, [0, 2]],
  [addMember, [0, 0, 3]],
  [removeMember, [0, 0, 1]],
  [recover, [0, 0, 0, 0, 0, 0, 1]],
];

const movesMax = 120;
const stepsMax = 5_000;

export function simulateAllHosts(
  seed: number,
  { contractRevision = oneLogRevision, isRecording = false } = {},
): AllHostsRun {
  const random = createRandom(seed);
  const world = createWorld(drawSettings(random, contractRevision), isRecording);
  return { seed, contractRevision, ...judge(world, () => makeMoves(world, random)) };
}

function drawSettings(random: Random, contractRevision: number): Settings {
  return {
    contractRevision,
    memberCount: random.pick([1, 3, 3, 3, 3, 5] as const),
    coldStart: random.chance(0.35) ? "majority" : "all",
    batchBytesMax: random.pick([1, 100, 400, 100_000]),
    retainedEntries: random.pick([0, 2, 50]),
    chainWaitMs: random.pick([0, 0, tickMs * 2, null]),
    suspendAfterMs: random.chance(0.5) ? tickMs * 5 : 45_000,
  };
}

function makeMoves(world: World, random: Random): void {
  const moves = weights.flatMap(([move, choices]) => Array<Move>(random.pick(choices)).fill(move));
  const interruptions = random.pick([0.1, 0.3, 0.6]);
  const adversary: Adversary = { world, random, groups: [], backups: [], interruptions };
  world.trace.note(() => JSON.stringify(world.settings));
  const founders = found(world);
  advance(adversary, founders, { ticks: 8 });
  keep(adversary, founders);
  for (let made = 0; made < movesMax && world.stepCount < stepsMax; made += 1) {
    const move = random.pick(moves);
    world.trace.note(() => `move: ${move.name}`);
    move(adversary);
    submitConflicting(world);
  }
}

export function judge(world: World, play: () => void): Outcome {
  let violation: Violation | null;
  try {
    play();
    violation = world.brokenLemma;
  } catch (error) {
    const detail = error instanceof Error ? `${error.stack}` : String(error);
    violation =
      error instanceof Violation ? error : new Violation("the core does not throw", detail);
  }
  return {
    violation:
      violation === null ? null : { invariant: violation.invariant, detail: violation.message },
    way: violation instanceof LostAnchor ? violation.way : null,
    assertions: [...world.assertions],
    counts: world.counts,
    trace: world.trace.lines(),
  };
}
