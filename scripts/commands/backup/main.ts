/** Writes a backup to a new file, or checks a backup. */
import { isComplete } from "../../../node/src/runtime/backup/format.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { requireUnused } from "../../lib/newFile.ts";
import { createProgressReporter, formatSize } from "../../lib/progress.ts";
import type { BackupSource } from "../../operations/backup/backupFile.ts";
import { type Downloaded, downloadBackup, recordBackup } from "../../operations/backup/download.ts";
import { describeGaps, encodeKeys } from "../../operations/backup/gaps.ts";
import { withSource } from "../../operations/backup/openSource.ts";
import { formatCounts, type RestoreSource } from "../../operations/backup/source.ts";
import { ok } from "../../operations/receipts/certificate.ts";
import { formatSteps } from "../../operations/receipts/report.ts";
import { writeRoster } from "../../operations/receipts/roster.ts";
import type { Etcd } from "../../operations/store/etcd.ts";
import { checkBackupSigners } from "../shared/backupSigners.ts";
import { withStore } from "../shared/openStore.ts";
import { type BackupOptions, parseBackupOptions } from "./cli.ts";

const incompleteAdvice =
  "The backup is INCOMPLETE. `restore` accepts it, but keep your last complete backup too.";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseBackupOptions(args);
  if (options.check) return await withSource(options, (source) => check(source, options));
  requireUnused(options.file);
  return await withStore(options, (etcd) => backUp(etcd, options.file));
}

async function backUp(etcd: Etcd, file: string): Promise<Result> {
  const summary = await downloadBackup(etcd, file, createBytesReporter());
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

function createBytesReporter(): (bytes: number) => void {
  const report = createProgressReporter();
  return (bytes) => report(`${formatSize(bytes)} written`);
}

function describeDownload(
  file: string,
  summary: Downloaded,
  otherNotes: readonly string[],
): Result {
  const { revision, keys, files, bytes, recipients, lostKeys } = summary;
  const notes = [...describeGaps(summary), ...otherNotes];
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
  const { time, revision } = header;
  return {
    exitCode: holds && !hasGaps ? exitCodes.success : exitCodes.failure,
    document: {
      holds,
      isComplete: !hasGaps,
      time,
      revision,
      ...counts,
      missingFiles,
      lostKeys: encodeKeys(lostKeys),
      steps,
    },
    text: [
      ...formatSteps(steps),
      "",
      conclusion,
      ...(hasGaps ? [incompleteAdvice] : []),
      ...notes,
    ].join("\n"),
  };
}
