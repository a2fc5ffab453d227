/** Reads the environment, runs one node, and shuts it down gracefully. */
import { readFileSync } from "node:fs";
import { enableCompileCache } from "node:module";

// Loading the sources from the compile cache saves the memory that the type stripper and the compiler would use, so
// everything else is imported after this call. NODE_COMPILE_CACHE sets another cache directory.
enableCompileCache();

const stopMsMax = 4_500;
/** Until the node has started, the process can exit without losing anything. */
let stop = (_: NodeJS.Signals): void => process.exit(0);
// Register these handlers before anything slow: PID 1 of a container ignores signals for which it has no handler.
process.on("SIGTERM", (signal) => stop(signal));
process.on("SIGINT", (signal) => stop(signal));
// Renewal tools and log rotation send this signal, which would end a process that has no handler.
let reload = (): void => undefined;
process.on("SIGHUP", () => reload());

async function main(): Promise<void> {
  const { readConfig } = await import("./config/config.ts");
  const { createLogger } = await import("./telemetry/logger.ts");
  const { createMetrics } = await import("./telemetry/metrics.ts");
  const { collectWhenFirstIdle, measureProcessLoad } = await import(
    "./telemetry/firstCollection.ts"
  );
  const { collectYoungBuffers } = await import("./telemetry/youngCollections.ts");
  const { describe } = await import("./errors.ts");
  const { getCurrentService } = await import("./runtime/hosting/serviceHost.ts");
  const { readFiles } = await import("./startup/configuredFiles.ts");
  const { exitBadConfiguration, startNode } = await import("./startNode.ts");
  const { loadServices } = await import("./startup/services.ts");
  const configResult = readConfig(process.env, process.argv.slice(2));
  const logDir = configResult.ok ? configResult.config.logDir : null;
  const copy = logDir
    ? (await import("./telemetry/logFile.ts")).createLogFileWriter(logDir)
    : undefined;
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
    await printError(`The configuration cannot be used:\n${list}`);
    process.exit(exitBadConfiguration);
  }
  const { config } = configResult;
  const version = readVersion();
  log.info({ version, endpoint: config.endpoint }, "starting");
  for (const warning of configResult.warnings) log.warn({}, warning);
  const exit = (exitCode: number, why: string): void => {
    log.error({ exitCode, why }, "ending");
    process.exit(exitCode);
  };
  process.on("uncaughtException", (error) => {
    const service = getCurrentService();
    const why = describe(error);
    // An exception in the node's own code ends the process, as it would without this handler.
    if (service === undefined) exit(1, why);
    else log.error({ service, reason: why }, "uncaught exception in a service's background task");
  });
  const metrics = createMetrics();
  const { files } = filesResult;
  const services = await loadServices(config.services, config, config);
  const node = await startNode({
    config,
    environment: process.env,
    files,
    services,
    version,
    log,
    metrics,
    onHalt: exit,
  });
  collectWhenFirstIdle(() => measureProcessLoad(metrics.loopDelayMs()));
  collectYoungBuffers();
  reload = node.reloadCertificate;
  let stopping = false;
  stop = (signal) => {
    if (stopping) return;
    stopping = true;
    log.info({ signal }, "asked to stop");
    setTimeout(() => exit(1, `did not stop within ${stopMsMax} ms`), stopMsMax).unref();
    node.stop().then(
      () => process.exit(0),
      (error) => exit(1, String(error)),
    );
  };
}

function readVersion(): string {
  const text = readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  const { version } = JSON.parse(text) as { version: string };
  return version;
}

async function printError(text: string): Promise<void> {
  const { printableLines } = await import("./runtime/lib/printable.ts");
  process.stderr.write(`${printableLines(text)}\n`);
}

main().catch(async (error: unknown) => {
  const { describeStartFailure } = await import("./startNode.ts");
  const { exitCode, why } = describeStartFailure(error);
  await printError(why);
  process.exit(exitCode);
});
