/** Formats a verdict as text and as JSON. */

import type { Holders } from "../../node/src/runtime/contract/holders.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { formatCertificateName } from "../../node/src/tee/quote/certificates.ts";
import { findGatewayDomain } from "../clusterAccess/gatewayDomain.ts";
import { columns } from "../lib/columns.ts";
import { shellWord } from "../lib/shellWord.ts";
import type { Audit, Unknown, Warning } from "./audit/facts.ts";
import { describeWarning } from "./audit/warnings.ts";
import type { MemberVerdict, Verdict } from "./examine.ts";
import { callerCheckName, type Finding, groups, judge } from "./finding.ts";
import type { Trust, VerifyTarget } from "./findTarget.ts";
import { formatGrants } from "./grants/describeGrants.ts";
import type { PrivateGrants } from "./grants/listPrivateGrants.ts";
import { formatHolders } from "./holders.ts";
import type { Fork } from "./logRoot.ts";
import { describeUnfinishedRecovery } from "./recoveries/completion.ts";
import { formatRecoveries } from "./recoveries/describeRecoveries.ts";
import type { Recoveries } from "./recoveries/recoveryTypes.ts";
import { findSurvivorPin } from "./survivors.ts";
import type { DelayCheck } from "./timelock/checkMinDelay.ts";
import { formatPending } from "./timelock/describePending.ts";
import type { PendingOperations } from "./timelock/pendingTypes.ts";

export type Report = {
  readonly verdict: Verdict;
  /** The cluster that was verified. */
  readonly target: VerifyTarget;
  readonly trust: Trust;
  /** Whether a quorum of passing members is enough for the caller. */
  readonly quorumIsEnough: boolean;
  /** Shows every check, not only those that failed. */
  readonly isVerbose: boolean;
  /** Absent if the cluster was only verified, or has failed verification. */
  readonly audit?: Audit;
  /** Present together with `audit`. */
  readonly privateGrants?: PrivateGrants;
  /** Absent if the cluster was only verified. */
  readonly recoveries?: Recoveries;
  /** Present together with `recoveries`. */
  readonly pendingOperations?: PendingOperations;
  /** Present together with `recoveries`. */
  readonly holders?: Holders | Unknown;
  /** The public URL that the caller has given, if it has this cluster's name. */
  readonly publicUrl?: string;
  /** Absent without `--min-delay`. */
  readonly minDelay?: DelayCheck;
  /** Whether the caller refuses a cluster with a warning. */
  readonly isStrict?: boolean;
};

/** Whether the members pass, and the audit has found nothing that the caller refuses. */
export function isAccepted(report: Report): boolean {
  if (!isGenuine(report) || listFatalWarnings(report).length > 0) return false;
  return countRefusedWarnings(report) === 0 && (report.minDelay?.failures.length ?? 0) === 0;
}

/** Whether this is the cluster that the caller means, however weak it is. That is enough to repair it. */
export function isGenuine(report: Report): boolean {
  // The caller must name the contract, because any cluster would pass against a contract that it names itself.
  return report.target.pinned && isSound(report);
}

export function listFatalWarnings({ audit }: Report): readonly Warning[] {
  return audit?.warnings.filter(({ isFatal }) => isFatal) ?? [];
}

function countRefusedWarnings({ audit, isStrict }: Report): number {
  return isStrict === true ? (audit?.warnings.length ?? 0) : 0;
}

/** Whether the cluster matches its contract: all members pass, or a quorum does if that is enough for the caller. */
function isSound({ verdict, quorumIsEnough }: Report): boolean {
  const { cluster, members, given, logs, passing, quorum } = verdict;
  // A fork (two log roots at one index) makes the whole log untrustworthy, whichever member is to blame.
  if (cluster.view.mandate === 0 || members.length === 0 || logs.forks.length > 0) return false;
  if (given !== null && !("passes" in given && given.passes)) return false;
  return quorumIsEnough ? passing >= quorum : passing === members.length;
}

export function formatReport(report: Report): string {
  const { members, given, logs } = report.verdict;
  return [
    ...formatHeader(report),
    "",
    ...members.flatMap((member) => formatMember(member, report)),
    ...(given === null ? [] : formatGivenNode(given, report)),
    ...logs.forks.flatMap((fork) => ["", ...formatFork(fork)]),
    "",
    ...(report.pendingOperations === undefined ? [] : formatPending(report.pendingOperations)),
    ...(report.recoveries === undefined ? [] : formatRecoveries(report.recoveries)),
    ...(report.privateGrants === undefined ? [] : [...formatGrants(report.privateGrants), ""]),
    ...(report.audit === undefined ? [] : [...formatAudit(report.audit), ""]),
    ...formatHints(report),
    ...(report.publicUrl === undefined ? [] : formatPublicUrl(report.publicUrl)),
    // Scripts read the verdict from the last line.
    formatSummary(report),
  ]
    .map(printable)
    .join("\n");
}

function formatPublicUrl(url: string): readonly string[] {
  return [
    `${url} is a public URL of this cluster. The members were checked at their own endpoints.`,
    "The URL itself proves nothing: its gateway can read and change calls that are not sealed, or send them elsewhere.",
    "Nor does this check cover a web page that calls it.",
  ];
}

function formatAudit({ summary, warnings }: Audit): readonly string[] {
  const facts = columns(summary).map((line) => `  ${line}`);
  const lines = warnings.map(
    (warning) => `${warning.isFatal ? "error" : "warning"}: ${describeWarning(warning)}`,
  );
  if (facts.length === 0) return lines;
  return [
    "What you still trust:",
    ...facts,
    "",
    ...(lines.length === 0 ? ["No warnings."] : lines),
  ];
}

function formatHeader(report: Report): readonly string[] {
  const { verdict, target, trust, isVerbose } = report;
  const { cluster } = verdict;
  const { view, members, pending, block } = cluster;
  const leader = members.find(({ id }) => id === view.leader);
  const origin = target.pinned ? "" : `, as ${target.nodeUrl} names it: not pinned`;
  const waiting = pending.length === 0 ? "" : `, ${pending.length} pending and not verified`;
  const anchor = view.anchor === null ? "none" : `index ${view.anchor.index}`;
  const holders = report.holders === undefined ? [] : formatHolders(report.holders);
  const details = [
    ["code", cluster.codeHash],
    ["chain", `block ${block.number}, by ${target.endpoints.map(({ name }) => name).join(", ")}`],
    [
      "mandate",
      `${view.mandate}, led by ${leader === undefined ? "nobody" : memberName(leader.id, report)}; anchor: ${anchor}`,
    ],
  ];
  return columns([
    ["contract", `${cluster.contract} on chain ${cluster.chainId}${origin}`],
    ...(isVerbose ? details : []),
    ["members", `${members.length}, a quorum is ${verdict.quorum}${waiting}`],
    ...holders.map((line, index) => [index === 0 ? "holders" : "", line]),
    ["root", formatRoot(trust)],
  ]);
}

function formatRoot({ root, rootIsIntels }: Trust): string {
  const { fingerprint256 } = root.x509;
  const caveat = rootIsIntels ? "" : ": not Intel's, only as trustworthy as its source";
  return `${formatCertificateName(root)}${caveat} (SHA-256 ${fingerprint256.replaceAll(":", "").toLowerCase()})`;
}

function formatMember(member: MemberVerdict, report: Report): readonly string[] {
  const { verdict, isVerbose } = report;
  const { wallet, endpoint, answers: hasResponded, passes, findings } = member;
  const leader = verdict.unrecordedLeader?.leader ?? verdict.cluster.view.leader;
  const leaderSuffix = leader === wallet ? ", leader" : "";
  const title = `${memberName(wallet, report)}${leaderSuffix}: ${wallet} at ${endpoint}: ${passes ? "ok" : "FAIL"}`;
  const failures = findings.filter(({ result }) => result === "failed");
  if (!hasResponded && !isVerbose) {
    const reasons = failures.map(({ actual }) => actual).join("; ");
    const gateway = findGatewayDomain(endpoint);
    const subject = gateway === undefined ? "is it" : `are it and the gateway ${gateway}`;
    return [title, `  does not respond: ${subject} running? (${reasons})`];
  }
  const listed = isVerbose ? findings : failures;
  return [title, ...columns(toRows(listed)).map((line) => `  ${line}`)];
}

/** The name of the member's token, or the token's id if the name is not known. */
export function memberName(wallet: string, { verdict, target }: Report): string {
  const tokenId = verdict.cluster.members.find(({ id }) => id === wallet)?.tokenId;
  return target.nodeNames.get(wallet) ?? (tokenId === undefined ? wallet : `token-${tokenId}`);
}

function formatGivenNode(given: NonNullable<Verdict["given"]>, report: Report): readonly string[] {
  if ("reason" in given) return [`given: ${given.endpoint}: FAIL, ${given.reason}`];
  const [title = "", ...rows] = formatMember(given, report);
  return [`given, not the endpoint that the contract lists, ${title}`, ...rows];
}

function toRows(findings: readonly Finding[]): readonly (readonly string[])[] {
  return groups.flatMap((group) =>
    findings
      .filter((finding) => finding.group === group)
      .map((finding, index) => [
        index === 0 ? group : "",
        // Some groups have the name of their first check, which is not repeated.
        index === 0 && finding.check === group ? "" : finding.check,
        finding.result === "failed" ? "FAIL" : finding.result,
        formatDetail(finding),
      ]),
  );
}

/** Matches measurement registers and report data, which are shown only if they differ from the expected values. */
const longValuePattern = /^(?:MRTD .*|[0-9a-f]{65,})$/;

function formatDetail({ result, expected, actual }: Finding): string {
  if (result === "failed") return `expected ${expected}, got ${actual}`;
  return longValuePattern.test(actual) ? "" : actual;
}

function formatFork({ beginning, index, words }: Fork): readonly string[] {
  return [
    `Two logs: different checkpoints were signed at index ${index} of beginning ${beginning}.`,
    ...words.map(
      ({ wallet, checkpoint: { logRoot, stateHash }, signature }) =>
        `  ${wallet} signed root ${logRoot}, state ${stateHash}: ${signature}`,
    ),
  ];
}

/** Why the cluster is not accepted, and the remedy, on one line: for commands without a table. */
export function formatRefusal(report: Report): string {
  return [formatSummary(report), ...formatRootHints(report)].map(printable).join(" ");
}

function formatHints(report: Report): readonly string[] {
  const { members, logs } = report.verdict;
  const laggingMembers = members.filter(({ wallet }) => logs.laggards.includes(wallet));
  const names = laggingMembers.map((member) => memberName(member.wallet, report)).join(", ");
  return [
    ...formatRootHints(report),
    ...formatUnrecordedHint(report),
    ...(laggingMembers.length === 0 ? [] : [`Behind the others' checkpoints: ${names}.`]),
    // Nobody should rely on the key of a member that is not verified.
    ...(isAccepted(report) ? formatPinningHint(members) : formatSurvivorHint(report)),
    ...formatBackupHint(report),
  ];
}

/** `connect` refuses a cluster with a fatal weakness, but its owner must be able to take the data elsewhere. */
function formatBackupHint(report: Report): readonly string[] {
  const member = report.verdict.members.find(({ passes, pin }) => passes && pin !== null);
  const origin = URL.parse(member?.endpoint ?? "")?.origin;
  if (listFatalWarnings(report).length === 0 || member?.pin == null || origin === undefined)
    return [];
  return [
    "The owner can still take a backup. Root's password then goes to this cluster, so do not use it elsewhere:",
    `  dstack-cluster backup FILE --user root --url ${shellWord(origin)} --pin ${shellWord(member.pin)}`,
  ];
}

function formatUnrecordedHint(report: Report): readonly string[] {
  const { unrecordedLeader, cluster } = report.verdict;
  if (unrecordedLeader === null) return [];
  return [
    `The leader ${memberName(unrecordedLeader.leader, report)} is not recorded on the chain yet. Valid votes elect it ` +
      `for mandate ${unrecordedLeader.mandate}, and the contract is still in mandate ${cluster.view.mandate}.`,
  ];
}

/** Hints for quotes that lead to another root than the trusted one. */
function formatRootHints({ verdict, trust }: Report): readonly string[] {
  const trustedRootName = formatCertificateName(trust.root);
  const otherRoots = new Set(
    verdict.members.flatMap(({ ownRoot }) =>
      ownRoot === null || `"${ownRoot}"` === trustedRootName ? [] : [ownRoot],
    ),
  );
  return [...otherRoots].map(
    (name) =>
      `Quotes lead to the root "${name}". If you mean to trust it, name its certificate: ` +
      "--root FILE; --root dev for the simulator of a local cluster, which proves no hardware.",
  );
}

function formatSurvivorHint({ verdict, target }: Report): readonly string[] {
  if (!target.pinned || verdict.passing >= verdict.quorum || verdict.logs.forks.length > 0)
    return [];
  const isRecovering = describeUnfinishedRecovery(verdict) !== null;
  const command = isRecovering ? "restore FILE -i KEY" : "backup FILE --last-signed --user root";
  const commands = verdict.members.flatMap((member) => {
    const [pin, origin] = [findSurvivorPin(member), URL.parse(member.endpoint)?.origin];
    // A host chooses its endpoint, which must not end the shell's quotes.
    if (pin === null || origin === undefined || origin.includes("'")) return [];
    return `  dstack-cluster ${command} --url '${origin}' --pin '${pin}'`;
  });
  if (isRecovering) {
    return [
      "If the recovery has stopped, run the command that began it again: docs/operate/recover.md.",
      ...commands
        .slice(0, 1)
        .flatMap((line) => ["If you deploy by hand, restore the backup:", line]),
    ];
  }
  const recover =
    "bring the cluster back with `deploy --recover FILE`, as in docs/operate/recover.md.";
  const gatewayHint = formatGatewayHint(verdict.members);
  if (commands.length === 0) {
    const responding = verdict.members.filter(({ answers }) => answers);
    const isLost = verdict.cluster.view.mandate > 0 && responding.length < verdict.quorum;
    return isLost ? [...gatewayHint, `If most machines are lost for good, ${recover}`] : [];
  }
  return [
    ...gatewayHint,
    "If the quorum is lost for good, take a backup from a member whose quote is valid:",
    ...commands,
    `Then ${recover}`,
  ];
}

/** From outside, a gateway's outage looks like the loss of its members. But a recovery would lose writes for nothing. */
function formatGatewayHint(members: readonly MemberVerdict[]): readonly string[] {
  const gateways = Map.groupBy(members, ({ endpoint }) => findGatewayDomain(endpoint));
  return [...gateways].flatMap(([gateway, group]) =>
    gateway === undefined || group.some(({ answers }) => answers)
      ? []
      : `Nothing responds behind the gateway ${gateway}. If only the gateway is down, its members return with it.`,
  );
}

function formatPinningHint(members: readonly MemberVerdict[]): readonly string[] {
  const pinned = members.filter(({ pin, passes }) => passes && pin !== null);
  const [member] = pinned;
  if (member === undefined) return [];
  return [
    "To be sure that you connect to a member's enclave, pin its TLS key, which changes at each restart:",
    // Shows only the endpoint's host: the contract allows paths, which may contain shell commands.
    `  curl -k --pinnedpubkey '${member.pin}' ${new URL("/status", member.endpoint)}`,
    "Each member has its own key: `--verbose` shows it as TLS key.",
    `At an address that leads to any member, pin all: '${pinned.map(({ pin }) => pin).join(";")}'`,
  ];
}

/** The verdict on one line. A failing member must not hide the result of `--min-delay`. */
export function formatSummary(report: Report): string {
  const failures = report.minDelay?.failures ?? [];
  const summary = summarizeMembers(report);
  return failures.length === 0 ? summary : `${summary} --min-delay fails: ${failures.join("; ")}.`;
}

function summarizeMembers(report: Report): string {
  const { verdict } = report;
  const { members, given, logs, passing, cluster, quorum } = verdict;
  const unfinished = describeUnfinishedRecovery(verdict);
  if (unfinished !== null) return `NOT verified: ${unfinished}.`;
  const memberCount = members.length;
  const failures = members
    .filter(({ passes }) => !passes)
    .map((member) => `${memberName(member.wallet, report)} ${describeFailure(member)}`);
  const reasons = [
    ...(cluster.view.mandate === 0 ? ["the contract's mandate 1 has not begun"] : []),
    ...failures,
    ...(given === null || ("passes" in given && given.passes) ? [] : [`given: ${given.endpoint}`]),
    ...(logs.forks.length === 0 ? [] : ["two logs were signed"]),
  ];
  const count = `${passing} of ${memberCount} members pass`;
  const reasonsText = reasons.length === 0 ? "" : `; ${reasons.join("; ")}`;
  if (isSound(report)) {
    const { pinned, nodeUrl } = report.target;
    const passText =
      passing === memberCount ? `all ${memberCount} members pass` : `${count}${reasonsText}`;
    if (!pinned) {
      const pin = `--contract ${cluster.contract}`;
      return `NOT verified: ${passText}, for the contract that ${nodeUrl} names. To verify against that contract: ${pin}`;
    }
    const causes = listFatalWarnings(report).map(({ found }) => found);
    if (causes.length > 0) return `NOT verified: ${passText}, but ${causes.join("; ")}.`;
    const warningCount = countRefusedWarnings(report);
    if (warningCount > 0) {
      return `NOT verified: ${passText}, but --strict refuses ${warningCount} ${warningCount === 1 ? "warning" : "warnings"}.`;
    }
    if (!isAccepted(report)) return `NOT verified: ${passText}.`;
    return passing === memberCount
      ? `Verified: ${passText}.`
      : `Verified by a quorum of ${quorum}: ${passText}.`;
  }
  return `NOT verified: ${count}${reasonsText}.`;
}

/** The text after the member's name. */
function describeFailure({ answers: hasResponded, findings }: MemberVerdict): string {
  if (!hasResponded) return "does not respond";
  const failed = findings.filter(({ result }) => result === "failed").map(({ check }) => check);
  if (failed.includes("attestation")) {
    const others = failed.filter((check) => check !== "attestation").join(", ");
    return `shows no attestation${others === "" ? "" : `, and fails at ${others}`}`;
  }
  const unnamed = findings.find(({ check }) => check === callerCheckName);
  if (failed.length === 1 && unnamed?.result === "failed")
    return `runs the compose hash ${unnamed.actual}, which no --compose-hash names`;
  return `fails at ${failed.join(", ")}`;
}

export function reportToJson(report: Report): object {
  const { verdict, target, trust } = report;
  const { cluster, members, given, logs, passing, quorum } = verdict;
  const { view, block } = cluster;
  const { anchor } = view;
  return {
    verified: isAccepted(report),
    summary: formatSummary(report),
    contract: {
      address: cluster.contract,
      chainId: cluster.chainId,
      codeHash: cluster.codeHash,
      pinned: target.pinned,
      block: { number: Number(block.number), hash: block.hash },
      rpc: target.endpoints.map(({ name }) => name),
    },
    root: {
      subject: trust.root.x509.subject,
      sha256: trust.root.x509.fingerprint256.replaceAll(":", "").toLowerCase(),
      isIntels: trust.rootIsIntels,
    },
    mandate: view.mandate,
    coldMandate: view.coldMandate,
    beginnings: view.beginnings,
    leader: view.leader,
    unrecordedLeader: verdict.unrecordedLeader,
    roster: cluster.members.map((member) => ({ ...member, tokenId: member.tokenId.toString() })),
    anchor,
    quorum,
    passing,
    members: members.map((member) => ({
      ...member,
      judgement: judge(member.findings),
      node: target.nodeNames.get(member.wallet) ?? null,
    })),
    holders: report.holders ?? null,
    given,
    publicUrl: report.publicUrl ?? null,
    commonCheckpoint: logs.common,
    behind: logs.laggards,
    forks: logs.forks,
    pendingOperations: report.pendingOperations ?? null,
    minDelay: report.minDelay ?? null,
    recoveries: report.recoveries ?? null,
    privateGrants: report.privateGrants ?? null,
    facts: report.audit?.facts ?? null,
    warnings: report.audit?.warnings ?? null,
  };
}
