/** Writes a backup to a new file, or checks a backup. */

import { UnansweredError } from "../../node/client/errors.ts";
import { isComplete } from "../../node/src/runtime/backup/format.ts";
import { codes } from "../../node/src/stateMachine/etcd/errors.ts";
import { hasCondition } from "../clusterAccess/conditions.ts";
import { RefusedError } from "../clusterAccess/request.ts";
import { columns } from "../lib/columns.ts";
import { exitCodes, type Result, UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { requireUnused } from "../lib/newFile.ts";
import { formatSize, setProgress } from "../lib/progress.ts";
import { type Etcd, openEtcd } from "../store/etcd.ts";
import { resolveAccess, withStore } from "../store/openStore.ts";
import { ok } from "../verify/receipts/certificate.ts";
import { formatSteps } from "../verify/receipts/report.ts";
import { writeRoster } from "../verify/receipts/roster.ts";
import { findSurvivorPin } from "../verify/survivors.ts";
import type { BackupSource } from "./backupFile.ts";
import { checkBackupSigners } from "./backupSigners.ts";
import { type BackupOptions, parseBackupOptions } from "./cli.ts";
import { type Downloaded, downloadBackup, recordBackup } from "./download.ts";
import { describeGaps, encodeKeys } from "./gaps.ts";
import { withSource } from "./openSource.ts";
import { describeMissingEndorsement, describePrivateState } from "./privateState.ts";
import { checkRecovery, checkSeal } from "./readiness.ts";
import { formatCounts, type RestoreSource } from "./source.ts";
import { withVerifiedPin } from "./survivorPin.ts";

const incompleteAdvice =
  "The backup is INCOMPLETE. `restore` accepts it, but keep your last complete backup too.";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseBackupOptions(args);
  setProgress(options.check ? "Checking the file" : "Waiting for a member to send the backup");
  if (options.check) return await withSource(options, (source) => check(source, options));
  requireUnused(options.file);
  if (options.lastSigned) return await rescueMember(await withVerifiedPin(options));
  return await withStore(options, (etcd) => backUp(etcd, options.file)).catch((cause: unknown) => {
    if (!mayLackQuorum(cause)) throw cause;
    throw new Error(
      `${describeError(cause)}; if most members are lost, --last-signed takes a backup from one that is left`,
      { cause },
    );
  });
}

/** Whether no member could serve. etcd's routes, such as that for signing in, use gRPC's codes. */
function mayLackQuorum(error: unknown): boolean {
  if (!(error instanceof Error) || hasCondition(error, "restoring")) return false;
  if (error instanceof RefusedError) return error.problemCode === codes.unavailable;
  return error instanceof UnansweredError || mayLackQuorum(error.cause);
}

/** Signing in needs a leader, so the password goes with the request. */
async function rescueMember(options: BackupOptions): Promise<Result> {
  const { user, ...access } = await resolveAccess(options, findSurvivorPin);
  const etcd = await openEtcd({ ...access, user: null });
  const request = { path: "/@cluster/backup/last-signed", body: user === null ? {} : { user } };
  const summary = await downloadBackup(etcd, options.file, reportBytes, request).finally(
    etcd.close,
  );
  const { time, rescue, lostValues } = summary;
  const ageSeconds = Math.max(0, Math.round((Date.now() - time) / 1_000)).toLocaleString("en");
  const notes = [
    rescue === undefined
      ? "This member runs 0.7.0, which exports only the last state that a quorum signed."
      : `It has all that this member has. The member's log ends in term ${rescue.term}, at entry ${rescue.index}.`,
    `The state is from ${new Date(time).toISOString()}, ${ageSeconds} s ago.`,
  ];
  if (lostValues > 0)
    notes.push(
      `Keys whose values are lost: ${lostValues}. \`dstack-cluster backup --check\` names them.`,
    );
  return describeDownload(options.file, summary, notes);
}

async function backUp(etcd: Etcd, file: string): Promise<Result> {
  const summary = await downloadBackup(etcd, file, reportBytes);
  // The member has recorded an incomplete backup by itself.
  if (!isComplete(summary)) return describeDownload(file, summary, []);
  const notes = await recordBackup(etcd, summary).then(
    () => [],
    (error: unknown) => [
      `The file is complete, but the cluster has not recorded it as its last backup: ${describeError(error)}`,
    ],
  );
  return describeDownload(file, summary, notes);
}

function reportBytes(bytes: number): void {
  setProgress(`${formatSize(bytes)} written`);
}

function describeDownload(
  file: string,
  summary: Downloaded,
  otherNotes: readonly string[],
): Result {
  const { revision, keys, files, bytes, recipients, lostKeys } = summary;
  const notes = [
    ...describeGaps(summary),
    ...describePrivateState(summary.private, summary.canRecover),
    ...describeMissingEndorsement(summary),
    ...otherNotes,
  ];
  const lines = [
    `${file} has the state of revision ${revision}: ${formatCounts({ keys, files })}, ${formatSize(bytes)}.`,
    ...(isComplete(summary) ? [] : [incompleteAdvice]),
    recipients.length === 0
      ? "It is not encrypted, because the members have no BACKUP_RECIPIENTS."
      : `It is encrypted to ${recipients.join(", ")}.`,
    ...notes,
  ];
  return {
    exitCode: isComplete(summary) ? exitCodes.success : exitCodes.failure,
    document: {
      file,
      ...summary,
      isComplete: isComplete(summary),
      lostKeys: encodeKeys(lostKeys),
      notes,
    },
    text: lines.join("\n"),
  };
}

async function check(
  source: RestoreSource | BackupSource,
  options: BackupOptions,
): Promise<Result> {
  const { description, counts, notes } = source;
  if (!("header" in source)) {
    throw new UsageError(
      `${options.file} is ${description}. It is undamaged, and \`restore\` accepts it, but it has no signatures to check: expected a file from \`dstack-cluster backup\``,
    );
  }
  const { header, missingFiles, lostKeys } = source;
  const hasGaps = missingFiles.length + lostKeys.length > 0;
  const { holds, roster, ...verdict } = await checkBackupSigners(header, options);
  if (holds && options.saveRoster !== undefined) await writeRoster(options.saveRoster, roster);
  const { stateHash } = header.certified.checkpoint;
  const steps = [
    ok("content", `${formatCounts(counts)}, with the state's hash ${stateHash}`),
    ...verdict.steps,
  ];
  const failures = steps.filter(({ result }) => result === "failed").map(({ step }) => step);
  const conclusion = holds
    ? `This is ${description}, and ${hasGaps ? "its signatures are" : "it is"} valid.`
    : `The backup is undamaged, but its signatures are not confirmed: ${failures.join(", ")}. If its contract is another one, name that with --rpc and --contract, or pass --roster.`;
  const seal = await checkSeal(source, options);
  const recovery = await checkRecovery(source, options, seal);
  // A member with other keys shows no fault in the file.
  const isDamaged = seal.problem !== undefined && seal.problem !== "otherKeys";
  const { time, revision } = header;
  return {
    exitCode: holds && !hasGaps && !isDamaged ? exitCodes.success : exitCodes.failure,
    document: {
      holds: holds && !isDamaged,
      isComplete: !hasGaps,
      time,
      revision,
      ...counts,
      missingFiles,
      lostKeys: encodeKeys(lostKeys),
      ...(header.private && { private: header.private }),
      steps,
      seal,
      recovery,
    },
    text: [
      ...formatSteps(steps),
      "",
      ...columns(
        Object.entries({ seal, recovery }).map(([step, { result, detail }]) => [
          step,
          result,
          detail,
        ]),
      ),
      "",
      isDamaged ? "The backup is damaged or forged: use another one." : conclusion,
      ...(hasGaps ? [incompleteAdvice] : []),
      ...notes,
      ...describePrivateState(header.private, header.canRecover),
    ].join("\n"),
  };
}
