/**
 * Reads the environment, runs one node, and shuts it down gracefully. In the npm package and in the image, this file is a
 * bundle of everything that it imports.
 */

import { readFileSync } from "node:fs";
import { type ReadConfigResult, readConfig } from "./config/config.ts";
import { setShowsErrors } from "./errors.ts";
import type { AnyService } from "./framework/anyService.ts";
import { describeUncaught, getCurrentService } from "./runtime/hosting/serviceHost.ts";
import { printableLines } from "./runtime/lib/printable.ts";
import { startNode } from "./startNode.ts";
import { realAdapters } from "./startup/adapters.ts";
import { type Files, readFiles } from "./startup/configuredFiles.ts";
import { openReporting, type Reporting } from "./startup/reporting.ts";
import { loadConfiguredServices } from "./startup/services.ts";
import { showFailure } from "./startup/showFailure.ts";
import { describeStartFailure, exitBadConfiguration } from "./startup/startFailure.ts";
import { enterServiceFolder } from "./startup/workingFolder.ts";
import { collectWhenFirstIdle, measureProcessLoad } from "./telemetry/firstCollection.ts";
import { createMetrics } from "./telemetry/metrics.ts";
import { withSourceLines } from "./telemetry/sourceLines.ts";
import { collectYoungBuffers } from "./telemetry/youngCollections.ts";

export type SignalHandlers = {
  stop(signal: NodeJS.Signals): void;
  reload(): void;
};

const stopMsMax = 4_500;
/** After this many failed starts in a row, the next process shows the reason before it tries again. */
const failedStartsMax = 3;

/** Resolves once the node has started. Ends the process if it cannot start. */
export async function runNode(): Promise<SignalHandlers> {
  const read = readConfig(process.env, process.argv.slice(2));
  const configResult = read.ok ? { ...read, config: enterServiceFolder(read.config) } : read;
  const reporting = await openReporting(process.env, configResult.ok ? configResult.config : null);
  const filesResult = await readFiles(
    configResult.ok ? configResult.config : configResult.files,
    reporting.log,
  );
  const files = filesResult.ok ? filesResult.files : null;

  async function fail({ exitCode, why }: ReturnType<typeof describeStartFailure>): Promise<never> {
    const text = reporting.hideSecrets(translateStack(why));
    printError(text);
    reporting.unprintedLog.error({ exitCode, why: text }, "ending");
    await showFailure({ ...reporting, files }, reporting.recordFailure(exitCode, why));
    process.exit(exitCode);
  }

  if (!configResult.ok || files === null) {
    const problems = [configResult, filesResult].flatMap((result) =>
      result.ok ? [] : result.problems,
    );
    const list = problems.map((problem) => `  - ${problem}`).join("\n");
    const why = `The configuration cannot be used:\n${list}`;
    return await fail({ exitCode: exitBadConfiguration, why });
  }
  // A node that halts or is killed while it runs must end at once, so only its successor can show the reason.
  const { lastExit } = reporting.processRecord;
  if (lastExit !== null && lastExit.count >= failedStartsMax)
    await showFailure({ ...reporting, files }, lastExit);
  return await start(configResult, files, reporting).catch((error: unknown) =>
    fail(describeStartFailure(error)),
  );
}

async function start(
  { config, warnings }: Extract<ReadConfigResult, { ok: true }>,
  files: Files,
  { log, recentLog, processRecord, recordFailure }: Reporting,
): Promise<SignalHandlers> {
  const version = readVersion();
  log.info({ version, endpoint: config.endpoint }, "starting");
  for (const warning of warnings) log.warn({}, warning);
  const exit = (exitCode: number, why: string): void => {
    log.error({ exitCode, why: translateStack(why) }, "ending");
    recordFailure(exitCode, why);
    process.exit(exitCode);
  };
  // The root is measured, and a node whose variables differ from the measured ones never joins (`startup/enclave.ts`).
  const isSimulated = !realAdapters.isIntelRoot(files.attestationRoot);
  setShowsErrors(isSimulated);
  let services: readonly AnyService[] = [];
  process.on("uncaughtException", (error) => {
    const service = getCurrentService();
    const why = describeUncaught(error, services);
    // An exception in the node's own code ends the process, as it would without this handler.
    if (service === undefined) exit(1, why);
    else log.error({ service, reason: why }, "uncaught exception in a service's background task");
  });
  const metrics = createMetrics();
  const warn = (problem: string) => log.warn({}, problem);
  // Under `start --watch`, a trial node has checked this version already, and its files may have changed since.
  const { DSTACK_CLUSTER_SOURCES_CHECKED: isChecked } = process.env;
  services = await loadConfiguredServices(config, isSimulated && !isChecked ? null : warn);
  const node = await startNode({
    config,
    environment: process.env,
    files,
    services,
    adapters: realAdapters,
    version,
    log,
    recentLog,
    processRecord,
    metrics,
    onHalt: exit,
  });
  collectWhenFirstIdle(() => measureProcessLoad(metrics.loopDelayMs()));
  collectYoungBuffers();
  let stopping = false;
  function stop(signal: NodeJS.Signals): void {
    if (stopping) return;
    stopping = true;
    log.info({ signal }, "asked to stop");
    setTimeout(() => exit(1, `did not stop within ${stopMsMax} ms`), stopMsMax).unref();
    node.stop().then(
      () => process.exit(0),
      (error) => exit(1, describeStartFailure(error).why),
    );
  }
  return { stop, reload: node.reloadCertificate };
}

function translateStack(text: string): string {
  return withSourceLines(text, import.meta.url, performance.timeOrigin);
}

function readVersion(): string {
  const text = readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  const { version } = JSON.parse(text) as { version: string };
  return version;
}

function printError(text: string): void {
  process.stderr.write(`${printableLines(text)}\n`);
}
