/**
 * Serves attestation from the regular reads of the contract, where that is enough.
 *
 * Each read of the contract also reads the admission of every machine that this node has asked about, in the same call.
 * That shows changes of the allowlists, and lets the node verify running boots again without any call. A new boot gets
 * reads of its own, within a budget, because a refused boot keeps trying. Beyond the budget, it is judged by the last
 * regular read. If the owner has revoked it since, the next read drops it, like any boot that was already running.
 */
import type { Admission, Machine, ReadAdmission } from "../../runtime/attestation.ts";
import { admissionsMax, toMachineKey } from "../../runtime/contract/admissionCache.ts";
import type { Block, ChainView } from "../../runtime/ports.ts";
import { ChainError } from "../errors.ts";

/** All of these are quorum reads. @see QuorumRead.turn */
export type ChainReads = {
  readonly readView: (turn?: number) => Promise<ChainView>;
  readonly readAdmission: (machine: Machine, turn?: number) => Promise<Admission>;
  readonly blockAt: (number: bigint) => Promise<Block | null>;
};

export type RecentReads = {
  /** @param isRoutine nobody waits for this read, so the endpoints may take turns */
  read(isRoutine?: boolean): Promise<ChainView>;
  /** The newest block. @param ageMsMax the result of a read that is at most this old is enough */
  head(ageMsMax?: number): Promise<Block>;
  /** The block with that number on the current chain; null if there is none. */
  blockAt(number: bigint): Promise<Block | null>;
  readonly readAdmission: ReadAdmission;
  /** Grows whenever an earlier result of `readAdmission` may have become wrong. */
  readonly policyVersion: () => number;
};

/** `result` has settled, and may be a failure. */
type Reading<Value> = { readonly startedMs: number; readonly result: Promise<Value> };
type WatchedMachine = {
  readonly machine: Machine;
  /** The last admission as JSON; null while no read has succeeded. */
  readonly text: string | null;
  readonly reading: Reading<Admission>;
};

/** A little more than the default time between two regular reads. */
export const stateAgeMsMax = 65_000;
/** A boot's proof names the same block for this long. */
const blockAgeMsMax = 300_000;
const blocksMax = 256;
/** The node asks about all machines that it remembers after each read, so those alone must not fill the list. */
const watchedMax = admissionsMax + 32;

export function createRecentReads(reads: ChainReads): RecentReads {
  const machines = watchMachines(reads);
  const takeExtraRead = createBudget(100, 600_000);
  let lastView: Reading<ChainView> | null = null;
  let turns = 0;

  async function read(isRoutine = false): Promise<ChainView> {
    if (isRoutine) turns += 1;
    const turn = isRoutine ? turns : undefined;
    const [reading] = await Promise.all([settle(reads.readView(turn)), machines.readAll(turn)]);
    if (lastView === null || reading.startedMs >= lastView.startedMs) lastView = reading;
    return await reading.result;
  }

  function reuse<Value>(reading: Reading<Value> | null, ageMsMax: number): Promise<Value> | null {
    if (reading === null) return null;
    const ageMs = performance.now() - reading.startedMs;
    if (ageMs > stateAgeMsMax) return null;
    return ageMs < ageMsMax || !takeExtraRead() ? reading.result : null;
  }

  return {
    read,
    head: async (ageMsMax = 0) => (await (reuse(lastView, ageMsMax) ?? read())).block,
    blockAt: withBlockBudget(reads.blockAt),
    readAdmission(machine, ageMsMax = 0, onReuse?) {
      const reading = machines.findReading(machine);
      if (reading === null || reuse(reading, ageMsMax) === null) return machines.read(machine);
      onReuse?.(reading.startedMs);
      return reading.result;
    },
    policyVersion: machines.version,
  };
}

function watchMachines({ readAdmission }: ChainReads) {
  const watched = new Map<string, WatchedMachine>();
  let version = 0;

  async function update(machine: Machine, turn?: number): Promise<Reading<Admission>> {
    const reading = await settle(readAdmission(machine, turn));
    const text = await reading.result.then(JSON.stringify, () => null);
    const key = toMachineKey(machine);
    const known = watched.get(key);
    if (text !== null && text !== (known?.text ?? text)) version += 1;
    if (known === undefined && watched.size >= watchedMax) {
      // The new version makes the node ask again about the machines that still matter.
      watched.clear();
      version += 1;
    }
    if (known?.text == null || reading.startedMs >= known.reading.startedMs)
      watched.set(key, { machine, text: text ?? known?.text ?? null, reading });
    return reading;
  }

  return {
    read: async (machine: Machine) => (await update(machine)).result,
    readAll: (turn?: number) =>
      Promise.all([...watched.values()].map(({ machine }) => update(machine, turn))),
    findReading: (machine: Machine) => watched.get(toMachineKey(machine))?.reading ?? null,
    version: () => version,
  };
}

/** A block is read again because a reorganisation may have replaced it, but only within a budget. */
function withBlockBudget(blockAt: ChainReads["blockAt"]): ChainReads["blockAt"] {
  const readings = new Map<bigint, Reading<Block | null> & { readonly keepMs: number }>();
  const takeExtraRead = createBudget(100, 240_000);
  return async (number) => {
    const known = readings.get(number);
    const isRecent = known !== undefined && performance.now() - known.startedMs < known.keepMs;
    if (isRecent && !takeExtraRead()) return await known.result;
    const reading = await settle(blockAt(number));
    const isFound = (await reading.result.catch(() => null)) !== null;
    if (readings.size >= blocksMax) readings.clear();
    readings.set(number, { ...reading, keepMs: isFound ? blockAgeMsMax : stateAgeMsMax / 2 });
    return await reading.result;
  };
}

async function settle<Value>(result: Promise<Value>): Promise<Reading<Value>> {
  const startedMs = performance.now();
  await result.catch((error: unknown) => {
    if (!(error instanceof ChainError)) throw error;
  });
  return { startedMs, result };
}

/** A token bucket. @returns a function that takes a token, if there is one */
function createBudget(tokensMax: number, refillEveryMs: number): () => boolean {
  let [tokens, countedMs] = [tokensMax, performance.now()];
  return () => {
    const nowMs = performance.now();
    tokens = Math.min(tokensMax, tokens + (nowMs - countedMs) / refillEveryMs);
    countedMs = nowMs;
    if (tokens < 1) return false;
    tokens -= 1;
    return true;
  };
}
