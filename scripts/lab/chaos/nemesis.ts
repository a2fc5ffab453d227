/** Executes a schedule: injects each fault, holds it, heals it, and waits until the cluster is healthy again. */
import { setTimeout as delay } from "node:timers/promises";
import { describeError } from "../../lib/failure.ts";
import { createRandom } from "../../lib/random.ts";
import { pollUntil } from "../../lib/wait.ts";
import type { ClusterUnderTest } from "../clusterUnderTest.ts";
import type { LongReadClient } from "./clients/longReadClient.ts";
import type { FaultContext, InjectedFault } from "./faults/fault.ts";
import type { Operation, Recorder } from "./history.ts";
import type { HealthCheck } from "./observe/health.ts";
import type { Watch } from "./observe/watch.ts";
import { describeTarget, type PlannedFault } from "./schedule/schedule.ts";

/** The record of one fault of a run. */
export type FaultRecord = {
  readonly number: number;
  readonly name: string;
  /**
   * The target as the schedule describes it. `position` is the node that it resolved to, counted from 0 as in
   * histories.
   */
  readonly target: string;
  readonly position: number;
  readonly plannedMs: number;
  readonly startedNs: number;
  /** When healing began, and when it was done. */
  readonly healNs: number;
  readonly healedNs: number;
  /** When all nodes served again. `null` if they did not within the timeout, or if the run did not wait for them. */
  readonly wellNs: number | null;
  readonly affected: readonly number[];
  /** Whether the protocol guarantees that writes continue during this fault. */
  readonly writesGoOn: boolean;
  readonly detail: string | null;
  /** Why it was not injected; `null` if it was. */
  readonly skipped: string | null;
  /** Why it could not be healed; `null` when it was. */
  readonly unhealed: string | null;
  /** Only for a fault that checks values of its own. */
  readonly losses?: readonly string[];
};

export type NemesisOptions = {
  readonly testCluster: ClusterUnderTest;
  readonly schedule: readonly PlannedFault[];
  readonly watch: Watch;
  readonly health: HealthCheck;
  readonly recorder: Recorder;
  readonly write: (node: number) => Promise<Operation>;
  readonly longReads: LongReadClient;
  readonly revertBlocks: FaultContext["revertBlocks"];
  /** Called before each fault, because a restarted node no longer returns the entries before its last snapshot. */
  readonly readLogs: () => Promise<void>;
  /** Called with each fault as it begins, and with null after the last one. */
  readonly onFault: (planned: PlannedFault | null) => void;
  /** Once this is aborted, no further fault begins. */
  readonly signal: AbortSignal;
};

export type NemesisOutcome = {
  /** The faults that were injected or skipped, in order. */
  readonly strikes: readonly FaultRecord[];
  /** Why the run ended early; `null` when it did not. */
  readonly stuck: string | null;
};

/** Far longer than recovery takes on a dedicated machine, because a shared machine may be ten times slower. */
export const recoveryTimeoutMs = 120_000;
const leaderTimeoutMs = 5_000;

export async function runNemesis(options: NemesisOptions): Promise<NemesisOutcome> {
  const { schedule, signal, recorder, onFault, health } = options;
  const strikes: FaultRecord[] = [];
  const startedMs = performance.now();
  for (const planned of schedule) {
    const waitMs = planned.atMs - (performance.now() - startedMs);
    await delay(Math.max(0, waitMs), undefined, { signal }).catch(() => undefined);
    if (signal.aborted) break;
    await options.readLogs();
    onFault(planned);
    const { stuck, ...injected } = await injectAndHeal(options, planned);
    const problem = injected.unhealed ?? stuck ?? null;
    const isHealthy = problem === null && (await health.becomesHealthy(recoveryTimeoutMs));
    strikes.push({ ...injected, wellNs: isHealthy ? recorder.nowNs() : null });
    onFault(null);
    if (isHealthy) continue;
    const why = problem ?? (await health.describeProblem());
    return { strikes, stuck: `after ${planned.fault.name}: ${why}` };
  }
  return { strikes, stuck: null };
}

async function injectAndHeal(
  options: NemesisOptions,
  planned: PlannedFault,
): Promise<Omit<FaultRecord, "wellNs"> & Pick<InjectedFault, "stuck">> {
  const { testCluster, recorder } = options;
  const { fault, number, atMs, holdMs, target } = planned;
  const context = createFaultContext(options, planned);
  const baseRecord = {
    number,
    name: fault.name,
    target: describeTarget(planned),
    position: context.target - 1,
    plannedMs: atMs,
    startedNs: recorder.nowNs(),
    writesGoOn: fault.writesContinue(target),
  };
  const unsupportedReasons = fault.needs.flatMap(
    (capability) => testCluster.unsupported.get(capability) ?? [],
  );
  const startedMs = performance.now();
  const injected = unsupportedReasons[0] ?? (await fault.inject(context).catch(describeError));
  if (typeof injected === "string") {
    const nowNs = recorder.nowNs();
    const times = { healNs: nowNs, healedNs: nowNs };
    const emptyResult = { affected: [], detail: null, unhealed: null };
    return { ...baseRecord, ...times, ...emptyResult, skipped: injected };
  }
  const remainingMs = Math.max(0, startedMs + holdMs - performance.now());
  await delay(remainingMs, undefined, { signal: options.signal }).catch(() => undefined);
  const healNs = recorder.nowNs();
  const unhealed = await injected.heal().then(() => null, describeError);
  const affected = injected.affected.map((node) => node - 1);
  const { detail = null, losses, stuck } = injected;
  const times = { healNs, healedNs: recorder.nowNs() };
  return {
    ...baseRecord,
    ...times,
    affected,
    detail,
    skipped: null,
    unhealed,
    ...(losses && { losses }),
    ...(stuck !== undefined && { stuck }),
  };
}

function createFaultContext(
  options: NemesisOptions,
  { offset, seed, holdMs }: PlannedFault,
): FaultContext {
  const { testCluster, watch, write, longReads, health, readLogs, revertBlocks } = options;
  const currentLeader = () => (watch.leader() ?? watch.lastLeader()) + 1;
  const leader = currentLeader();
  return {
    testCluster,
    random: createRandom(seed),
    leader,
    target: ((leader - 1 + offset) % testCluster.nodes.length) + 1,
    holdMs,
    write: (node) => write(node - 1),
    longReads,
    currentLeader,
    readLogs,
    revertBlocks,
    async waitUntilHealthy() {
      if (!(await health.becomesHealthy(recoveryTimeoutMs)))
        throw new Error(await health.describeProblem());
    },
    waitForLeader: async (node) =>
      void (await pollUntil(() => watch.leader() === node - 1, leaderTimeoutMs)),
  };
}
