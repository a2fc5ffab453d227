/**
 * Reads the environment, runs one node, and shuts it down gracefully. In the npm package and in the image, this file is a
 * bundle of everything that it imports.
 */
import { readFileSync } from "node:fs";
import { readConfig } from "./config/config.ts";
import type { AnyService } from "./framework/anyService.ts";
import { describeUncaught, getCurrentService } from "./runtime/hosting/serviceHost.ts";
import { printableLines } from "./runtime/lib/printable.ts";
import { startNode } from "./startNode.ts";
import { realAdapters } from "./startup/adapters.ts";
import { readFiles } from "./startup/configuredFiles.ts";
import { loadConfiguredServices } from "./startup/services.ts";
import { describeStartFailure, exitBadConfiguration } from "./startup/startFailure.ts";
import { collectWhenFirstIdle, measureProcessLoad } from "./telemetry/firstCollection.ts";
import { createLogFileWriter } from "./telemetry/logFile.ts";
import { createLogger } from "./telemetry/logger.ts";
import { createMetrics } from "./telemetry/metrics.ts";
import { withSourceLines } from "./telemetry/sourceLines.ts";
import { collectYoungBuffers } from "./telemetry/youngCollections.ts";

export type SignalHandlers = {
  stop(signal: NodeJS.Signals): void;
  reload(): void;
};

const stopMsMax = 4_500;

/** Resolves once the node has started. Ends the process if it cannot start. */
export function runNode(): Promise<SignalHandlers> {
  return start().catch((error: unknown) => {
    const { exitCode, why } = describeStartFailure(error);
    printError(translateStack(why));
    process.exit(exitCode);
  });
}

async function start(): Promise<SignalHandlers> {
  const configResult = readConfig(process.env, process.argv.slice(2));
  const logDir = configResult.ok ? configResult.config.logDir : null;
  const copy = logDir ? createLogFileWriter(logDir) : undefined;
  const log = createLogger({
    level: configResult.ok ? configResult.config.logLevel : "info",
    copy,
  });
  const filesResult = await readFiles(
    configResult.ok ? configResult.config : configResult.files,
    log,
  );
  if (!configResult.ok || !filesResult.ok) {
    const problems = [configResult, filesResult].flatMap((result) =>
      result.ok ? [] : result.problems,
    );
    const list = problems.map((problem) => `  - ${problem}`).join("\n");
    printError(`The configuration cannot be used:\n${list}`);
    process.exit(exitBadConfiguration);
  }
  const { config } = configResult;
  const version = readVersion();
  log.info({ version, endpoint: config.endpoint }, "starting");
  for (const warning of configResult.warnings) log.warn({}, warning);
  const exit = (exitCode: number, why: string): void => {
    log.error({ exitCode, why: translateStack(why) }, "ending");
    process.exit(exitCode);
  };
  let services: readonly AnyService[] = [];
  process.on("uncaughtException", (error) => {
    const service = getCurrentService();
    const why = describeUncaught(error, services);
    // An exception in the node's own code ends the process, as it would without this handler.
    if (service === undefined) exit(1, why);
    else log.error({ service, reason: why }, "uncaught exception in a service's background task");
  });
  const metrics = createMetrics();
  const { files } = filesResult;
  services = await loadConfiguredServices(config);
  const node = await startNode({
    config,
    environment: process.env,
    files,
    services,
    adapters: realAdapters,
    version,
    log,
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
      (error) => exit(1, String(error)),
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
