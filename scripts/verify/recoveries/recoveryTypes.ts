/** A contract's past and coming rollbacks. `verify --json` prints these types. */
import type { DeclaredRecovery } from "../../../node/src/stateMachine/backup/recovery.ts";

export type Recoveries = {
  /** Oldest first. */
  readonly declared: readonly (Rollback & Pick<DeclaredRecovery, "block" | "timeMs">)[];
  /** They are compared with the present anchor. */
  readonly scheduled: readonly (Rollback & ScheduledDeclaration)[];
  /** False if the search for pending operations was cut short, or the calls of one are unknown. */
  readonly hasAllScheduled: boolean;
};

export type Declaration = Pick<
  DeclaredRecovery,
  "number" | "checkpoint" | "revision" | "backupTimeMs" | "lostKeys"
>;

export type ScheduledDeclaration = Declaration & {
  /** Its id in the timelock. */
  readonly operation: string;
  readonly readyAtMs: number;
  readonly expiryMs: number;
};

export type Rollback = Declaration & {
  /** null if the cluster had no anchor. */
  readonly behindAnchor: {
    readonly anchorIndex: number;
    /** null if the anchor is of another log than the backup. */
    readonly entries: number | null;
    /** From the backup to the anchor's block; null if the endpoints lack that block. */
    readonly durationMs: number | null;
  } | null;
};
