/**
 * Decides which member writes a scheduled backup.
 *
 * A member claims the run that is due, and renews its claim while it uploads. If it fails it releases the claim, and if
 * it dies the claim expires. Either way another member can then claim the same run. All times are the leader's.
 */
import { toBytes } from "../../store/bytes.ts";
import type { Lookup } from "../etcd/rights.ts";
import type { Outcome } from "../handlerTypes.ts";
import type { Transaction } from "../transaction.ts";
import { encodeLastBackup, type LastBackup, recordBackup } from "./lastBackup.ts";

export type ScheduleClaim = {
  /**
   * Names the folder of this cluster's backups. It is random and lives in the state, so a cluster that starts empty
   * gets a new folder, and never prunes the backups of the cluster that it replaces.
   */
  readonly series: string;
  /** The time of the last scheduled backup; null if there is none. Backups that an operator downloads do not count. */
  readonly doneMs: number | null;
  /** The id of the latest attempt. */
  readonly attempt: string;
  /** When that attempt's claim expires; 0 once it has ended. */
  readonly untilMs: number;
};

/** All texts are ASCII. `attempt` is random, and the first attempt's id becomes the series. */
export type ClaimCommand = { readonly attempt: string } & (
  | { readonly step: "claim"; readonly dueMs: number }
  | { readonly step: "renew" | "release" }
  | { readonly step: "finish"; readonly backup: LastBackup }
);

/** No added service can have this name. */
export const scheduleClaimService = "@backup-schedule";
export const claimMs = 60_000;
const claimKey = toBytes("backup/schedule");

export function readScheduleClaim(lookup: Lookup): ScheduleClaim | null {
  const stored = lookup(claimKey);
  return stored === null ? null : (JSON.parse(stored) as ScheduleClaim);
}

/**
 * Sent by a member. Clients cannot request it. Every step may be repeated.
 * @returns the series as its result, or an empty result if the attempt does not have the claim
 */
export function updateScheduleClaim(transaction: Transaction, text: string): Outcome {
  const command = JSON.parse(text) as ClaimCommand;
  const next = advance(readScheduleClaim(transaction.lookup), command, transaction.position.timeMs);
  if (next === null) return { kind: "applied", result: "" };
  transaction.put("system", claimKey, toBytes(JSON.stringify(next)));
  if (command.step === "finish") recordBackup(transaction, encodeLastBackup(command.backup));
  return { kind: "applied", result: next.series };
}

/** @param text the last step of a scheduled backup, or the record of a download */
export function recordIncompleteBackup(transaction: Transaction, text: string): Outcome {
  const isScheduled = "step" in (JSON.parse(text) as ClaimCommand | LastBackup);
  return isScheduled ? updateScheduleClaim(transaction, text) : recordBackup(transaction, text);
}

function advance(
  claim: ScheduleClaim | null,
  command: ClaimCommand,
  nowMs: number,
): ScheduleClaim | null {
  const { attempt } = command;
  if (command.step === "claim") {
    const { series = attempt, doneMs = null, untilMs = 0 } = claim ?? {};
    const isDue = command.dueMs <= nowMs && (doneMs === null || doneMs < command.dueMs);
    const isFree = untilMs <= nowMs || claim?.attempt === attempt;
    return isDue && isFree ? { series, doneMs, attempt, untilMs: nowMs + claimMs } : null;
  }
  if (claim?.attempt !== attempt) return null;
  if (command.step === "finish")
    return { ...claim, doneMs: Math.min(command.backup.time, nowMs), untilMs: 0 };
  if (command.step === "release") return { ...claim, untilMs: 0 };
  // A renewal may arrive after the end of its attempt.
  return claim.untilMs === 0 ? claim : { ...claim, untilMs: nowMs + claimMs };
}
