/** What `connect` logs about its repeated verifications. */
import { printError } from "../lib/terminal.ts";
import type { MemberVerdict } from "../verify/examine.ts";
import { formatSummary, type Report } from "../verify/report.ts";
import { mayPassSoon } from "../verify/verify.ts";
import { nameFailures } from "../verify/verifyTarget.ts";

const rejoinHint = " A member that has restarted fails at its boot key until it has rejoined.";

/** Logs each verdict that differs from the one before. No client waits while the members' names are looked up. */
export function createChangeLog(first: Report): (report: Report) => void {
  const toKey = (report: Report) =>
    formatSummary({ ...report, target: { ...report.target, nodeNames: new Map() } });
  let lastKey = toKey(first);
  let logging = Promise.resolve();
  let { nodeNames } = first.target;

  /** A search takes several RPC calls, and a member keeps its name. */
  async function addNames(report: Report): Promise<Report> {
    const known = { ...report, target: { ...report.target, nodeNames } };
    if (report.verdict.members.every(({ wallet }) => nodeNames.has(wallet))) return known;
    const named = await nameFailures(report);
    ({ nodeNames } = named.target);
    return named;
  }

  return (report) => {
    if (toKey(report) === lastKey) return;
    lastKey = toKey(report);
    const hint = report.verdict.members.some(mayBeRejoining) ? rejoinHint : "";
    logging = logging.then(async () => printError(formatSummary(await addNames(report)) + hint));
  };
}

function mayBeRejoining({ findings }: MemberVerdict): boolean {
  return (
    mayPassSoon({ findings }) &&
    findings.some(({ check, result }) => check === "boot key" && result === "failed")
  );
}
