/** Reads what a timelock has announced. Only its events have the calls of an operation. */
import * as AbiEvent from "ox/AbiEvent";
import type { Hex } from "ox/Hex";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { BlockRange } from "../../../node/src/runtime/contract/logRanges.ts";
import type { TimelockTerms } from "../../contracts/plainTimelock.ts";
import { timelockControllerAbi } from "../../contracts/timelockController.ts";
import { createViemActions } from "../../lib/viem.ts";
import { computeBatchId, computeSingleId, zeroWord } from "./operationId.ts";
import type { Call, Timelock } from "./pendingTypes.ts";

export type Announcement = {
  readonly id: Hex;
  /** null if the id is not the hash of the announced calls. A constructor or an endpoint can make up events. */
  readonly calls: readonly Call[] | null;
};

type TimelockEvents = {
  readonly announcements: readonly Announcement[];
  /** The delay, with each account that the constructor gave a role. null unless these blocks have the creation. */
  readonly creation: readonly TimelockTerms[] | null;
};

type Logs = Awaited<ReturnType<typeof fetchLogs>>;

const events = [
  AbiEvent.fromAbi(timelockControllerAbi, "CallScheduled"),
  AbiEvent.fromAbi(timelockControllerAbi, "CallSalt"),
  AbiEvent.fromAbi(timelockControllerAbi, "CallExecuted"),
  AbiEvent.fromAbi(timelockControllerAbi, "MinDelayChange"),
  AbiEvent.fromAbi(timelockControllerAbi, "RoleGranted"),
] as const;

/** @throws ChainError, RpcRefusal */
export async function readTimelockEvents(
  rpc: Endpoint,
  timelock: Timelock,
  range: BlockRange,
): Promise<TimelockEvents> {
  const logs = await fetchLogs(rpc, timelock.address, range);
  return { announcements: findAnnouncements(logs, timelock), creation: findCreation(logs) };
}

function fetchLogs(rpc: Endpoint, address: Hex, range: BlockRange) {
  return createViemActions(rpc).getLogs({ address, events, ...range, strict: true });
}

function findAnnouncements(logs: Logs, { code }: Timelock): readonly Announcement[] {
  const scheduled = logs.flatMap((log) => (log.eventName === "CallScheduled" ? log.args : []));
  const salts = new Map(
    logs.flatMap((log) => (log.eventName === "CallSalt" ? [[log.args.id, log.args.salt]] : [])),
  );
  return [...Map.groupBy(scheduled, ({ id }) => id)].map(([id, parts]) => {
    // An operation that is cancelled and scheduled again repeats its events.
    const byIndex = new Map(parts.map((part) => [part.index, part]));
    const calls = [...byIndex.values()].map(({ target, value, data }) => ({
      to: target.toLowerCase() as Hex,
      value,
      data,
    }));
    const salt = salts.get(id) ?? zeroWord;
    const predecessor = parts[0]?.predecessor ?? zeroWord;
    const isMatch =
      computeBatchId(calls, salt, predecessor) === id ||
      calls.every((call) => computeSingleId(call, salt, predecessor) === id);
    // Other code may compute its ids differently.
    return { id, calls: isMatch || code === "unknown" ? calls : null };
  });
}

function findCreation(logs: Logs): TimelockEvents["creation"] {
  for (const group of Map.groupBy(logs, (log) => log.transactionHash).values()) {
    // An operation can imitate the constructor's event, by setting the delay to 0 and back.
    if (group.some((log) => log.eventName === "CallExecuted")) continue;
    const [change] = group.flatMap((log) => (log.eventName === "MinDelayChange" ? log.args : []));
    if (change?.oldDuration !== 0n) continue;
    const delaySeconds = Number(change.newDuration);
    return group.flatMap((log) =>
      log.eventName === "RoleGranted" ? { multisig: log.args.account, delaySeconds } : [],
    );
  }
  return null;
}
