/** Verifies a cluster from outside: reads the options, checks the members, and prints the verdict. */
import { exitCodes, type Result } from "../../lib/command.ts";
import { formatReport, isAccepted, reportToJson } from "../../operations/verify/report.ts";
import { examineCluster, withMemberNames } from "../../operations/verify/verifyTarget.ts";
import { parseVerifyOptions } from "./cli.ts";

/**
 * Exit code 0 if every member passes every check (with `--quorum`: a quorum of them); 1 if not, or
 * if the chain is unreachable; 2 for bad usage.
 */
export async function main(args: readonly string[]): Promise<Result> {
  const report = await withMemberNames(await examineCluster(parseVerifyOptions(args)));
  const exitCode = isAccepted(report) ? exitCodes.done : exitCodes.notDone;
  return { exitCode, document: reportToJson(report), text: formatReport(report) };
}
