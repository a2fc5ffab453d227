/** The commands that stage the batches of a backup, and that switch to them. */
import { noBytes } from "../../store/bytes.ts";
import type { Transaction } from "../transaction.ts";
import type { RestoreCommand } from "./commands.ts";
import type { RestoreProgress } from "./progress.ts";
import { encodeBatch, stagedKey } from "./stagedBatches.ts";
import { switchKey } from "./switchToStaged.ts";

type Command<Step> = Extract<RestoreCommand, { readonly step: Step }>;

/** As for the store's other value files. */
const fileBytesMax = 67_108_864;

/**
 * Stores the batch's index, and gives its values a place in a file.
 * @returns null if the batch does not come next, or was checked for a restore that has started over with another plan
 */
export function stageBatch(
  transaction: Transaction,
  { stagingId, position, count, length, records }: Command<"stage"> & { readonly records: string },
  progress: RestoreProgress,
): RestoreProgress | null {
  const { staging } = progress;
  if (staging?.id !== stagingId || position !== progress.position) return null;
  const revision = transaction.store.system.revision + 1;
  const { fileNumber, offset } =
    staging.end.offset > 0 && staging.end.offset < fileBytesMax
      ? staging.end
      : { fileNumber: revision, offset: 0 };
  const batch = encodeBatch({ fileNumber, offset, length }, records);
  transaction.put("system", stagedKey(position), batch);
  const end = { fileNumber, offset: offset + length };
  return {
    ...progress,
    position: position + count,
    staging: { id: stagingId, revision, end, bytes: staging.bytes + length },
  };
}

/** @returns null unless the staged batches are those that the command's sender has checked */
export function requestSwitch(
  transaction: Transaction,
  { revision, renumbered, lostCount }: Command<"switch">,
  { staging, ...progress }: RestoreProgress,
): RestoreProgress | null {
  if (staging?.revision !== revision) return null;
  transaction.put("system", switchKey, noBytes);
  return { ...progress, renumbered, lostCount };
}
