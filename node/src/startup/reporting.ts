/** Opens the process's log and the record of its exits, which have to work with an unusable configuration too. */

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import type { Config } from "../config/config.ts";
import { createSecretFilter } from "../config/secretFilter.ts";
import type { Environment } from "../config/values.ts";
import type { Log } from "../runtime/ports.ts";
import type { ExitReport } from "../runtime/report/memberLog.ts";
import { createLogFileWriter } from "../telemetry/logFile.ts";
import { createLogger } from "../telemetry/logger.ts";
import { openRecentLog } from "../telemetry/recentLog.ts";
import type { NodeOptions } from "./nodeContext.ts";
import { openProcessRecord } from "./processRecord.ts";
import { readCvmVariables } from "./showFailure.ts";
import { toPublicReason } from "./startFailure.ts";

export type Reporting = Pick<NodeOptions, "environment" | "log" | "recentLog" | "processRecord"> & {
  /** Writes only to `recentLog`. */
  readonly unprintedLog: Log;
  hideSecrets(text: string): string;
  recordFailure(exitCode: number, why: string): ExitReport;
};

export async function openReporting(
  environment: Environment,
  config: Config | null,
): Promise<Reporting> {
  // Outside a CVM, whatever runs the node keeps its output and its exit code.
  const dataDir = readCvmVariables(environment)?.DATA_DIR;
  const folder = dataDir === undefined ? null : join(dataDir, "logs");
  if (folder !== null) await mkdir(folder, { recursive: true }).catch(() => undefined);
  const processRecord = openProcessRecord(folder, environment);
  const recentLog = openRecentLog(folder);
  const hideSecrets = createSecretFilter(environment);
  const writeToLogDir = config?.logDir ? createLogFileWriter(config.logDir) : null;
  const log = createLogger({
    level: config?.logLevel ?? "info",
    hideSecrets,
    copy(line) {
      recentLog.append(line);
      return writeToLogDir?.(line) ?? null;
    },
  });
  let hasFailed = false;

  function recordFailure(exitCode: number, why: string): ExitReport {
    hasFailed = true;
    return processRecord.recordFailure(exitCode, toPublicReason(exitCode, hideSecrets(why)));
  }

  process.once("exit", (exitCode) => {
    if (exitCode === 0) processRecord.recordStop();
    else if (!hasFailed) recordFailure(exitCode, "a service or a library ended the process");
  });
  if (processRecord.lastExit !== null) {
    const { exitCode, reason } = processRecord.lastExit;
    log.warn({ exitCode, reason }, "the previous process has failed");
  }
  const unprintedLog = createLogger({ level: "error", destination: { write: recentLog.append } });
  return { environment, log, unprintedLog, recentLog, processRecord, hideSecrets, recordFailure };
}
