/** Hands `deploy` to the program that deploys a cluster, or to its rehearsal. Neither imports the other. */

import { parseDeployOptions } from "../deploy/cli.ts";
import type { ParsedDeployOptions } from "../deploy/options.ts";
import { requireNoProviderOptions } from "../deploy/provision/providerOptions.ts";
import type { Recorder } from "../deploy/report/recorder.ts";
import { type Result, UsageError } from "../lib/command.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseDeployOptions(args);
  if (options.replay !== undefined && !(options.phala === true && options.rehearse))
    throw new UsageError("--replay: expected --phala and --rehearse as well");
  if (options.cloudMachines !== undefined && !(options.phala === true && options.rehearse))
    throw new UsageError("--cloud-machines: expected --phala and --rehearse as well");
  const { withFailureReport } = await import("../deploy/report/failureReport.ts");
  if (!options.rehearse) return withFailureReport(options, deployCluster);
  const { withoutAbsentServices } = await import("../local/rehearsal/program/absentServices.ts");
  return withoutAbsentServices(options, (rest) => withFailureReport(rest, deployCluster));
}

async function deployCluster(options: ParsedDeployOptions, recorder: Recorder): Promise<Result> {
  if (options.phala === true || options.vmm !== undefined) {
    const { provision } = await import("../deploy/provision/provision.ts");
    if (options.rehearse)
      return (await import("../local/rehearsal/program/provider.ts")).rehearseProvider(
        options,
        provision,
        recorder,
      );
    if (options.keep === true) throw new UsageError("--keep: expected --rehearse as well");
    return provision(options, process.env, recorder);
  }
  requireNoProviderOptions(options);
  const { deployWithLock } = await import("../deploy/main.ts");
  if (!options.rehearse) return deployWithLock(options);
  return (await import("../local/rehearsal/program/main.ts")).rehearse(options, deployWithLock);
}
