/**
 * Limits the RPC calls that attestation causes, by reusing recent reads of the chain.
 *
 * Each read of the contract also reads the admission of every machine that this node has asked about, in the same call.
 * That shows changes of the allowlists, and lets the node verify running boots again without any call. A new boot gets
 * reads of its own, within a budget, because a refused boot keeps trying. Beyond the budget, it is judged by the last
 * regular read. If the owner has revoked it since, the next read drops it, like any boot that was already running.
 *
 * So a request for the head or for an admission follows the first rule that applies to the last such read:
 *
 * 1. There is none, or it has expired: read.
 * 2. It is as recent as the caller requires: reuse it.
 * 3. The budget has a token: spend it, and read.
 * 4. Otherwise reuse it, even if it has failed.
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
  readonly reading: Reading<Admission>;
  /** The last admission as JSON; null while no read has succeeded. */
  readonly admissionJson: string | null;
};

type TokenBucket = { readonly takeToken: () => boolean };

type Cache = {
  readonly reads: ChainReads;
  view: Reading<ChainView> | null;
  readonly machines: Map<string, WatchedMachine>;
  readonly blocks: Map<bigint, Reading<Block | null> & { readonly keepMs: number }>;
  /** For extra reads of the view and of admissions. */
  readonly stateBudget: TokenBucket;
  /** For reading a known block again. */
  readonly blockBudget: TokenBucket;
  routineReadCount: number;
  policyVersion: number;
};

/** When a read of the view or of an admission expires: a little after the next regular read is due by default. */
export const stateAgeMsMax = 65_000;
/** A boot's proof names the same block for this long. */
const foundBlockKeepMs = 300_000;
const missingBlockKeepMs = stateAgeMsMax / 2;
const blocksMax = 256;
/** The node asks about all machines that it remembers after each read, so those alone must not fill the list. */
const machinesMax = admissionsMax + 32;

export function createRecentReads(reads: ChainReads): RecentReads {
  const cache: Cache = {
    reads,
    view: null,
    machines: new Map(),
    blocks: new Map(),
    stateBudget: createTokenBucket({ burst: 100, msPerToken: 600_000 }),
    blockBudget: createTokenBucket({ burst: 100, msPerToken: 240_000 }),
    routineReadCount: 0,
    policyVersion: 0,
  };
  return {
    read: (isRoutine = false) => readContract(cache, isRoutine),
    head: (ageMsMax = 0) => readHead(cache, ageMsMax),
    blockAt: (number) => readBlock(cache, number),
    readAdmission: (...args) => readAdmission(cache, ...args),
    policyVersion: () => cache.policyVersion,
  };
}

async function readContract(cache: Cache, isRoutine: boolean): Promise<ChainView> {
  if (isRoutine) cache.routineReadCount += 1;
  const turn = isRoutine ? cache.routineReadCount : undefined;
  const [reading] = await Promise.all([
    settle(cache.reads.readView(turn)),
    ...[...cache.machines.values()].map(({ machine }) => updateMachine(cache, machine, turn)),
  ]);
  if (cache.view === null || reading.startedMs >= cache.view.startedMs) cache.view = reading;
  return await reading.result;
}

async function readHead(cache: Cache, ageMsMax: number): Promise<Block> {
  const last = cache.view;
  const mustRead = last === null || isExpired(last);
  if (mustRead || (isOlder(last, ageMsMax) && cache.stateBudget.takeToken()))
    return (await readContract(cache, false)).block;
  return (await last.result).block;
}

function readAdmission(
  cache: Cache,
  machine: Machine,
  ageMsMax = 0,
  onReuse?: (startedMs: number) => void,
): Promise<Admission> {
  const last = cache.machines.get(toMachineKey(machine))?.reading ?? null;
  const mustRead = last === null || isExpired(last);
  if (mustRead || (isOlder(last, ageMsMax) && cache.stateBudget.takeToken()))
    return updateMachine(cache, machine).then(({ result }) => result);
  onReuse?.(last.startedMs);
  return last.result;
}

async function updateMachine(
  cache: Cache,
  machine: Machine,
  turn?: number,
): Promise<Reading<Admission>> {
  const reading = await settle(cache.reads.readAdmission(machine, turn));
  const newJson = await reading.result.then(JSON.stringify, () => null);
  const key = toMachineKey(machine);
  const known = cache.machines.get(key);
  const oldJson = known?.admissionJson ?? null;
  if (oldJson !== null && newJson !== null && newJson !== oldJson) cache.policyVersion += 1;
  if (known === undefined && cache.machines.size >= machinesMax) {
    // The new version makes the node ask again about the machines that still matter.
    cache.machines.clear();
    cache.policyVersion += 1;
  }
  // Reads may finish out of order. The one that started last counts, unless no read has succeeded yet.
  const isOvertaken = known !== undefined && known.reading.startedMs > reading.startedMs;
  if (!isOvertaken || oldJson === null)
    cache.machines.set(key, { machine, reading, admissionJson: newJson ?? oldJson });
  return reading;
}

/** Reads a known block again while the budget lasts, because a reorganisation may have replaced it. */
async function readBlock(cache: Cache, number: bigint): Promise<Block | null> {
  const last = cache.blocks.get(number);
  if (last !== undefined && !isOlder(last, last.keepMs) && !cache.blockBudget.takeToken())
    return await last.result;
  const reading = await settle(cache.reads.blockAt(number));
  const isFound = (await reading.result.catch(() => null)) !== null;
  if (cache.blocks.size >= blocksMax) cache.blocks.clear();
  cache.blocks.set(number, { ...reading, keepMs: isFound ? foundBlockKeepMs : missingBlockKeepMs });
  return await reading.result;
}

function isExpired({ startedMs }: Reading<unknown>): boolean {
  return performance.now() - startedMs > stateAgeMsMax;
}

function isOlder({ startedMs }: Reading<unknown>, ageMs: number): boolean {
  return performance.now() - startedMs >= ageMs;
}

async function settle<Value>(result: Promise<Value>): Promise<Reading<Value>> {
  const startedMs = performance.now();
  await result.catch((error: unknown) => {
    if (!(error instanceof ChainError)) throw error;
  });
  return { startedMs, result };
}

function createTokenBucket(rate: { burst: number; msPerToken: number }): TokenBucket {
  let tokens = rate.burst;
  let countedMs = performance.now();
  return {
    takeToken() {
      const nowMs = performance.now();
      tokens = Math.min(rate.burst, tokens + (nowMs - countedMs) / rate.msPerToken);
      countedMs = nowMs;
      if (tokens < 1) return false;
      tokens -= 1;
      return true;
    },
  };
}
