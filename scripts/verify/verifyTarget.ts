/** Finds the cluster that the options name, verifies it and builds the report. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { UsageError } from "../lib/command.ts";
import { describeError, StartError } from "../lib/failure.ts";
import { readMemberNames } from "../lib/memberNames.ts";
import { findLocalDefaults, loadTrust, resolveTarget, resolveVerifyTarget } from "./findTarget.ts";
import type { VerifyOptions } from "./options.ts";
import type { Report } from "./report.ts";
import { type VerifyMethod, verifyCluster } from "./verify.ts";

/** Looks up the members' names only if one fails, for commands that mention members only when they refuse a cluster. */
export async function nameFailures(report: Report): Promise<Report> {
  return report.verdict.members.every(({ passes }) => passes) ? report : withMemberNames(report);
}

/** Names come from the chain, like everything else that is trusted here. */
export async function withMemberNames(report: Report): Promise<Report> {
  const { target, verdict } = report;
  const responding = target.endpoints.map((rpc) => rpc.call("eth_chainId", []).then(() => rpc));
  const rpc = await Promise.any(responding).catch(() => null);
  if (rpc === null) return report;
  const tokenNames = await readMemberNames(rpc, target.contract, verdict.cluster);
  const nodeNames = new Map([...tokenNames, ...target.nodeNames]);
  return { ...report, target: { ...target, nodeNames } };
}

export async function examineCluster(
  requested: VerifyOptions,
  method: VerifyMethod = {},
  wrapEndpoint = (rpc: Endpoint) => rpc,
): Promise<Report> {
  try {
    const options = await resolveTarget(requested);
    const localDefaults = await findLocalDefaults(options);
    const trust = loadTrust(options, localDefaults);
    const resolved = await resolveVerifyTarget(options, localDefaults);
    const target = { ...resolved, endpoints: resolved.endpoints.map(wrapEndpoint) };
    const verdict = await verifyCluster(options, target, trust, method);
    const { quorum: quorumIsEnough, verbose: isVerbose } = options;
    return { verdict, target, trust, quorumIsEnough, isVerbose };
  } catch (error) {
    // Escape the message so that it stays on one line, because much of it comes from nodes and endpoints.
    const reason = printable(describeError(error));
    // An unreadable data directory counts as a wrong option too.
    const isUsageError = error instanceof UsageError || error instanceof StartError;
    throw new (isUsageError ? UsageError : Error)(reason, { cause: error });
  }
}
