/** The console's headline: whether writes work, and how close they are to stopping. */
import {
  admittedMembers,
  failureTolerance,
  isHealthy,
  isReachable,
  leaderSinceMs,
} from "./clusterState.js";
import { duration, pluralize } from "./format.js";
import { memberName } from "./names.js";

/** @import { Report, Reports, Status } from "../../browser/responses.ts" */

/**
 * @typedef {{ tone: "good" | "warn" | "bad", text: string, more: string }} Headline
 */

/**
 * @param {Report} report
 * @param {Reports} reports each member's own report (memberReports.js)
 * @returns {Headline} `more` may change from second to second
 */
export function headline(report, reports) {
  const { status, health, members } = report;
  if (status.leader !== null && health.ok) return withLeader(report, status.leader.wallet);
  const otherLeader = findMajorityLeader(status, reports);
  // During an election the members still reach each other, so a node without a quorum is cut off.
  if (otherLeader !== null && (failureTolerance(report) ?? 0) < 0) {
    const more = `the others follow ${memberName(otherLeader)}`;
    return { tone: "bad", text: "This node is cut off", more };
  }
  if (members === null || status.role === "unregistered" || status.role === "pending") {
    return { tone: "warn", text: "This node is starting", more: "" };
  }
  return withoutLeader(report);
}

/**
 * @param {Report} report
 * @param {string} leader
 * @returns {Headline}
 */
function withLeader(report, leader) {
  const leads = `${memberName(leader)} leads`;
  const all = admittedMembers(report);
  const missing = all.filter((member) => !isHealthy(member));
  if (missing.length === 0) {
    if (report.status.leader?.recorded === false) {
      return { tone: "warn", text: leads, more: "not recorded on the chain yet" };
    }
    const since = leaderSinceMs(report);
    const more = since === null ? "" : `for ${duration(report.timeMs - since)}`;
    return { tone: "good", text: leads, more };
  }
  const share = `${missing.length} of ${all.length}`;
  const tolerance = failureTolerance(report) ?? 0;
  // The leader serves, so it reaches members that this node does not.
  if (tolerance < 0) return { tone: "warn", text: `This node cannot reach ${share}`, more: leads };
  const state = missing.every(isReachable) ? "recovering" : "down";
  const risk = tolerance === 0 ? "one more failure stops" : `${tolerance + 1} more failures stop`;
  return { tone: "warn", text: `${share} ${state}: ${risk} writes`, more: leads };
}

/**
 * @param {Report} report
 * @returns {Headline}
 */
function withoutLeader(report) {
  const { quorum, waitingFor = "" } = report.status;
  const all = admittedMembers(report);
  const reachableCount = all.filter(isReachable).length;
  if (quorum !== null && reachableCount < quorum) {
    const text = `${all.length - reachableCount} of ${all.length} down: writes have stopped`;
    return { tone: "bad", text, more: `a quorum is ${pluralize(quorum, "member")}` };
  }
  const more = waitingFor.includes("the chain: ")
    ? "the next one needs the chain, which is unreachable"
    : "writes wait until one serves";
  return { tone: "bad", text: "No leader", more };
}

/**
 * The wallet of the leader that a quorum of members reports; null if there is none.
 *
 * @param {Status} status
 * @param {Reports} reports
 */
function findMajorityLeader(status, reports) {
  const reportedLeaders = [...reports.values()].flatMap((report) =>
    report?.health.ok ? (report.status.leader?.wallet ?? []) : [],
  );
  const [first] = reportedLeaders;
  const agree = reportedLeaders.length >= (status.quorum ?? Number.POSITIVE_INFINITY);
  return agree && reportedLeaders.every((wallet) => wallet === first) ? first : null;
}
