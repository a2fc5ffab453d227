/** What `restore` needs from a file, whatever its format. */
import type { SealedSummary } from "../../node/src/runtime/backup/format.ts";
import type { RestoreRequest } from "../../node/src/runtime/backup/restores.ts";
import type { StagedPlan } from "../../node/src/stateMachine/backup/progress.ts";
import { storedBytesMin } from "../../node/src/storage/storeFiles/storeFiles.ts";
import { locationBytes, versionBytes } from "../../node/src/store/keyspace.ts";
import type { Version } from "../../node/src/store/version.ts";
import { type SpaceName, saltBytes } from "../../node/src/store/writes.ts";
import { servicesPrefix } from "../store/leftOut.ts";
import { DamageError } from "./frames.ts";

/** A record is a key that has a value. */
export type Item =
  | { readonly kind: "record"; readonly space: SpaceName; readonly record: Version }
  /** An age file with this number of private records. It counts as that many items. */
  | { readonly kind: "sealed"; readonly count: number; readonly content: Uint8Array }
  | { readonly kind: "file"; readonly name: string; readonly content: Uint8Array };

/** A key that is not restored. In place of its value it has SHA-256(salt ‖ value), which the state's hash needs. */
export type HashedRecord = { readonly kind: "withheld" | "lost"; readonly record: Version };

/** A file that has been checked from its first byte to its last. */
export type RestoreSource = {
  /** For messages, such as "the backup of revision 7, taken at …". */
  readonly description: string;
  /** A SHA-256 of the content, in hex. Only somebody who can read the content may be able to know it. */
  readonly ticket: string;
  readonly request: Omit<RestoreRequest, "bump" | "startsOver">;
  readonly signed: StagedPlan["signed"];
  /** Present if some items are sealed. */
  readonly sealed?: SealedSummary;
  /** The records of the leases among the sealed items, with hashes in place of their values. */
  readonly sealedLeases?: readonly Version[];
  /** Present if that check was left to the members. Call it if they do not do it. @throws DamageError */
  readonly checkStateHash?: () => Promise<unknown>;
  readonly hashedRecords: readonly HashedRecord[];
  readonly counts: ItemCounts;
  /** What the file lacks, and what to do about it. */
  readonly notes: readonly string[];
  /**
   * Reads the file again, with the same items every time: the sealed records, the internal keys, then the clients' keys in the order of
   * their mod revisions, then the uploaded files. They come in lists, because there may be millions.
   */
  readItems(): AsyncIterable<readonly Item[]>;
};

export type ItemCounts = {
  /** Clients' keys, including the rows of services. */
  readonly keys: number;
  readonly leases: number;
  readonly users: number;
  readonly roles: number;
  readonly files: number;
};

export type ItemCounter = {
  /** @throws DamageError if the items are not in the order that `readItems` promises */
  add(item: Item): void;
  readonly counts: ItemCounts;
  readonly sizes: Pick<RestoreRequest, "itemCount" | "memoryBytes" | "diskBytes">;
};

const countedPrefixes = [
  ["lease/record/", "leases"],
  ["auth/user/", "users"],
  ["auth/role/", "roles"],
] as const;

export function createItemCounter(): ItemCounter {
  const counts = { keys: 0, leases: 0, users: 0, roles: 0, files: 0 };
  const sizes = { itemCount: 0, memoryBytes: 0, diskBytes: 0 };
  let lastRank = 0;

  function addRecord(space: SpaceName, { key, value }: Version): void {
    const valueBytes = value?.length ?? 0;
    const isStored = space === "data" && isInFile({ key, value });
    sizes.memoryBytes += versionBytes + key.length + (isStored ? locationBytes : valueBytes);
    if (isStored) sizes.diskBytes += saltBytes + valueBytes;
    const [, name] = countedPrefixes.find(([prefix]) => key.startsWith(prefix)) ?? [];
    if (space === "data") counts.keys += 1;
    else if (name !== undefined) counts[name] += 1;
  }

  return {
    counts,
    sizes,
    add(item) {
      const rank = rankItem(item);
      if (rank < lastRank) throw new DamageError("its keys are not in order");
      lastRank = rank;
      sizes.itemCount += countItems(item);
      if (item.kind === "file") counts.files += 1;
      else if (item.kind === "record") addRecord(item.space, item.record);
    },
  };
}

/** Whether members keep this value of a client's key in a file. */
export function isInFile({ key, value }: Pick<Version, "key" | "value">): boolean {
  return (value?.length ?? 0) >= storedBytesMin && !key.startsWith(servicesPrefix);
}

export function countItems(item: Item | HashedRecord): number {
  return item.kind === "sealed" ? item.count : 1;
}

function rankItem(item: Item): number {
  if (item.kind === "sealed") return 0;
  if (item.kind === "file") return Number.POSITIVE_INFINITY;
  return item.space === "system" ? 0 : item.record.modRevision;
}

export function formatCounts(counts: Partial<ItemCounts>): string {
  return Object.entries(counts)
    .filter(([name, count]) => name === "keys" || count > 0)
    .map(
      ([name, count]) => `${count.toLocaleString("en")} ${count === 1 ? name.slice(0, -1) : name}`,
    )
    .join(", ");
}
