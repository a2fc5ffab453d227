/**
 * Members compare their reports by seals. A seal is a hash of a block and of all events from the cursor up to that
 * block.
 */
import { createHash } from "node:crypto";
import { z } from "../../framework/service.ts";
import { type ReadPosition, readPosition } from "./tables.ts";

const hex = z.string().regex(/^0x[0-9a-f]*$/);

export const logSchema = z.object({
  block: z.int(),
  blockHash: hex,
  transaction: hex,
  logIndex: z.int(),
  topics: z.array(hex),
  data: hex,
});
export type Log = z.infer<typeof logSchema>;

/** The events that one member saw after the cursor of that version. */
export const logReportSchema = z.object({
  source: z.string(),
  version: z.int(),
  /** Several blocks, because members see different heads; the oldest first. The last one may be read in part. */
  blocks: z.array(readPosition).min(1).max(128),
  /** All events up to the last block, in the chain's order. */
  logs: z.array(logSchema),
});
export type LogReport = z.infer<typeof logReportSchema>;

/** Keyed by block number. */
export type Seals = Readonly<Record<string, string>>;

const sealCharacters = 32;

export function computeSeals({ blocks, logs }: Pick<LogReport, "blocks" | "logs">): Seals {
  let [eventsDigest, nextLogIndex] = ["", 0];
  return Object.fromEntries(
    blocks.map((position: ReadPosition) => {
      for (
        let entry = logs[nextLogIndex];
        entry !== undefined && entry.block <= position.block;
        entry = logs[nextLogIndex]
      ) {
        const { blockHash, transaction, logIndex, topics, data } = entry;
        eventsDigest = digest([
          eventsDigest,
          entry.block,
          blockHash,
          transaction,
          logIndex,
          topics,
          data,
        ]);
        nextLogIndex += 1;
      }
      return [
        position.block,
        digest([position.block, position.hash, position.timestamp, position.upTo, eventsDigest]),
      ];
    }),
  );
}

/** @param reports the seals of each member; undefined for a member that has not reported */
export function listAgreedBlocks<Reported extends { readonly block: number }>(
  blocks: readonly Reported[],
  seals: Seals,
  reports: readonly (Seals | undefined)[],
): readonly Reported[] {
  return blocks.filter(
    ({ block }) =>
      reports.filter((each) => each?.[block] === seals[block]).length > reports.length / 2,
  );
}

function digest(parts: readonly unknown[]): string {
  return createHash("sha256").update(JSON.stringify(parts)).digest("hex").slice(0, sealCharacters);
}
