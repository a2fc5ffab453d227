/** Verifies a cluster from outside: reads the options, checks the members, and prints the verdict and the audit. */
import { exitCodes, type Result } from "../lib/command.ts";
import { setProgress } from "../lib/progress.ts";
import { auditCluster } from "./auditCluster.ts";
import { parseVerifyOptions } from "./cli.ts";
import { withPublicUrl } from "./publicUrl.ts";
import { formatReport, isAccepted, reportToJson } from "./report.ts";
import { withRpcEndpoints } from "./rpcEndpoints.ts";

/**
 * The exit code is 0 if every member (with `--quorum`, a quorum of members) passes every check. It is 1 if verification
 * fails, the audit finds a fatal weakness, `--strict` finds a warning, `--min-delay` fails, or the chain is unreachable, and 2 for wrong usage.
 */
export async function main(args: readonly string[]): Promise<Result> {
  const { options, sources, delayPolicy } = parseVerifyOptions(args);
  setProgress("Verifying the members against the contract");
  const report = await withPublicUrl(options, async (resolved) =>
    auditCluster(await withRpcEndpoints(resolved), sources, delayPolicy),
  );
  const exitCode = isAccepted(report) ? exitCodes.success : exitCodes.failure;
  return { exitCode, document: reportToJson(report), text: formatReport(report) };
}
