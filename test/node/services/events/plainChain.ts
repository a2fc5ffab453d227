/** A chain of blocks with one contract's events, as JSON-RPC endpoints show it: honest ones, late ones and liars. */
import { createHash } from "node:crypto";
import * as AbiEvent from "ox/AbiEvent";
import { ClusterError } from "../../../../node/src/errors.ts";
import type { Rpc } from "../../../../node/src/services/events/logs.ts";

export const paid = "event Paid(uint256 amount)";
export const shop = `0x${"5c".repeat(20)}`;
export const topic = AbiEvent.getSelector(paid);

export type Falsification = "events" | "blocks";
type Block = { readonly hash: string; readonly amounts: readonly number[] };
export type PlainChain = {
  readonly blocks: readonly Block[];
  /** @param amounts the amounts of the block's events */
  mine(amounts?: readonly number[]): void;
  /** Removes the newest blocks. */
  rollBack(depth: number): void;
  /** The events as a new index from block 0 would have them. */
  events(): readonly { readonly block: number; readonly hash: string; readonly amount: string }[];
  rpc(as?: {
    readonly lag?: number;
    /** Number of blocks by which logs lag behind their block. */
    readonly lateLogs?: number;
    readonly lies?: Falsification | undefined;
  }): Rpc;
};

const hashParts = (...parts: readonly unknown[]) =>
  `0x${createHash("sha256").update(JSON.stringify(parts)).digest("hex")}`;
const reportedHash = (hash: string, lies: Falsification | undefined) =>
  lies === "blocks" ? hashParts("a lie", hash) : hash;
const hex = (value: number) => `0x${value.toString(16)}`;
/** Some events have more data than their ABI says. Two of these fill a report. */
const extraBytes = (amount: number) =>
  amount === tooLong ? 300_000 : amount > 6 && amount < 10 ? 25_000 : 0;
export const tooLong = 5_000;
const logsPerResponseMax = 1_000;

const tooLarge = (reason: string) => new ClusterError({ code: "chain.tooLarge", reason }, reason);

/** @param options.rangeMax the number of blocks that one log query may cover */
export function plainChain({ blockMs = 2_000, rangeMax = 10 } = {}): PlainChain {
  const blocks: Block[] = [{ hash: hashParts(0), amounts: [] }];
  let mined = 0;

  function listLogs(number: number, lies: Falsification | undefined): object[] {
    const { hash = "", amounts = [] } = blocks[number] ?? {};
    const extra = lies === "events" ? 1 : 0;
    return amounts.map((amount, at) => ({
      blockNumber: hex(number),
      blockHash: reportedHash(hash, lies),
      logIndex: hex(at),
      transactionHash: hashParts(hash, at),
      address: shop,
      topics: [topic],
      data: `0x${(amount + extra).toString(16).padStart(64, "0")}${"00".repeat(extraBytes(amount))}`,
    }));
  }

  return {
    blocks,
    mine(amounts = []) {
      mined += 1;
      blocks.push({ hash: hashParts(mined), amounts });
    },
    rollBack(depth) {
      blocks.length = Math.max(1, blocks.length - depth);
    },
    events: () =>
      blocks.flatMap(({ hash, amounts }, block) =>
        amounts.map((amount) => ({ block, hash, amount: String(amount) })),
      ),
    rpc:
      ({ lag = 0, lateLogs = 0, lies } = {}) =>
      async (method, [first], takeItem) => {
        const newest = Math.max(0, blocks.length - 1 - lag);
        if (method === "eth_getBlockByNumber") {
          const number = first === "latest" ? newest : Number(first);
          const { hash } = blocks[number] ?? {};
          if (hash === undefined || number > newest) return null;
          const timestamp = hex(Math.floor((number * blockMs) / 1_000));
          const parentHash = reportedHash(blocks[number - 1]?.hash ?? "", lies);
          return { number: hex(number), hash: reportedHash(hash, lies), parentHash, timestamp };
        }
        const { address, fromBlock, toBlock, blockHash } = first as Record<string, string>;
        if (address !== shop) return [];
        if (blockHash !== undefined) {
          const number = blocks.findIndex(({ hash }) => reportedHash(hash, lies) === blockHash);
          if (number < 0 || number > newest - lateLogs) throw new Error("unknown block");
          listLogs(number, lies).every((one) => takeItem?.(one));
          return [];
        }
        const [from, to] = [Number(fromBlock), Math.min(Number(toBlock), newest - lateLogs)];
        if (to - from >= rangeMax) throw tooLarge(`a range of at most ${rangeMax} blocks, please`);
        const range = Array.from({ length: Math.max(0, to - from + 1) }, (_, at) => from + at);
        const logs = range.flatMap((number) => listLogs(number, lies));
        if (logs.length > logsPerResponseMax)
          throw tooLarge(`more than ${logsPerResponseMax} logs`);
        return logs;
      },
  };
}
