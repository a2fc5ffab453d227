/** Has each run of `deploy` that fails, or is stopped, write a report. On Phala Cloud, each run also lists the billed CVMs. */
import { join } from "node:path";
import { catchToResult, exitCodes, type Result } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { setRunObserver } from "../../lib/runObserver.ts";
import { flushOutput, printError } from "../../lib/terminal.ts";
import type { DeployOptions } from "../options.ts";
import { describeBilledCvms } from "../provision/billedCvms.ts";
import { createObserver, createRecorder, type Recorder } from "./recorder.ts";

const stopSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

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
  const billed = listsCvms(options, recorder, outcome)
    ? describeBilledCvms(options.dir, recorder.provider)
    : Promise.resolve([]);
  try {
    if (typeof outcome === "string") {
      recorder.isStopped = true;
      printError("\nStopped. Writing a report takes up to ten seconds.");
      const error = `it was stopped by ${outcome}`;
      const { note } = await tryToReport(recorder, options, error, {});
      printError([note, ...(await billed)].join("\n"));
      await flushOutput();
      return { exitCode: exitCodes.failure, document: { error } };
    }
    if (outcome.exitCode === exitCodes.success || outcome.isOnlyWaiting) {
      const lines = await billed;
      if (lines.length === 0) return outcome;
      return { ...outcome, text: [outcome.text ?? [], "", lines].flat().join("\n") };
    }
    const error = await running.then(describeFailure, (thrown: unknown) => thrown);
    const { path: report, note } = await tryToReport(recorder, options, error, outcome.document);
    return {
      ...outcome,
      note: [note, ...(await billed)].join("\n"),
      document: { ...outcome.document, report },
    };
  } finally {
    setRunObserver(null);
    for (const signal of stopSignals) process.off(signal, onSignal);
    // A shell ends its script only if the command has died of the signal.
    if (typeof outcome === "string") process.kill(process.pid, outcome);
  }
}

/** A mistyped option, or a run with nothing to do, has not asked the provider anything. */
function listsCvms(
  { phala, rehearse }: DeployOptions,
  { provider }: Recorder,
  outcome: Result | NodeJS.Signals,
): boolean {
  if (phala !== true || rehearse) return false;
  return provider !== null || typeof outcome === "string" || outcome.exitCode === exitCodes.failure;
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
    const { writeReport } = await import("./writeReport.ts");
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
