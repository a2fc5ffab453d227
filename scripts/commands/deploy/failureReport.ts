/** Has each run of `deploy` that fails, or is stopped, write a report. */
import { join } from "node:path";
import { catchToResult, exitCodes, type Result } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { setRunObserver } from "../../lib/runObserver.ts";
import { flushOutput, printError } from "../../lib/terminal.ts";
import type { DeployOptions } from "../../operations/deploy/options.ts";
import { createObserver, createRecorder, type Recorder } from "../../operations/report/recorder.ts";

const stopSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** The run has stopped for the owner's timelock. Nothing went wrong, so it needs no report. */
export class TimelockWait extends Error {}

/** The run's error and exit code stay as they are. */
export async function withFailureReport(
  options: DeployOptions,
  run: (options: DeployOptions, recorder: Recorder) => Promise<Result>,
): Promise<Result> {
  const recorder = createRecorder(options.rehearse ? join(options.dir, "rehearsal") : options.dir);
  const stop = Promise.withResolvers<NodeJS.Signals>();
  // It stays until the report is written, because npx passes Ctrl-C on, so that it arrives twice.
  function onSignal(signal: NodeJS.Signals): void {
    // A rehearsal with machines stops them first, and then fails.
    if (!options.rehearse || process.listenerCount(signal) === 1) stop.resolve(signal);
  }
  for (const signal of stopSignals) process.on(signal, onSignal);
  setRunObserver(createObserver(recorder));
  const running = run(options, recorder);
  const outcome = await Promise.race([catchToResult(() => running), stop.promise]);
  try {
    if (typeof outcome === "string") {
      recorder.isStopped = true;
      printError("\nStopped. Writing a report takes up to ten seconds.");
      const error = `it was stopped by ${outcome}`;
      printError((await tryToReport(recorder, options, error, {})).note);
      await flushOutput();
      return { exitCode: exitCodes.failure, document: { error } };
    }
    if (outcome.exitCode === exitCodes.success) return outcome;
    const error = await running.then(describeFailure, (thrown: unknown) => thrown);
    if (error instanceof Error && error.cause instanceof TimelockWait) return outcome;
    const { path: report, note } = await tryToReport(recorder, options, error, outcome.document);
    return { ...outcome, note, document: { ...outcome.document, report } };
  } finally {
    setRunObserver(null);
    for (const signal of stopSignals) process.off(signal, onSignal);
    // A shell ends its script only if the command has died of the signal.
    if (typeof outcome === "string") process.kill(process.pid, outcome);
  }
}

function describeFailure({ exitCode, document, text }: Result): string {
  const { error, refusals, problems } = Object(document);
  return (
    [error, refusals, problems, text].flat().filter(Boolean).join("\n") || `exit code ${exitCode}`
  );
}

async function tryToReport(
  recorder: Recorder,
  options: DeployOptions,
  error: unknown,
  result: object,
): Promise<{ readonly path?: string; readonly note: string }> {
  try {
    const { writeReport } = await import("../../operations/report/writeReport.ts");
    const path = await writeReport(recorder, {
      command: "deploy",
      options,
      errors: [error],
      result,
    });
    return {
      path,
      note: `A report of this run, without its secrets, is in ${path}. To get help, attach it to an issue in the project's repository.`,
    };
  } catch (cause) {
    return { note: `warning: no report could be written: ${describeError(cause)}` };
  }
}
