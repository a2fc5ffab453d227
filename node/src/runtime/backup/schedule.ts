/**
 * Writes backups by a schedule. Every member runs this, and a claim in the state (scheduleClaim.ts) selects one of them.
 *
 * A run is due from the first scheduled time after the last scheduled backup until a new one is recorded. So a run that
 * failed or was missed is made up, once. Nothing is uploaded without a claim.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { getErrorMessage } from "../../errors.ts";
import type { NoteProblem } from "../../framework/atMember.ts";
import type { LastBackup } from "../../stateMachine/backup/lastBackup.ts";
import {
  type ClaimCommand,
  claimMs,
  type ScheduleClaim,
} from "../../stateMachine/backup/scheduleClaim.ts";
import type { Log } from "../ports.ts";
import { type BackupStore, formatBackupKey, pruneBackups } from "./backupStore.ts";
import type { Backups, OpenBackup } from "./backups.ts";
import { type BackupHeader, isComplete, needsStandby, toLastBackup } from "./format.ts";

export type ScheduleOptions = {
  /** null unless this member serves: it has a leader and is caught up, and no restore is in progress. */
  readonly readState: () => {
    readonly claim: ScheduleClaim | null;
    readonly isLeader: boolean;
  } | null;
  /** @returns the series; null if the attempt does not have the claim. @throws CallError */
  readonly send: (command: ClaimCommand) => Promise<string | null>;
  /** The first scheduled time after `afterMs`. */
  readonly findDueMs: (afterMs: number) => number;
  /** The cluster time. */
  readonly nowMs: () => number;
  readonly backups: Pick<Backups, "open">;
  /** A rough size of the next backup. */
  readonly estimateBytes: () => number;
  readonly store: BackupStore;
  readonly contract: string;
  /** How many backups are kept; null for all. */
  readonly keep: number | null;
  /** Receives why this member's attempt failed, and null once any member has succeeded. The reason is public. */
  readonly noteFailure: NoteProblem;
  /** Receives what this member could not delete after its backup, and null once another run has pruned. */
  readonly notePruneFailure: NoteProblem;
  readonly log: Log;
  readonly signal: AbortSignal;
};

/** This member's record of the backup that is due next. It begins again whenever the state records a backup. */
type Run = {
  /** The time of the last scheduled backup; null if there is none. */
  readonly doneMs: number | null;
  readonly dueMs: number;
  /** This member's failed attempts, which delay its next one until `retryAtMs`. */
  failures: number;
  retryAtMs: number;
  /** Since when this member could have claimed the run; null while it could not. */
  unclaimedSinceMs: number | null;
};

/** The leader has the most work already, so it leaves a run to the followers for this long. */
const leaderDelayMs = 10_000;
/** Longer than the leader's delay, so that the leader gets a turn if all followers fail. */
const retryMsMin = 30_000;
const retryMsMax = 1_800_000;
const renewEveryMs = claimMs / 4;
const finishAttemptsMax = 10;

/** @returns a function to call about once a second, but not before its last call has resolved. It never rejects. */
export function createSchedule(options: ScheduleOptions): () => Promise<void> {
  const { readState, findDueMs, nowMs, noteFailure, log, signal } = options;
  let run = createRun(null);
  /** The time of the last backup that this member wrote. */
  let writtenMs = 0;

  function createRun(doneMs: number | null): Run {
    const dueMs = doneMs === null ? 0 : findDueMs(doneMs);
    return { doneMs, dueMs, failures: 0, retryAtMs: 0, unclaimedSinceMs: null };
  }

  function findRunToClaim(): number | null {
    const state = readState();
    if (state === null) return null;
    const { doneMs = null, untilMs = 0 } = state.claim ?? {};
    if (doneMs !== run.doneMs) {
      if (run.failures > 0) noteFailure(null);
      if (doneMs === null || doneMs > writtenMs) options.notePruneFailure(null);
      run = createRun(doneMs);
    }
    if (nowMs() < Math.max(run.dueMs, untilMs, run.retryAtMs)) {
      run.unclaimedSinceMs = null;
      return null;
    }
    run.unclaimedSinceMs ??= nowMs();
    return state.isLeader && nowMs() - run.unclaimedSinceMs < leaderDelayMs ? null : run.dueMs;
  }

  return async function check() {
    try {
      const dueMs = findRunToClaim();
      if (dueMs !== null) writtenMs = (await attemptBackup(options, dueMs)) ?? writtenMs;
    } catch (error) {
      if (signal.aborted) return;
      const reason = getErrorMessage(error);
      const retryMs = Math.min(retryMsMin * 2 ** run.failures, retryMsMax);
      run.failures += 1;
      run.retryAtMs = nowMs() + retryMs;
      log.warn({ reason, retryMs }, "the scheduled backup failed");
      noteFailure(reason);
    }
  };
}

/** @returns the backup's time; null if another member has the run */
async function attemptBackup(options: ScheduleOptions, dueMs: number): Promise<number | null> {
  const { send, store, contract, keep, log, signal } = options;
  const attempt = randomBytes(6).toString("hex");
  const series = await send({ step: "claim", attempt, dueMs });
  if (series === null) return null;
  const folder = `${contract}-${series}/`;
  const lost = new AbortController();

  async function renew(): Promise<void> {
    // Without a leader nobody else can claim the run either, so the upload goes on.
    if ((await send({ step: "renew", attempt }).catch(() => series)) === null)
      lost.abort(new Error("this member's claim on the backup has ended"));
  }

  const timer = setInterval(renew, renewEveryMs).unref();
  let uploaded: Uploaded;
  try {
    uploaded = await upload(options, folder, AbortSignal.any([signal, lost.signal]));
    await finish(options, attempt, uploaded.backup);
    const { location, revision, bytes, lacks } = uploaded.backup;
    if (lacks === undefined) log.info({ location, revision, bytes }, "wrote a scheduled backup");
    else log.warn({ location, revision, bytes, lacks }, "wrote an incomplete scheduled backup");
  } catch (error) {
    await send({ step: "release", attempt }).catch(() => null);
    throw lost.signal.aborted ? lost.signal.reason : error;
  } finally {
    clearInterval(timer);
  }
  options.noteFailure(null);
  const newestKey = uploaded.key;
  options.notePruneFailure(await pruneBackups({ store, folder, newestKey, keep, log, signal }));
  return uploaded.backup.time;
}

type Uploaded = { readonly key: string; readonly backup: LastBackup };

class WrongNameError extends Error {}

const noStandbyWarning =
  "no cluster under a new contract can restore this backup's private state: name a standby cluster in PRIVATE_BACKUP_RECIPIENTS";
const noEndorsementWarning =
  "a recovery cannot use this backup, because this member lacks the key that endorses it: finish the rotation of keys";

function warnIfUnrecoverable(header: BackupHeader, log: Log): void {
  if (needsStandby(header)) {
    if (header.private?.recipients.length === 1) log.warn({}, noStandbyWarning);
  } else if (header.endorsement === undefined) log.warn({}, noEndorsementWarning);
}

/**
 * An object's name says whether it is complete, because pruning cannot read it. The name is needed before the first
 * byte, so the upload starts again under the other name as soon as something is missing.
 */
async function upload(
  { backups, store, estimateBytes, log }: ScheduleOptions,
  folder: string,
  signal: AbortSignal,
): Promise<Uploaded> {
  async function uploadAs(isNamedComplete: boolean): Promise<Uploaded> {
    const opened = await backups.open({ acceptsLostValues: true });
    try {
      const key = formatBackupKey(folder, opened.header, isNamedComplete);
      log.info({ location: store.locate(key) }, "writing a scheduled backup");
      const chunks = requireRightName(opened, isNamedComplete);
      await store.upload(key, chunks, { expectedBytes: estimateBytes(), signal });
      warnIfUnrecoverable(opened.header, log);
      return { key, backup: toLastBackup(opened.summarize(), store.locate(key)) };
    } finally {
      opened.close();
    }
  }

  return await uploadAs(true).catch((error: unknown) => {
    if (error instanceof WrongNameError) return uploadAs(false);
    throw error;
  });
}

/** @throws WrongNameError before the stream ends, so that no object appears */
async function* requireRightName(
  backup: OpenBackup,
  isNamedComplete: boolean,
): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of backup.chunks) {
    if (isNamedComplete && !isComplete(backup.summarize())) break;
    yield chunk;
  }
  if (isComplete(backup.summarize()) !== isNamedComplete)
    throw new WrongNameError(
      "values or files were unavailable for a moment; the backup will be repeated",
    );
}

/** Tries for a while, because the whole backup would have to be written again. */
async function finish(
  { send, signal }: ScheduleOptions,
  attempt: string,
  backup: LastBackup,
): Promise<void> {
  for (let count = 1; ; count += 1) {
    try {
      if ((await send({ step: "finish", attempt, backup })) !== null) return;
      break;
    } catch (error) {
      if (count === finishAttemptsMax) throw error;
      await sleep(3_000, null, { signal });
    }
  }
  throw new Error("this member's claim on the backup has ended");
}
