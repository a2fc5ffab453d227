/**
 * `doctor` with the check of the provider, and with `--report`, which writes the same file as a failed `deploy`. This is
 * apart from the other checks, so that the image for a CVM needs no provider's code.
 */

import { join } from "node:path";
import { openProvider } from "../deploy/cvms/openProvider.ts";
import { listHomes } from "../deploy/cvms/readiness.ts";
import { type RecordedRun, readDeployRun } from "../deploy/report/format.ts";
import { createObserver, createRecorder } from "../deploy/report/recorder.ts";
import { writeReport } from "../deploy/report/writeReport.ts";
import { fileNames, readDeployment } from "../deploymentState/deployment.ts";
import { catchToResult, exitCodes, type Result, UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { withProgress } from "../lib/progress.ts";
import { setRunObserver } from "../lib/runObserver.ts";
import { printError } from "../lib/terminal.ts";
import { parseDoctorOptions } from "./cli.ts";
import { main as runChecks } from "./main.ts";
import { checkProvider } from "./provider.ts";
import { type DoctorOptions, isCheckout } from "./target.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseDoctorOptions(args);
  const check = () => withProgress("Checking the cluster", runChecks(args, checkProvider));
  return await (options.report ? withReport(options, check) : check());
}

/** @throws UsageError without a deployment */
async function withReport(options: DoctorOptions, check: () => Promise<Result>): Promise<Result> {
  const { dir, selectedBy } = options;
  const deployment = (selectedBy ?? "dir") === "dir" ? await readDeployment(dir) : null;
  if (deployment === null)
    throw new UsageError(
      "--report describes a cluster on dstack: expected --dir with a folder that `deploy` has written",
    );
  const recorder = createRecorder(dir);
  setRunObserver(createObserver(recorder));
  const result = await catchToResult(check);
  const { hosting } = deployment;
  if (hosting !== undefined && !(hosting.provider === "vmm" && isCheckout(dir, deployment))) {
    const hosts = hosting.provider === "vmm" ? { vmm: [...new Set(listHomes(deployment))] } : {};
    await openProvider(deployment, { dir, recorder, ...hosts }, process.env).catch(
      (error: unknown) => printError(`warning: the report lacks the CVMs: ${describeError(error)}`),
    );
  }
  setRunObserver(null);
  const { document } = result;
  const errors = "error" in document ? [document.error] : [];
  const lastDeploy = readLastDeploy(dir);
  try {
    const path = await writeReport(recorder, {
      command: "doctor",
      options,
      errors,
      result: document,
      lastDeploy,
    });
    printError(`A report, without secrets, is in ${path}.`);
    return result;
  } catch (error) {
    printError(`error: no report could be written: ${describeError(error)}`);
    return { ...result, exitCode: result.exitCode || exitCodes.failure };
  }
}

/** The requests of a failed deployment cannot be collected again, so they stay in the file. */
function readLastDeploy(dir: string): RecordedRun | undefined {
  try {
    return readDeployRun(join(dir, fileNames.report));
  } catch {
    return undefined;
  }
}
