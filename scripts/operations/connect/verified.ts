/** `connect` to any cluster: forwards connections to the members that pass `verify`. */

import { chooseWaitPauseMs } from "../../../node/src/runtime/lib/waitPause.ts";
import { healthTimeoutMs } from "../../clusterAccess/health.ts";
import { UsageError } from "../../lib/command.ts";
import { printError } from "../../lib/terminal.ts";
import type { MemberVerdict, Verdict } from "../verify/examine.ts";
import type { VerifyOptions } from "../verify/options.ts";
import { describeUnfinishedRecovery } from "../verify/recoveries/completion.ts";
import { formatRefusal, formatSummary, isAccepted, type Report } from "../verify/report.ts";
import { mayPassSoon } from "../verify/verify.ts";
import { nameFailures } from "../verify/verifyTarget.ts";
import { createChangeLog } from "./changeLog.ts";
import { createIdentityLoader } from "./identity.ts";
import { lastViewMsMax } from "./lastView.ts";
import type { ConnectOptions } from "./options.ts";
import { countRecoveries } from "./recoveryGuard.ts";
import { regularEveryMs } from "./schedule.ts";
import type { StrictCheck } from "./strict.ts";
import { type Member, openTunnel, type Reverify, type TrustedMembers } from "./tunnel.ts";
import { createVerifier, type Verifier } from "./verifier.ts";

/** Time between two verifications while a member fails verification, or the chain cannot be read. */
export const retryMs = 30_000;
/** Time between two verifications while a recovery waits for its members or its restore. */
const recoveryRetryMs = 5_000;
/** Time until a verification goes on that has ended early. */
const nextRoundMs = 500;
/** How long a member that cannot make a new quote stays trusted. A host that blocks the chain gains as much time. */
const withoutQuoteMsMax = lastViewMsMax;
export const healthEveryMs = 1_000;

/** @returns a sentence about the members that pass verification */
export async function connectToVerified({
  port,
  identity: files,
  ...options
}: ConnectOptions): Promise<string> {
  const identity = files === null ? () => null : createIdentityLoader(files);
  const { summary, trusted, reverify } = await verifyMembers(options);
  await openTunnel(port, trusted, reverify, identity, {
    everyMs: healthEveryMs,
    report: printError,
  });
  return summary;
}

export type VerifiedCluster = {
  /** A sentence about the members that pass verification. */
  readonly summary: string;
  readonly contract: string;
  readonly trusted: TrustedMembers;
  readonly reverify: Reverify;
};

type MemberVerifyOptions = VerifyOptions & Partial<Pick<ConnectOptions, "audit" | "recoveriesMax">>;

/** @throws like the function of `createMemberVerifier` */
export function verifyMembers(options: MemberVerifyOptions): Promise<VerifiedCluster> {
  return createMemberVerifier(options)();
}

/**
 * @returns a function that may be called until it succeeds. It throws UsageError; Error unless a quorum passes, a member
 * has an attested TLS key, and neither `--strict` nor `--max-recoveries` refuses the cluster.
 */
export function createMemberVerifier(
  options: MemberVerifyOptions,
  {
    needsPinnedContract = false,
    verify = createVerifier(options),
  }: { readonly needsPinnedContract?: boolean; readonly verify?: Verifier } = {},
): () => Promise<VerifiedCluster> {
  const strictCheck = loadStrictCheck(options);
  return async () => {
    const first = await verify();
    const report = await nameFailures(first);
    if (needsPinnedContract) requirePinnedContract(report);
    const excess = findExcessRecoveries(report, options);
    if (excess !== null) throw new Error(excess);
    if (!isAccepted(report)) throw new Error(formatRefusal(report));
    const trusted = { ...selectTrusted(report, [], []), ended: first.ended };
    if (trusted.members.length === 0) {
      throw new Error("no member has an attested TLS key: expected nodes with TLS=attested");
    }
    const checkStrictly = await strictCheck;
    let { refusal: lastRefusal } = await checkStrictly(report);
    if (lastRefusal !== null) throw new Error(lastRefusal);
    const logChange = createChangeLog(report);
    const selectRecent = createRecentFilter(trusted.members);
    /** The signal of the members that were returned last. */
    let { ended } = first;
    /** These have lost their trust only by being silent. One that returns with its key may do without a new quote. */
    let silentMembers: readonly Member[] = [];

    function logRefusal(refusal: string | null): void {
      const accepted =
        options.audit == null ? "The cluster is accepted" : "--strict accepts the cluster";
      if (refusal !== lastRefusal) printError(refusal ?? `${accepted} again.`);
      lastRefusal = refusal;
    }

    async function select(
      newReport: Report,
      previousMembers: readonly Member[],
    ): Promise<TrustedMembers> {
      const { verdict } = newReport;
      const recentMembers = selectRecent(newReport, [...previousMembers, ...silentMembers]);
      silentMembers = selectSilent(verdict, recentMembers);
      const selected = selectTrusted(newReport, previousMembers, recentMembers);
      const newExcess = findExcessRecoveries(newReport, options);
      // Without members there is nothing to audit.
      if (newExcess === null && selected.members.length === 0) return selected;
      const { refusal, isCurrent } =
        newExcess === null
          ? await checkStrictly(newReport)
          : { refusal: newExcess, isCurrent: true };
      logRefusal(refusal);
      if (refusal !== null) {
        silentMembers = [];
        return { members: [], reverifyAfterMs: retryMs };
      }
      if (hasNewMember(verdict, previousMembers) && verdict.members.some(mayPassSoon))
        return { ...selected, reverifyAfterMs: nextRoundMs };
      return isCurrent ? selected : { ...selected, reverifyAfterMs: retryMs };
    }

    async function reverify(
      previousMembers: readonly Member[],
      mayRepeatRounds: () => boolean,
    ): Promise<TrustedMembers> {
      const newReport = await verify({
        // In a rolling restart, clients need the member that is back, while the next one is still starting.
        isSufficient: (verdict) => !mayRepeatRounds() || hasNewMember(verdict, previousMembers),
        // Clients must not wait for a machine that is switched off. One that is this slow gets no connections anyway.
        silenceMsMax: healthTimeoutMs,
      });
      logChange(newReport);
      // A new member may have the endpoint of an old one, and must not inherit its key.
      if (ended.aborted) silentMembers = [];
      const selected = await select(newReport, ended.aborted ? [] : previousMembers);
      ({ ended } = newReport);
      if (ended.aborted) return { members: [], reverifyAfterMs: nextRoundMs };
      return { ...selected, ended };
    }

    return {
      summary: formatSummary(report),
      contract: report.target.contract,
      trusted,
      reverify: withSlowerRetries(reverify),
    };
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
  reverify: (...args: Required<Parameters<Reverify>>) => Promise<TrustedMembers>,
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

/** The audit's packages take up memory, so they are imported only for `--strict`. */
async function loadStrictCheck(options: MemberVerifyOptions): Promise<StrictCheck> {
  if (options.audit == null) return async () => ({ refusal: null, isCurrent: true });
  const { createStrictCheck } = await import("./strict.ts");
  return createStrictCheck(options, options.audit);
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

/** @returns a function to call with each report. It selects the members that have passed within `withoutQuoteMsMax`. */
function createRecentFilter(first: readonly Member[]) {
  const passedMs = new Map(first.map(({ endpoint }) => [endpoint, performance.now()]));
  return ({ verdict }: Report, members: readonly Member[]): readonly Member[] => {
    const nowMs = performance.now();
    for (const { endpoint, passes } of verdict.members) if (passes) passedMs.set(endpoint, nowMs);
    return members.filter(
      ({ endpoint }) => nowMs - (passedMs.get(endpoint) ?? 0) <= withoutQuoteMsMax,
    );
  };
}

/**
 * @param previousMembers the members trusted until now
 * @param recentMembers the trusted or silent members whose last quote is recent
 */
function selectTrusted(
  { verdict }: Report,
  previousMembers: readonly Member[],
  recentMembers: readonly Member[],
): TrustedMembers {
  const { members, logs, cluster, presentedKeys } = verdict;
  const trusted = members.flatMap((member) => {
    const { endpoint, pin, wallet } = member;
    if (pin !== null) return [{ endpoint, pin }];
    // The key of an earlier start never returns, and each client's attempt with it would cost the member a handshake.
    const isSame = (known: Member) =>
      known.endpoint === endpoint && presentedKeys.includes(known.pin);
    // While a leader is replaced, members may disagree about it. Their enclaves are still the same.
    if (mayPassSoon(member)) return previousMembers.filter(isSame);
    // A member serves on while its guest agent is down, and its key is still that of the verified enclave.
    const isRevoked = cluster.members.some(({ id, revoked }) => id === wallet && revoked);
    return lacksOnlyQuote(member) && !isRevoked ? recentMembers.filter(isSame) : [];
  });
  return {
    members: logs.forks.length === 0 ? trusted : [],
    untrusted: members.filter(({ pin }) => pin === null).map(({ endpoint }) => endpoint),
    reverifyAfterMs: chooseReverifyAfterMs(verdict),
  };
}

function selectSilent({ members, logs }: Verdict, known: readonly Member[]): readonly Member[] {
  if (logs.forks.length > 0) return [];
  const silent = members.filter(({ answers: hasResponded }) => !hasResponded);
  return known.filter(({ endpoint }) => silent.some((member) => member.endpoint === endpoint));
}

function lacksOnlyQuote({ answers: hasResponded, findings }: MemberVerdict): boolean {
  const failures = findings.filter(({ result }) => result === "failed");
  return (
    hasResponded && failures.length > 0 && failures.every(({ check }) => check === "attestation")
  );
}
