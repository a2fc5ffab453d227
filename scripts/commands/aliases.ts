/**
 * `deploy IMAGE` is the former name of `run IMAGE`. This file dispatches `deploy` to `run`, to the command that
 * deploys a cluster, or to its rehearsal.
 */

import { Command } from "commander";
import { type Result, UsageError } from "../lib/command.ts";
import type { DeployOptions } from "../operations/deploy/options.ts";
import { addSpecOptions } from "../operations/deployments/specOptions.ts";
import type { Recorder } from "../operations/report/recorder.ts";
import { command as deployCommand, parseDeployOptions } from "./deploy/cli.ts";
import { requireNoProviderOptions } from "./deploy/providerOptions.ts";
import { imageCommand } from "./deployment/cli.ts";

/**
 * Whether the arguments deploy an image on a running cluster. A NAME=value argument contains `=`, and an image name
 * does not.
 */
export function isImageDeployment(args: readonly string[]): boolean {
  const deploy = imageCommand();
  const { operands } = deploy.parseOptions([...args]);
  const imageOptionNames = addSpecOptions(new Command()).options.map((option) =>
    option.attributeName(),
  );
  return (
    operands.some((operand) => !operand.includes("=")) ||
    imageOptionNames.some((name) => deploy.getOptionValueSource(name) === "cli")
  );
}

export function command(): Command {
  const image = imageCommand().name("IMAGE").summary("the former name of `run IMAGE`");
  // Without an action, commander would expect a subcommand.
  return deployCommand()
    .addCommand(image)
    .action(() => undefined);
}

export async function main(args: readonly string[]): Promise<Result> {
  if (isImageDeployment(args)) return (await import("./deployment/main.ts")).deployImage(args);
  // This parse prints the help, which lists both forms.
  command().parse(args, { from: "user" });
  const options = parseDeployOptions(args);
  if (options.replay !== undefined && !(options.phala === true && options.rehearse))
    throw new UsageError("--replay: expected --phala and --rehearse as well");
  if (options.cloudMachines !== undefined && !(options.phala === true && options.rehearse))
    throw new UsageError("--cloud-machines: expected --phala and --rehearse as well");
  const { withFailureReport } = await import("./deploy/failureReport.ts");
  if (!options.rehearse) return withFailureReport(options, deployCluster);
  const { withoutAbsentServices } = await import("./rehearsal/absentServices.ts");
  return withoutAbsentServices(options, (rest) => withFailureReport(rest, deployCluster));
}

async function deployCluster(options: DeployOptions, recorder: Recorder): Promise<Result> {
  if (options.phala === true || options.vmm !== undefined) {
    const { provision } = await import("./deploy/provision.ts");
    if (options.rehearse)
      return (await import("./rehearsal/provider.ts")).rehearseProvider(
        options,
        provision,
        recorder,
      );
    if (options.keep === true) throw new UsageError("--keep: expected --rehearse as well");
    return provision(options, process.env, recorder);
  }
  requireNoProviderOptions(options);
  const { deployWithLock } = await import("./deploy/main.ts");
  if (!options.rehearse) return deployWithLock(options);
  return (await import("./rehearsal/main.ts")).rehearse(options, deployWithLock);
}
