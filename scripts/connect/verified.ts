/** `connect` to any cluster: forwards connections to the members that pass `verify`. */

import { printable } from "../../node/src/runtime/lib/printable.ts";
import { chooseWaitPauseMs } from "../../node/src/runtime/lib/waitPause.ts";
import { healthTimeoutMs } from "../clusterAccess/health.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { printError } from "../lib/terminal.ts";
import type { Verdict } from "../verify/examine.ts";
import { judge } from "../verify/finding.ts";
import type { VerifyOptions } from "../verify/options.ts";
import { describeUnfinishedRecovery } from "../verify/recoveries/completion.ts";
import { formatRefusal, formatSummary, isAccepted, type Report } from "../verify/report.ts";
import { mayPassSoon } from "../verify/verify.ts";
import { nameFailures } from "../verify/verifyTarget.ts";
import { createChangeLog } from "./changeLog.ts";
import { createIdentityLoader } from "./identity.ts";
import type { Deadline } from "./lastVerdicts.ts";
import type { ConnectOptions } from "./options.ts";
import { createOwnResponses } from "./ownResponses.ts";
import { countRecoveries } from "./recoveryGuard.ts";
import { regularEveryMs } from "./schedule.ts";
import { type Member, openTunnel, type Reverify, type TrustedMembers } from "./tunnel.ts";
import { addViewDeadline, type ConnectReport, createVerifier, type Verifier } from "./verifier.ts";
import { createWeaknessCheck, type WeaknessCheck, type WeaknessVerdict } from "./weaknesses.ts";

/** Time between two verifications while a member fails verification, or the chain cannot be read. */
export const retryMs = 30_000;
/** Time between two verifications while a recovery waits for its members or its restore. */
const recoveryRetryMs = 5_000;
/** Time until a verification goes on that has ended early. */
const nextRoundMs = 500;
export const healthEveryMs = 1_000;

/** @returns a sentence about the members that pass verification */
export async function connectToVerified({
  port,
  identity: files,
  ...options
}: ConnectOptions): Promise<string> {
  const identity = files === null ? () => null : createIdentityLoader(files);
  const { summary, trusted, reverify, findOutage, listDeadlines } = await verifyMembers(options);
  const health = { everyMs: healthEveryMs, report: printError };
  await openTunnel(port, trusted, reverify, identity, health, {
    ownResponses: createOwnResponses(findOutage, listDeadlines),
  });
  return summary;
}

export type VerifiedCluster = {
  /** A sentence about the members that pass verification. */
  readonly summary: string;
  readonly contract: string;
  readonly trusted: TrustedMembers;
  readonly reverify: Reverify;
  /** Returns which evidence is missing, if that is why no member is trusted. */
  readonly findOutage: () => string | null;
  readonly listDeadlines: () => readonly Deadline[];
};

type MemberVerifyOptions = VerifyOptions & Partial<Pick<ConnectOptions, "audit" | "recoveriesMax">>;

/** @throws like the function of `createMemberVerifier` */
export function verifyMembers(options: MemberVerifyOptions): Promise<VerifiedCluster> {
  return createMemberVerifier(options)();
}

/**
 * @returns a function that may be called until it succeeds. It throws UsageError; Error unless a quorum passes, a member
 * has an attested TLS key, and neither the audit nor `--max-recoveries` refuses the cluster.
 */
export function createMemberVerifier(
  options: MemberVerifyOptions,
  {
    needsPinnedContract = false,
    verify = createVerifier(options),
  }: { readonly needsPinnedContract?: boolean; readonly verify?: Verifier } = {},
): () => Promise<VerifiedCluster> {
  const checkWeaknesses = createWeaknessCheck(options, options.audit ?? null);
  return async () => {
    const first = await verify();
    const report = await nameFailures(first);
    if (needsPinnedContract) requirePinnedContract(report);
    const excess = findExcessRecoveries(report, options);
    if (excess !== null) throw new Error(excess);
    if (!isAccepted(report)) throw new Error(formatRefusal(report));
    const trusted = { ...selectTrusted(first), ended: first.ended };
    if (trusted.members.length === 0) {
      throw new Error("no member has an attested TLS key: expected nodes with TLS=attested");
    }
    const { refusal } = await checkWeaknesses({ ...first, ...report });
    if (refusal !== null) throw new Error(refusal);
    return {
      summary: formatSummary(report),
      contract: report.target.contract,
      trusted,
      ...followCluster({ ...first, ...report }, options, verify, checkWeaknesses),
    };
  };
}

function followCluster(
  first: ConnectReport,
  options: MemberVerifyOptions,
  verify: Verifier,
  checkWeaknesses: WeaknessCheck,
): Pick<VerifiedCluster, "reverify" | "findOutage" | "listDeadlines"> {
  const logChange = createChangeLog(first);
  let last = first;
  let lastRefusal: string | null = null;
  let outage: string | null = null;

  function logRefusal(refusal: string | null): void {
    const accepted =
      options.audit == null ? "The cluster is accepted" : "--strict accepts the cluster";
    if (refusal !== lastRefusal) printError(refusal ?? `${accepted} again.`);
    lastRefusal = refusal;
  }

  function setOutage(reason: string | null): void {
    const message = reason && printable(`connect forwards nothing, because ${reason}`);
    if (message !== null && outage === null) printError(message);
    outage = message;
  }

  async function select(
    report: ConnectReport,
    previousMembers: readonly Member[],
  ): Promise<TrustedMembers> {
    const { verdict } = report;
    const verified = selectTrusted(report);
    const excess = findExcessRecoveries(report, options);
    // Without members there is nothing to audit.
    if (excess === null && verified.members.length === 0) {
      setOutage(describeOutage(report));
      return verified;
    }
    const audit: WeaknessVerdict =
      excess === null ? await checkWeaknesses(report) : { refusal: excess, isCurrent: true };
    logRefusal(audit.refusal);
    setOutage(audit.outage ?? null);
    if (audit.refusal !== null || outage !== null) return { members: [], reverifyAfterMs: retryMs };
    const members = verified.members.filter(({ endpoint }) => !audit.unjudged?.includes(endpoint));
    const selected = { ...verified, members };
    if (members.length < verified.members.length) return { ...selected, reverifyAfterMs: retryMs };
    if (hasNewMember(verdict, previousMembers) && verdict.members.some(mayPassSoon))
      return { ...selected, reverifyAfterMs: nextRoundMs };
    return audit.isCurrent ? selected : { ...selected, reverifyAfterMs: retryMs };
  }

  async function reverify(
    previousMembers: readonly Member[],
    mayRepeatRounds: () => boolean,
  ): Promise<TrustedMembers> {
    try {
      last = await verify({
        // In a rolling restart, clients need the member that is back, while the next one is still starting.
        isSufficient: (verdict) => !mayRepeatRounds() || hasNewMember(verdict, previousMembers),
        // Clients must not wait for a machine that is switched off. One that is this slow gets no connections anyway.
        silenceMsMax: healthTimeoutMs,
      });
    } catch (error) {
      last = { ...last, deadlines: addViewDeadline(last) };
      if (last.viewDeadline.leftMs() >= 0) throw error;
      const hours = Math.floor(last.chainGraceMs / 3_600_000);
      setOutage(
        `it has not read the chain for over ${hours} hours, which is its grace period (see CHAIN_GRACE_MS): ${describeError(error)}`,
      );
      return { members: [], reverifyAfterMs: retryMs };
    }
    const { ended } = last;
    logChange(last);
    const selected = await select(last, previousMembers);
    return ended.aborted ? { members: [], reverifyAfterMs: nextRoundMs } : { ...selected, ended };
  }

  return {
    reverify: withSlowerRetries(reverify),
    findOutage: () => outage,
    listDeadlines: () => last.deadlines,
  };
}

/** @returns why `--max-recoveries` refuses the cluster; null if it does not */
function findExcessRecoveries(
  { verdict }: Report,
  { recoveriesMax = null }: MemberVerifyOptions,
): string | null {
  const count = countRecoveries(verdict.cluster);
  if (recoveriesMax === null || count <= recoveriesMax) return null;
  return `--max-recoveries ${recoveriesMax} refuses this cluster, because its owner has rolled it back with recovery ${count}. Nothing is forwarded. To accept the rollback, start with --max-recoveries ${count}.`;
}

/**
 * Each verification costs RPC calls, so a problem that lasts is checked less often, and in one round each time. The
 * tunnel does not wait for this timer when a member recovers.
 */
function withSlowerRetries(
  reverify: (
    previousMembers: readonly Member[],
    mayRepeatRounds: () => boolean,
  ) => Promise<TrustedMembers>,
): Reverify {
  let problem: { readonly sinceMs: number; readonly pauseMsMin: number } | null = null;
  let routineFromMs = Number.POSITIVE_INFINITY;
  return async (previousMembers, mayRepeatRounds = () => true) => {
    const isRoutine = performance.now() >= routineFromMs;
    const trusted = await reverify(previousMembers, () => !isRoutine && mayRepeatRounds());
    routineFromMs = Number.POSITIVE_INFINITY;
    const nowMs = performance.now();
    const pauseMsMin = trusted.reverifyAfterMs;
    // A recovery begins with short pauses, however long the outage before it was.
    if (problem?.pauseMsMin !== pauseMsMin) problem = null;
    if (pauseMsMin !== retryMs && pauseMsMin !== recoveryRetryMs) return trusted;
    problem ??= { sinceMs: nowMs, pauseMsMin };
    const pauseMs = chooseWaitPauseMs(nowMs - problem.sinceMs, pauseMsMin, regularEveryMs / 2);
    // A timer may fire a little early.
    routineFromMs = nowMs + 0.99 * pauseMs;
    return { ...trusted, reverifyAfterMs: pauseMs };
  };
}

/** @throws UsageError */
export function requirePinnedContract({ target }: Report): void {
  if (target.pinned) return;
  throw new UsageError(
    "a node cannot say which cluster to trust: expected the contract's address, or --contract",
  );
}

export function chooseReverifyAfterMs({ members, cluster }: Report["verdict"]): number {
  if (describeUnfinishedRecovery({ members, cluster }) !== null) return recoveryRetryMs;
  return members.every(({ passes }) => passes) && !cluster.isLastView ? regularEveryMs : retryMs;
}

function hasNewMember({ members }: Verdict, previousMembers: readonly Member[]): boolean {
  return members.some(
    ({ pin }) => pin !== null && !previousMembers.some((known) => known.pin === pin),
  );
}

function selectTrusted({ verdict, trusted }: ConnectReport): TrustedMembers {
  return {
    members: trusted,
    untrusted: verdict.members.filter(({ pin }) => pin === null).map(({ endpoint }) => endpoint),
    reverifyAfterMs: chooseReverifyAfterMs(verdict),
  };
}

/** For a report without a trusted member. @returns null unless members respond, and evidence about them is missing */
function describeOutage({ verdict }: ConnectReport): string | null {
  if (describeUnfinishedRecovery(verdict) !== null) return null;
  const finding = verdict.members
    .filter((member) => member.answers && judge(member.findings) === "unjudged")
    .flatMap(({ findings }) => findings)
    .find(
      (each) => each.missing === "chain" || (each.missing && !mayPassSoon({ findings: [each] })),
    );
  return finding === undefined ? null : `no member can be verified: ${finding.actual}`;
}
