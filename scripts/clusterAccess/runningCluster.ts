/** Checks that the cluster in a data directory is running, and formats the commands that start and stop it. */
import { ChangeError } from "../lib/failure.ts";
import { isRunning } from "../lib/identity.ts";
import { shellWord } from "../lib/shellWord.ts";
import type { Layout } from "./layout.ts";
import { type ClusterRecord, readRecord } from "./record.ts";

/** The command that starts, or resumes, a cluster on this directory. */
export function startCommand(layout: Layout): string {
  return formatCommand("start", layout);
}

/** The command that stops the cluster on this directory. */
export function stopCommand(layout: Layout): string {
  return formatCommand("stop", layout);
}

/** @throws ChangeError that says how to start a cluster, if none runs on the data directory */
export function requireRunningRecord(layout: Layout): ClusterRecord {
  const record = readRecord(layout.record);
  if (record === null) {
    throw new ChangeError(
      `there is no cluster in ${layout.dataDir}; ${startCommand(layout)} creates one`,
    );
  }
  if (record.supervisor === null || !isRunning(record.supervisor)) {
    const orphanCount = record.processes.filter(isRunning).length;
    if (orphanCount > 0) {
      throw new ChangeError(
        `the supervisor of ${layout.dataDir} has exited, but ${orphanCount} of its processes are still running; ` +
          `${stopCommand(layout)} stops them`,
      );
    }
    throw new ChangeError(
      `the cluster in ${layout.dataDir} is not running; ${startCommand(layout)} restarts it`,
    );
  }
  return record;
}

export function formatCommand(command: string, layout: Layout): string {
  return `\`npx dstack-cluster ${command}${formatDataDirOption(layout)}\``;
}

/**
 * The `--data-dir` option that commands need for this directory, with a leading space. It is empty for the default
 * directory.
 */
export function formatDataDirOption({ dataDir }: Layout): string {
  const isDefault = dataDir === `${process.cwd()}/.cluster`;
  return isDefault ? "" : ` --data-dir ${shellWord(dataDir)}`;
}
