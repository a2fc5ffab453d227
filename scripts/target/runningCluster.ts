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
      `there is no cluster in ${layout.dataDir}; ${startCommand(layout)} makes one`,
    );
  }
  if (record.supervisor === null || !isRunning(record.supervisor)) {
    const orphanCount = record.processes.filter(isRunning).length;
    if (orphanCount > 0) {
      throw new ChangeError(
        `the starter of ${layout.dataDir} is gone, and ${orphanCount} of its processes run still; ` +
          `${stopCommand(layout)} ends them`,
      );
    }
    throw new ChangeError(
      `nothing runs on ${layout.dataDir}; ${startCommand(layout)} starts its cluster again`,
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
