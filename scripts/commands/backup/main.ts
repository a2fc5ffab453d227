/** Writes a backup to a new file, or checks a backup. */
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { requireUnused } from "../../lib/newFile.ts";
import { createProgressReporter, formatSize } from "../../lib/progress.ts";
import type { BackupSource } from "../../operations/backup/backupFile.ts";
import { downloadBackup, recordBackup } from "../../operations/backup/download.ts";
import { describeGaps } from "../../operations/backup/gaps.ts";
import { withSource } from "../../operations/backup/openSource.ts";
import { formatCounts, type RestoreSource } from "../../operations/backup/source.ts";
import { ok } from "../../operations/receipts/certificate.ts";
import { formatSteps } from "../../operations/receipts/report.ts";
import { writeRoster } from "../../operations/receipts/roster.ts";
import type { Etcd } from "../../operations/store/etcd.ts";
import { checkBackupSigners } from "../shared/backupSigners.ts";
import { withStore } from "../shared/openStore.ts";
import { type BackupOptions, parseBackupOptions } from "./cli.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseBackupOptions(args);
  if (options.check) return await withSource(options, (source) => check(source, options));
  requireUnused(options.file);
  return await withStore(options, (etcd) => backUp(etcd, options.file));
}

async function backUp(etcd: Etcd, file: string): Promise<Result> {
  const report = createProgressReporter();
  const summary = await downloadBackup(etcd, file, (bytes) =>
    report(`${formatSize(bytes)} written`),
  );
  const { revision, keys, files, bytes, recipients, missingFiles } = summary;
  const recordProblem = await recordBackup(etcd, summary).then(() => null, describeError);
  const notes = [
    ...describeGaps({ missingFiles, lostKeys: [] }),
    ...(recordProblem === null
      ? []
      : [
          `The file is complete, but the cluster has not recorded it as its last backup: ${recordProblem}`,
        ]),
  ];
  const lines = [
    `${file} has the state of revision ${revision}: ${formatCounts({ keys, files })}, ${formatSize(bytes)}.`,
    recipients.length === 0
      ? "It is not encrypted, because the members have no BACKUP_RECIPIENTS."
      : `It is encrypted to ${recipients.join(", ")}.`,
    ...notes,
  ];
  return {
    exitCode: exitCodes.success,
    document: { file, ...summary, notes },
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
  const { header, missingFiles } = source;
  const { holds, roster, ...verdict } = await checkBackupSigners(header, options);
  if (holds && options.saveRoster !== undefined) await writeRoster(options.saveRoster, roster);
  const { stateHash } = header.certified.checkpoint;
  const steps = [
    ok("content", `${formatCounts(counts)}, with the state's hash ${stateHash}`),
    ...verdict.steps,
  ];
  const failures = steps.filter(({ result }) => result === "failed").map(({ step }) => step);
  const conclusion = holds
    ? `This is ${description}, and it is valid.`
    : `The backup is undamaged, but its signatures are not confirmed: ${failures.join(", ")}. If its contract is another one, name that with --rpc and --contract, or pass --roster.`;
  const { time, revision } = header;
  return {
    exitCode: holds ? exitCodes.success : exitCodes.failure,
    document: { holds, time, revision, ...counts, missingFiles, steps },
    text: [...formatSteps(steps), "", conclusion, ...notes].join("\n"),
  };
}
