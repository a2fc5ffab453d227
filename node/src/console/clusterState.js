/** Derives the cluster's state from a report: the leader, the healthy members, and the failure tolerance. */
import { formatTime } from "./format.js";
import { memberName, nameList } from "./names.js";

/** @import { Link, Mandate, Member, Report, Reports, Status } from "../../browser/responses.ts" */

/**
 * @typedef {(from: Member, to: Member) => Link | undefined} FindLink
 */

/** A member that has been silent for this long counts as unreachable. Members report several times a second. */
const reachableWithinMs = 2_000;

/** @param {Member} member */
export const isReachable = ({ lastHeardMs }) =>
  lastHeardMs !== null && lastHeardMs < reachableWithinMs;

/**
 * A member that is reachable and has rejoined counts towards the quorum.
 *
 * @param {Member} member
 */
export const isHealthy = (member) =>
  isReachable(member) && (member.role === "leader" || member.role === "follower");

/** @param {Report} report */
export const admittedMembers = (report) =>
  (report.members ?? []).filter(({ role }) => role !== "pending");

/**
 * How many more members may fail without stopping writes. If negative, that many are missing from a quorum.
 *
 * @param {Report} report
 */
export function failureTolerance(report) {
  const { quorum } = report.status;
  return quorum === null ? null : admittedMembers(report).filter(isHealthy).length - quorum;
}

/**
 * When the current leader became the leader according to the contract, in milliseconds since the Unix epoch; null if unknown.
 *
 * @param {Report} report
 */
export function leaderSinceMs({ status, mandates }) {
  const otherLeaderIndex = mandates.findIndex(({ leader }) => leader !== status.leader?.slot);
  const first = otherLeaderIndex < 0 ? mandates.at(-1) : mandates[otherLeaderIndex - 1];
  return first?.timeMs ?? null;
}

/**
 * The leader is never behind, although its last report to a follower may be older than its last entries.
 *
 * @param {Member} member
 */
export const entriesBehind = ({ role, lagEntries }) => (role === "leader" ? 0 : (lagEntries ?? 0));

/**
 * The member that lags most behind the commit index; null if none lags.
 *
 * @param {Report} report
 * @returns {Member | null}
 */
export function slowestMember(report) {
  const lagging = admittedMembers(report).filter((member) => entriesBehind(member) > 0);
  return lagging.sort((a, b) => entriesBehind(b) - entriesBehind(a))[0] ?? null;
}

/** @type {Partial<Record<Mandate["reason"], (mandate: Mandate, previous: Mandate | undefined) => string>>} */
const describeByReason = {
  genesis: () => "was the first leader",
  "no-confidence": ({ voterNames }) =>
    voterNames.length === 0 ? "was voted in" : `was voted in by ${nameList(voterNames)}`,
  "hand-over": (_, before) => `took over from ${before?.leaderName ?? "the previous leader"}`,
  "cold-start": () => "leads after a cold start",
};

/**
 * Newest first. Mandates that began because a member joined or left are not changes of leader.
 *
 * @param {Report} report
 */
export function leaderChanges({ mandates }) {
  return mandates.flatMap((item, index) => {
    const how = describeByReason[item.reason]?.(item, mandates[index + 1]);
    return how === undefined ? [] : [{ ...item, how }];
  });
}

/**
 * @param {Report} report
 * @param {Reports} reports
 * @returns {FindLink} a function that finds one member's report of its link to another, or undefined if there is none
 */
export function linkFinder({ status, peers }, reports) {
  const linksByWallet = new Map([...reports].map(([wallet, item]) => [wallet, item?.peers]));
  if (status.node.wallet !== null) linksByWallet.set(status.node.wallet, peers);
  return (from, to) => linksByWallet.get(from.wallet)?.find(({ wallet }) => wallet === to.wallet);
}

/**
 * One sentence for each dependency that some member cannot reach, with the details of the longest outage.
 *
 * @param {Status} localStatus
 * @param {Reports} reports
 */
function describeOutages(localStatus, reports) {
  const others = [...reports.values()].flatMap((item) => item?.status ?? []);
  const statuses = [
    localStatus,
    ...others.filter(({ node }) => node.wallet !== localStatus.node.wallet),
  ];
  const all = statuses.flatMap(({ node, away = [] }) =>
    away.map((outage) => ({ ...outage, wallet: node.wallet })),
  );
  all.sort((a, b) => a.since.localeCompare(b.since));
  return [...Map.groupBy(all, ({ part }) => part).values()].map((group) => {
    const [{ part, since, affects, reason }] = group;
    const names = group.flatMap(({ wallet }) => (wallet === null ? [] : memberName(wallet)));
    const memberSuffix = names.length === 0 ? "" : ` for ${nameList(names)}`;
    return `the ${part} is unreachable${memberSuffix} since ${formatTime(Date.parse(since))}: ${affects} (${reason})`;
  });
}

/**
 * One sentence for each service that fails at some member.
 *
 * @param {Report} local
 * @param {Reports} reports
 */
function describeServiceFailures(local, reports) {
  const all = (local.members ?? []).flatMap(({ wallet, name, attestation }) => {
    const report = attestation === "self" ? local : reports.get(wallet);
    return (report?.serviceFailures ?? []).map((failure) => ({ ...failure, at: name }));
  });
  return [...Map.groupBy(all, ({ service }) => service)].map(([service, failures]) => {
    const parts = failures.map(({ what, count, at }) => `${what} (${count} at ${at})`);
    return `the service ${service} has failures: ${parts.join(", ")}`;
  });
}

/** @param {Status} status */
function describeUnrecorded({ unrecorded }) {
  if (unrecorded === undefined) return null;
  const since = formatTime(Date.parse(unrecorded.since));
  return `the leader has not been recorded on the chain since ${since}: ${unrecorded.reason}`;
}

/** @param {Pick<Member, "attested"> | { attested: undefined }} member */
export function refusalReason({ attested }) {
  return attested !== undefined && "reason" in attested ? attested.reason : "";
}

/**
 * Warnings for the operator, as sentences.
 *
 * @param {Report} report
 * @param {Reports} reports
 */
export function warnings(report, reports = new Map()) {
  const { status, health, members } = report;
  const refused = (members ?? []).filter(({ attestation }) => attestation === "refused");
  return [
    health.ok ? null : health.reason,
    describeUnrecorded(status),
    ...(status.suspended ?? []).map(({ message }) => message),
    ...describeOutages(status, reports),
    ...describeServiceFailures(report, reports),
    status.chain.disagreeing.length === 0
      ? null
      : `RPC endpoints disagree with the majority: ${status.chain.disagreeing.join(", ")}`,
    status.transactions === undefined ? null : `Transactions: ${status.transactions}`,
    status.attestation === undefined
      ? null
      : `The other members would not accept this node: ${status.attestation}`,
    ...refused.map((member) => `The quote of ${member.name} is refused: ${refusalReason(member)}`),
  ]
    .filter((item) => item !== null)
    .map((item) => item[0].toUpperCase() + item.slice(1));
}
