/**
 * `connect --attest`: forwards an app's connections to the verified members, signed in as the workload that the CVM's
 * quote names.
 *
 * Apart from wrong options, nothing ends it. The app's container shares its network namespace, and would be left
 * without a network if the sidecar's container were restarted.
 *
 * Safety assumes: only the app's own programs can reach this loopback interface, and the options are measured.
 */
import { randomInt } from "node:crypto";
import type { Server } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { ChainError } from "../../node/src/chain/errors.ts";
import { countKeysNeeded } from "../../node/src/config/rpcUrls.ts";
import { privateRole } from "../../node/src/stateMachine/etcd/reservedNames.ts";
import { EnclaveError } from "../../node/src/tee/keyProof.ts";
import { createGuestAgent } from "../../node/src/tee/own/agent.ts";
import { createLayout } from "../clusterAccess/layout.ts";
import { UnavailableError } from "../clusterAccess/request.ts";
import { formatDataDirOption } from "../clusterAccess/runningCluster.ts";
import { isPinMismatch } from "../clusterAccess/tls.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { shellWord } from "../lib/shellWord.ts";
import { printError } from "../lib/terminal.ts";
import type { VerifyOptions } from "../verify/options.ts";
import { computeSpreadMs } from "./crowd.ts";
import { createExplainer, waitingForMembers } from "./explainRefusal.ts";
import { createMemberHealth, type MemberHealth } from "./memberHealth.ts";
import { createStandingReader, type Standing } from "./obstacles.ts";
import type { AttestOptions, ConnectOptions } from "./options.ts";
import { createOwnResponses } from "./ownResponses.ts";
import { shareChecks } from "./sharedChecks.ts";
import { type Member, openTunnel, type Reverify } from "./tunnel.ts";
import { createMemberVerifier, healthEveryMs, type VerifiedCluster } from "./verified.ts";
import { createWorkloadLogin, NotAllowedError, type WorkloadLogin } from "./workloadLogin.ts";

export type SidecarOptions = {
  /** 0 for any free port. */
  readonly port: number;
  /** The guest agent's endpoint; undefined for dstack's default. */
  readonly agent: string | undefined;
  readonly verify: () => Promise<VerifiedCluster>;
  /** Without it, the sidecar reports only a member's reason for a refusal. @see createStandingReader */
  readonly readStanding?: () => Promise<Standing>;
  /** Formats the options with which `workload` reaches this contract. */
  readonly formatOwnerOptions: (contract: string) => string;
  readonly report: (message: string) => void;
  /** Roles that were just granted. The sidecar waits until the members know them, and does not ask for a grant. */
  readonly roles?: readonly string[];
  /** Makes the program's whole key space its private one. The sidecar then waits for the role `private`. */
  readonly namespace?: boolean;
  readonly times?: Partial<typeof defaultTimes>;
};

type SignInResponses = {
  readonly accepting: Member[];
  /** The members that do not know the workload or its roles. */
  readonly unaware: Member[];
  readonly errors: unknown[];
};

const defaultTimes = {
  /** Pause between two attempts to sign in. Each takes a quote. */
  retryMs: 5_000,
  /** Pause between two checks of a certificate that was refused. It is also checked before each connection. */
  checkEveryMs: 5_000,
  /** A third of a certificate's lifetime. */
  renewAfterMs: 1_200_000,
  /** How long to wait for the other members once one knows the workload. They read the contract every minute. */
  agreementMs: 70_000,
};

/** An accepted certificate is checked only in one of this many rounds, because each check wakes a member. */
const calmRounds = 6;
const backOffMsMax = 120_000;
/** Somebody waits for a sidecar that starts, whereas a removed version may be left running for months. */
const standingPauseMsMax = { starting: 30_000, open: 300_000 };

/** @returns the workload's name, once the port is open */
export async function connectAsWorkload(
  options: ConnectOptions,
  { agent, namespace }: AttestOptions,
): Promise<string> {
  const { user } = await openSidecar({
    port: options.port,
    agent,
    namespace,
    verify: createMemberVerifier(options, { needsPinnedContract: true }),
    readStanding: createStandingReader(options, agent),
    formatOwnerOptions: (contract) => formatOwnerOptions(options, contract),
    report: printError,
  });
  return user;
}

function formatOwnerOptions({ rpc, dataDir }: VerifyOptions, contract: string): string {
  if (rpc.length === 0) return formatDataDirOption(createLayout(dataDir));
  // The owner does not have the sidecar's API keys.
  const url = rpc.find((candidate) => countKeysNeeded([candidate]) === 0) ?? "URL";
  return ` --contract ${contract} --rpc ${shellWord(url)} --account OWNER`;
}

/**
 * Waits until the cluster passes verification and accepts the workload, and then starts listening.
 *
 * @throws UsageError; Error if the port is taken
 */
export async function openSidecar(
  options: SidecarOptions,
): Promise<{ readonly server: Server; readonly user: string }> {
  const { port, agent, report, namespace: hasNamespace = false } = options;
  const times = { ...defaultTimes, ...options.times };
  const memberHealth = createMemberHealth();
  const signInSpreadMs = () => computeSpreadMs("signIn", memberHealth.crowdSize());
  let lastProblem: string | null = null;

  function reportOnce(problem: string): void {
    if (problem !== lastProblem) report(problem);
    lastProblem = problem;
  }

  const retry = createRetry(times.retryMs, reportOnce, signInSpreadMs);
  const cluster = await retry(
    options.verify,
    (error) => `Waiting for a cluster that passes verification: ${describeError(error)}`,
    chooseBackOffMs,
  );
  const { appId, composeHash } = await retry(createGuestAgent(agent).info, (error) =>
    error instanceof EnclaveError && error.fault.code === "enclave.misconfigured"
      ? `Waiting to sign in: ${error.message}`
      : `Waiting for dstack's socket, or the one that --agent names: ${describeError(error)}`,
  );
  const user = `${appId}/${composeHash}`;
  const roles = hasNamespace ? [privateRole] : [];
  const login = createWorkloadLogin(agent, cluster.contract, roles, memberHealth.askCaller, report);
  let { trusted } = cluster;
  let verifiedMs = performance.now();
  let firstAcceptedMs: number | null = null;
  let isOpen = false;
  const explainer = createExplainer({
    readStanding: options.readStanding,
    hasNamespace,
    ownerOptions: options.formatOwnerOptions(cluster.contract),
    pauseMsMin: times.retryMs,
    getPauseMsMax: () =>
      standingPauseMsMax[isOpen ? "open" : "starting"] +
      computeSpreadMs("routine", memberHealth.crowdSize()),
  });

  async function reverify(...args: Parameters<Reverify>) {
    trusted = await cluster.reverify(...args);
    verifiedMs = performance.now();
    return trusted;
  }

  async function describeProblem(error: unknown): Promise<string> {
    const isJustGranted = options.roles !== undefined && !isOpen;
    if (isJustGranted && error instanceof NotAllowedError) return waitingForMembers;
    return await explainer.explain(error);
  }

  async function signIn(): Promise<void> {
    if (performance.now() - verifiedMs > trusted.reverifyAfterMs) await reverify(trusted.members);
    const responses = await confirmAtAll(login, trusted.members, options.roles);
    const { errors } = responses;
    const isAccepted = responses.accepting.length > 0;
    if (isAccepted && firstAcceptedMs === null) {
      firstAcceptedMs = performance.now();
      explainer.reset();
    }
    const isOverdue = performance.now() - (firstAcceptedMs ?? 0) > times.agreementMs;
    if (isAccepted && (isOverdue || (await haveServingAgreed(responses, memberHealth)))) return;
    const isStale = performance.now() - verifiedMs > calmRounds * times.retryMs;
    if (mayHaveOtherMembers(errors, isStale)) await reverify(trusted.members);
    // The reports say how many other sidecars are waiting.
    await Promise.allSettled(
      trusted.members.slice(0, 2).map((member) => memberHealth.check(member)),
    );
    throw selectError(errors);
  }

  /** Logs why no member accepts the workload, and when one does again. */
  async function keepSignedIn(server: Server): Promise<void> {
    const refresh = createRefresh(login, trusted.members, times.renewAfterMs, memberHealth);
    for (let round = randomInt(calmRounds); ; round += 1) {
      await pause(times.checkEveryMs, undefined, { ref: false });
      if (!server.listening) return;
      if (lastProblem === null && !login.hasFailed() && round % calmRounds !== 0) continue;
      const errors = await refresh(trusted.members);
      if (errors !== null) {
        reportOnce(await describeProblem(selectError(errors)));
        await pause(Math.random() * signInSpreadMs(), undefined, { ref: false });
      } else if (lastProblem !== null) {
        report("The workload is signed in again.");
        explainer.reset();
        lastProblem = null;
      }
    }
  }

  await retry(signIn, describeProblem);
  const findOutage = () => (trusted.members.length === 0 ? cluster : login).findOutage();
  const health = { everyMs: healthEveryMs, report };
  const server = await openTunnel(port, trusted, reverify, login.identity, health, {
    prepare: shareChecks(login.confirm),
    hasNamespace,
    memberHealth,
    isSignedIn: () => !login.hasFailed(),
    ownResponses: createOwnResponses(findOutage, cluster.listDeadlines),
  });
  isOpen = true;
  explainer.reset();
  lastProblem = null;
  void keepSignedIn(server);
  return { server, user };
}

/** @returns a function that returns what `attempt` returns, as soon as it succeeds */
function createRetry(
  retryMs: number,
  report: SidecarOptions["report"],
  chooseUsualSpreadMs: () => number,
) {
  return async <Value>(
    attempt: () => Promise<Value>,
    describe: (error: unknown) => string | Promise<string>,
    chooseSpreadMs: typeof chooseBackOffMs = chooseUsualSpreadMs,
  ): Promise<Value> => {
    for (const sinceMs = performance.now(); ;) {
      try {
        return await attempt();
      } catch (error) {
        if (error instanceof UsageError) throw error;
        report(await describe(error));
        const spreadMs = chooseSpreadMs(error, performance.now() - sinceMs);
        await pause(retryMs + Math.random() * spreadMs);
      }
    }
  };
}

/** Sidecars that start together can exceed an RPC plan, and do not know of one another before they have verified a member. */
function chooseBackOffMs(error: unknown, waitedMs: number): number {
  const isChainError = error instanceof Error && error.cause instanceof ChainError;
  return Math.min(isChainError ? waitedMs : waitedMs / 10, backOffMsMax);
}

/** A member that has restarted has another key. One that is merely busy is no reason for RPC calls. */
function mayHaveOtherMembers(errors: readonly unknown[], isStale: boolean): boolean {
  if (!errors.every((error) => error instanceof UnavailableError)) return false;
  return (
    errors.some(isPinMismatch) ||
    errors.length === 0 ||
    (isStale && errors.some(({ hasResponded }) => !hasResponded))
  );
}

/** Otherwise all sidecars would ask the same member first. */
function rotateRandomly(members: readonly Member[]): readonly Member[] {
  const first = randomInt(members.length || 1);
  return [...members.slice(first), ...members.slice(0, first)];
}

async function confirmAtAll(
  login: WorkloadLogin,
  members: readonly Member[],
  roles: readonly string[] | undefined,
): Promise<SignInResponses> {
  const responses: SignInResponses = { accepting: [], unaware: [], errors: [] };
  for (const member of rotateRandomly(members)) {
    try {
      await login.confirm(member, roles);
      responses.accepting.push(member);
    } catch (error) {
      responses.errors.push(error);
      if (error instanceof NotAllowedError) responses.unaware.push(member);
    }
  }
  return responses;
}

/**
 * The leader checks each write against its own view of the contract, so one member's consent is not enough. A member that
 * is cut off from a healthy cluster does not count. During an election all are unhealthy, and any may become the leader.
 */
async function haveServingAgreed(
  { accepting, unaware }: SignInResponses,
  memberHealth: MemberHealth,
): Promise<boolean> {
  async function isAnyHealthy(members: readonly Member[]): Promise<boolean> {
    const checks = members.map((member) => memberHealth.check(member).catch(describeError));
    return (await Promise.all(checks)).includes(null);
  }

  if (unaware.length === 0) return true;
  // In this order, because an election may end between the two checks.
  return (await isAnyHealthy(accepting)) && !(await isAnyHealthy(unaware));
}

/**
 * Renews the certificate when it is old, and after all members have restarted. They keep only in memory whom they may sign
 * in without the chain, so an outage right after a cold start would otherwise lock the app out within an hour.
 *
 * @returns a function that resolves like `refreshAtAny`
 */
function createRefresh(
  login: WorkloadLogin,
  initialMembers: readonly Member[],
  renewAfterMs: number,
  { crowdSize }: MemberHealth,
) {
  /** This sidecar's place among all, from 0 to 1. */
  const place = Math.random();
  let formerMembers = initialMembers;
  return async (members: readonly Member[]): Promise<readonly unknown[] | null> => {
    const isSurvivor = ({ pin }: Member) => formerMembers.some((former) => former.pin === pin);
    const haveAllRestarted = members.length > 0 && !members.some(isSurvivor);
    if (haveAllRestarted)
      await pause(place * computeSpreadMs("signIn", crowdSize()), undefined, { ref: false });
    const earlyMs = place * computeSpreadMs("routine", crowdSize());
    const errors = await refreshAtAny(
      login,
      members,
      haveAllRestarted ? 0 : renewAfterMs - earlyMs,
    );
    if (errors === null) formerMembers = members;
    return errors;
  };
}

/** @returns null if a member accepts the certificate, and otherwise each member's error */
async function refreshAtAny(
  login: WorkloadLogin,
  members: readonly Member[],
  renewAfterMs: number,
): Promise<readonly unknown[] | null> {
  const errors: unknown[] = [];
  for (const member of rotateRandomly(members)) {
    try {
      await login.confirm(member);
      await login.renewIfOlder(member, renewAfterMs);
      return null;
    } catch (error) {
      errors.push(error);
    }
  }
  return errors;
}

/** A refusal says more than a member that cannot serve, and that member's reason says more than one that is down. */
function selectError(errors: readonly unknown[]): unknown {
  // The order is fixed, because a problem is logged again whenever its message changes.
  const sorted = errors.toSorted((a, b) => describeError(a).localeCompare(describeError(b)));
  const refusal = sorted.find((error) => !(error instanceof UnavailableError));
  const reason = sorted.find((error) => error instanceof UnavailableError && error.hasResponded);
  return refusal ?? reason ?? sorted[0] ?? new Error("no member passes verification");
}
