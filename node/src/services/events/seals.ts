/** Members compare seals: hashes of a block and of all events between the cursor and it. */
import { createHash } from "node:crypto";
import { z } from "../../framework/service.ts";
import { type ReadPosition, readPosition } from "./tables.ts";

const hex = z.string().regex(/^0x[0-9a-f]*$/);

export const log = z.object({
  block: z.int(),
  blockHash: hex,
  transaction: hex,
  logIndex: z.int(),
  topics: z.array(hex),
  data: hex,
});
export type Log = z.infer<typeof log>;

/** The events that one member saw after the cursor of that version. */
export const seen = z.object({
  source: z.string(),
  version: z.int(),
  /** Several blocks, because members see different heads; the oldest first. The last one may be read in part. */
  blocks: z.array(readPosition).min(1).max(128),
  /** All events up to the last block, in the chain's order. */
  logs: z.array(log),
});
export type LogReport = z.infer<typeof seen>;

/** Keyed by block number. */
export type Seals = Readonly<Record<string, string>>;

/** A chain may well revert blocks this recent. So each one with events is compared, and can be returned to. */
export const recentBlocks = 64;

const sealCharacters = 32;

export function computeSeals({ blocks, logs }: Pick<LogReport, "blocks" | "logs">): Seals {
  let [events, next] = ["", 0];
  return Object.fromEntries(
    blocks.map((one: ReadPosition) => {
      for (let at = logs[next]; at !== undefined && at.block <= one.block; at = logs[next]) {
        const { blockHash, transaction, logIndex, topics, data } = at;
        events = digest([events, at.block, blockHash, transaction, logIndex, topics, data]);
        next += 1;
      }
      return [one.block, digest([one.block, one.hash, one.timestamp, one.upTo, events])];
    }),
  );
}

function digest(parts: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, sealCharacters);
}
