/**
 * Finds a timelock's pending operations through one endpoint.
 *
 * A timelock has no function that lists them, and a free RPC plan cannot search a year of events. But in known code,
 * every stored value above 1, except the delay, is the time at which a pending operation is ready. So the storage shows
 * all of them, even one that a constructor has planted. That time, less the delay, leads to the block whose events have
 * the calls. If the storage cannot be listed, the events are searched back to the timelock's creation.
 */
import * as Hex from "ox/Hex";
import { readBlock, readNewestBlock } from "../../../node/src/chain/contract/contractReader.ts";
import { describeEndpointError } from "../../../node/src/chain/endpoints/quorumRead.ts";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import type { BlockRange } from "../../../node/src/runtime/contract/logRanges.ts";
import type { Block } from "../../../node/src/runtime/ports.ts";
import { type TimelockTerms, timelockCreation } from "../../contracts/plainTimelock.ts";
import { timelockControllerAbi as abi } from "../../contracts/timelockController.ts";
import { describeError } from "../../lib/failure.ts";
import { listStorage, type Storage } from "../../lib/listStorage.ts";
import { createViemActions } from "../../lib/viem.ts";
import { searchBackwards } from "../searchBackwards.ts";
import { describeCall } from "./describeCall.ts";
import {
  computeBatchId,
  computeSlot,
  computeSlotHash,
  delaySlotHash,
  doneMark,
} from "./operationId.ts";
import type { Call, Coverage, PendingOperation, Timelock } from "./pendingTypes.ts";
import { type Announcement, readTimelockEvents } from "./timelockEvents.ts";

export type OperationQuery = {
  /** The membership contract. */
  readonly contract: Hex.Hex;
  /** Operations that our commands may have scheduled. If events are missing, these are looked up by their ids. */
  readonly likelyBatches?: readonly (readonly Call[])[] | undefined;
};

export type OperationSearch = {
  readonly operations: readonly PendingOperation[];
  readonly coverage: Coverage;
  /** The error that kept the storage from being listed. */
  readonly problem?: string | undefined;
};

type Search = OperationQuery & {
  readonly rpc: Endpoint;
  readonly timelock: Timelock;
  readonly head: Block;
};
type Found = Partial<Announcement> & { readonly slotHash: Hex.Hex; readonly readySeconds: bigint };
type Findings = { readonly found: readonly Found[]; readonly coverage: Coverage };

/** The governor's `EXPIRY`. It counts from the end of the vote, which is before the operation is ready. */
const proposalExpiryMs = 14 * 86_400_000;
/** Blocks share a timestamp if there are several in a second. */
const blocksPerSecondMax = 10n;
/** Finding a block by its time takes about 30 requests. The calls of further operations may stay unknown. */
const blockSearchesMax = 16;

/** An operation may be listed twice, once without its calls. @throws ChainError, RpcRefusal */
export async function findOperations(
  rpc: Endpoint,
  timelock: Timelock,
  query: OperationQuery,
): Promise<OperationSearch> {
  let problem: string | undefined;
  const storage = await readStorage(rpc, timelock).catch((error: unknown) => {
    problem =
      error instanceof RpcRefusal ? describeEndpointError(rpc, error) : describeError(error);
    return null;
  });
  const search = { ...query, rpc, timelock, head: await readNewestBlock(rpc) };
  const { found, coverage } = await (storage === null
    ? findInEvents(search)
    : findInStorage(search, storage));
  // Without the storage, even a complete search lacks the events that the endpoint has not indexed yet.
  const isAllKnown = storage !== null && found.every(({ calls }) => calls != null);
  const likely = isAllKnown || timelock.code !== "plain" ? [] : await findLikely(search);
  const operations = [...found, ...likely].map((each) => toOperation(search, each));
  return { operations, coverage, problem };
}

/** @returns null if it cannot be listed or understood */
async function readStorage(rpc: Endpoint, timelock: Timelock): Promise<Storage | null> {
  async function fetchUsedSlots() {
    const range = { fromBlock: 0n, toBlock: (await readNewestBlock(rpc)).number };
    const events = await readTimelockEvents(rpc, timelock, range).catch(() => null);
    return events?.announcements.map(({ id }) => computeSlot(id)) ?? [];
  }
  return timelock.code === "unknown" ? null : listStorage(rpc, timelock.address, fetchUsedSlots);
}

async function findInStorage(search: Search, storage: Storage): Promise<Findings> {
  const { rpc, timelock, head } = search;
  const pending = [...storage].filter(([slot, time]) => slot !== delaySlotHash && time > doneMark);
  const announced = new Map<Hex.Hex, Announcement>();

  async function readRange(range: BlockRange) {
    const { announcements, creation } = await readTimelockEvents(rpc, timelock, range);
    for (const each of announcements) announced.set(computeSlotHash(each.id), each);
    return { items: [], isLast: creation !== null || !isAnyUnknown() };
  }

  function isAnyUnknown(): boolean {
    return pending.some(([slotHash]) => !announced.has(slotHash));
  }

  if (isAnyUnknown()) await readRange({ fromBlock: 0n, toBlock: head.number }).catch(() => null);
  for (const [slotHash, readySeconds] of pending.slice(0, blockSearchesMax)) {
    if (announced.has(slotHash)) continue;
    const block = await findLastBlockAt(search, Number(readySeconds) - timelock.delaySeconds);
    if (block === null) continue;
    const oldestBlock = block < blocksPerSecondMax ? 0n : block - blocksPerSecondMax + 1n;
    await searchBackwards(readRange, block, oldestBlock);
  }
  // An operation may have been scheduled with another delay than the present minimum.
  if (isAnyUnknown()) await searchBackwards(readRange, head.number);
  const found = pending.map(([slotHash, readySeconds]) => ({
    ...announced.get(slotHash),
    slotHash,
    readySeconds,
  }));
  return { found, coverage: "all" };
}

/** It goes back in growing steps, because endpoints drop old blocks. @returns null if a block is not available */
async function findLastBlockAt({ rpc, head }: Search, seconds: number): Promise<bigint | null> {
  const timeMs = seconds * 1_000;
  if (timeMs >= head.timestampMs) return head.number;
  let earlier = -1n;
  let later = head.number;
  let step = BigInt(Math.ceil(head.timestampMs / 1_000) - seconds);
  for (; later - earlier > 1n; step *= 2n) {
    const middle = (earlier + later) / 2n;
    const number = later - step > middle ? later - step : middle;
    const block = await readBlock(rpc, number).catch(() => null);
    if (block === null) return null;
    if (block.timestampMs <= timeMs) earlier = number;
    else later = number;
  }
  return earlier < 0n ? null : earlier;
}

async function findInEvents(search: Search): Promise<Findings> {
  const { rpc, timelock, contract, head } = search;
  const terms: TimelockTerms[] = [];
  const { items, isComplete } = await searchBackwards(async (range) => {
    const { announcements, creation } = await readTimelockEvents(rpc, timelock, range);
    terms.push(...(creation ?? []));
    return { items: announcements, isLast: creation !== null };
  }, head.number);
  const found: Found[] = [];
  for (const announcement of items) found.push(await lookUp(search, announcement));
  // The address of a contract from the factory commits to its constructor.
  const hasKnownConstructor = terms.some(
    (each) => timelockCreation(contract, each).address === timelock.address,
  );
  const coverage = hasKnownConstructor ? "all" : "announced";
  return {
    found: found.filter(({ readySeconds }) => readySeconds > doneMark),
    coverage: isComplete ? coverage : "partial",
  };
}

async function findLikely(search: Search): Promise<readonly Found[]> {
  const found: Found[] = [];
  for (const calls of search.likelyBatches ?? []) {
    const { id, readySeconds } = await findNextBatch(search.rpc, search.timelock.address, calls);
    if (readySeconds > doneMark)
      found.push({ id, calls, slotHash: computeSlotHash(id), readySeconds });
  }
  return found;
}

/** An id can be used only once, so in our commands the salt counts how often the same calls were executed before. */
export async function findNextBatch(rpc: Endpoint, timelock: Hex.Hex, calls: readonly Call[]) {
  for (let count = 0; ; count += 1) {
    const salt = Hex.fromNumber(count, { size: 32 });
    const id = computeBatchId(calls, salt);
    const readySeconds = await readTimestamp(rpc, timelock, id);
    if (readySeconds !== doneMark) return { id, salt, readySeconds };
  }
}

async function lookUp({ rpc, timelock }: Search, { id, calls }: Announcement): Promise<Found> {
  const readySeconds = await readTimestamp(rpc, timelock.address, id);
  return { id, calls, slotHash: computeSlotHash(id), readySeconds };
}

function readTimestamp(rpc: Endpoint, address: Hex.Hex, id: Hex.Hex): Promise<bigint> {
  const read = { address, abi, functionName: "getTimestamp", args: [id] } as const;
  return createViemActions(rpc).readContract(read);
}

function toOperation({ timelock, contract, head }: Search, found: Found): PendingOperation {
  const readyAtMs = Number(found.readySeconds) * 1_000;
  const readyForMs = head.timestampMs - readyAtMs;
  const hasExpired = timelock.code === "governance" && readyForMs > proposalExpiryMs;
  const state = readyForMs < 0 ? "waiting" : "ready";
  const calls = found.calls?.map((call) => ({
    what: describeCall(call, { contract, timelock: timelock.address }),
    to: call.to,
    data: call.data,
  }));
  return {
    timelock: timelock.address,
    id: found.id ?? null,
    slotHash: found.slotHash,
    readyAtMs,
    state: hasExpired ? "expired" : state,
    calls: calls ?? null,
  };
}
