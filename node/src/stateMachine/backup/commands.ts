/** The commands of a restore, in the form in which a member sends them to the leader. */
import type { RestorePlan, RestoreProgress } from "./progress.ts";

export const restoreService = "restore";

export type RestoreCommand = {
  /** A hash of the whole backup, which identifies it. */
  readonly ticket: string;
} & (
  | {
      readonly step: "begin";
      readonly plan: RestorePlan;
      /** Whether permissions were on in the old cluster, and whether the backup can turn them on here. */
      readonly permissions: "off" | "stored" | "external";
      /** Whether to discard an unfinished restore, even that of another backup. */
      readonly startsOver: boolean;
    }
  /** Writes the records that follow the command. With a `count` and no records, it notes files that are stored. */
  | { readonly step: "write"; readonly position: number; readonly count: number }
  /** Changes nothing. */
  | { readonly step: "status" }
  /** Stages the index that follows the command. Its values take `length` bytes in a file. */
  | {
      readonly step: "stage";
      /** The `id` of the staging whose plan the member has checked the batch against. */
      readonly stagingId: number;
      readonly position: number;
      readonly count: number;
      readonly length: number;
    }
  /** Send this only when the batches as of `revision` are checked, and a quorum has verified their files. */
  | {
      readonly step: "switch";
      readonly revision: number;
      readonly renumbered: number;
      readonly lostCount: number;
    }
  /** Repeat this until the status is `isFinished`. Each command does a part of the work. */
  | { readonly step: "finish" }
);

/** The result of every command. A `write` at another position changes nothing, so it can be repeated. */
export type RestoreStatus = Pick<RestoreProgress, "position" | "renumbered" | "notes"> & {
  readonly isFinished: boolean;
  /** Absent if the records are replayed through the log. */
  readonly phase?: "staging" | "switched";
  /** The cluster's revision. */
  readonly revision: number;
};

/** This command changes nothing. Its result is a `RestoreReadiness`. */
export const inspectCommand = "inspect";

export type RestoreReadiness = {
  /** Why the cluster is not empty; null if it is, or if it holds an unfinished restore, which can be discarded. */
  readonly content: string | null;
  /** The restore that is in progress or finished, with the contract and the revision of its backup. */
  readonly last:
    | (Pick<RestoreProgress, "revision" | "notes"> & {
        readonly contract: string | null;
        readonly isFinished: boolean;
      })
    | null;
};

/** @param records for a `write`: each is its keyspace (1 byte) and a record as in snapshot.ts, one character per byte */
export function encodeRestoreCommand(command: RestoreCommand, records = ""): string {
  return `${encodeURIComponent(JSON.stringify(command))}\n${records}`;
}

export function decodeRestoreCommand(text: string): RestoreCommand & { readonly records: string } {
  const end = text.indexOf("\n");
  const command = JSON.parse(decodeURIComponent(text.slice(0, end))) as RestoreCommand;
  return { ...command, records: text.slice(end + 1) };
}

/** The beginning of the refusal for staged records that fail the check before the switch. */
export const damagedReason = "the backup is damaged or forged";

/** The refusal for a restore whose items were discarded, so that it cannot go on. */
export const replacedReason = "this backup is not being restored: another restore has replaced it";
