/**
 * One chaos run: runs the clients, the observers and the nemesis, which injects the faults, against a cluster. Then
 * collects what they recorded.
 */
import { setTimeout as delay } from "node:timers/promises";
import { z } from "zod";
import { createRandom } from "../../lib/random.ts";
import { pollUntil } from "../../lib/wait.ts";
import { optional } from "../../optionalSystems.ts";
import {
  type ClusterUnderTest,
  listClientEndpoints,
  type NodeUnderTest,
  unseen,
} from "../clusterUnderTest.ts";
import { call } from "./clients/call.ts";
import { type ChainClients, startChainClients } from "./clients/chainClients.ts";
import { incrementOnce, runClient } from "./clients/client.ts";
import { type DeploymentClient, startDeploymentClient } from "./clients/deploymentClient.ts";
import { runFlagClients } from "./clients/flagClients.ts";
import { runLockClients } from "./clients/lockClients.ts";
import { createLongReadClient, type LongReadClient } from "./clients/longReadClient.ts";
import { runOwnWriteClient } from "./clients/ownWriteClient.ts";
import { startStoreClients } from "./clients/storeClients.ts";
import { startWatches } from "./clients/watches.ts";
import { createRecorder, type Operation, type Recorder } from "./history.ts";
import type { Evidence, FinalState, NodeFinalState } from "./judge/evidence.ts";
import { type NemesisOutcome, runNemesis } from "./nemesis.ts";
import {
  createHealthCheck,
  createRecordedLeaderCheck,
  type HealthCheck,
} from "./observe/health.ts";
import { createLogs, type LogEntry, type Logs, type UnreadLog } from "./observe/logs.ts";
import { watchProcessor } from "./observe/processor.ts";
import { type Sample, type Watch, watchNodes } from "./observe/watch.ts";
import type { PlannedFault } from "./schedule/schedule.ts";

export type RunOptions = {
  readonly testCluster: ClusterUnderTest;
  readonly schedule: readonly PlannedFault[];
  readonly seed: number;
  readonly clientCount: number;
  /** Each client's pause between operations, on average. */
  readonly pauseMs: number;
  /** The minimum time for which the clients run. */
  readonly durationMs: number;
  readonly onProgress: (progress: Progress) => void;
  /** Ends the run early. The checks are still run on what was recorded. */
  readonly signal: AbortSignal;
};

export type Progress = {
  readonly elapsedMs: number;
  readonly counts: ReturnType<Recorder["counts"]>;
  readonly leader: number | null;
  readonly term: number;
  readonly fault: PlannedFault | null;
};

export type Run = {
  readonly evidence: Evidence;
  readonly samples: readonly Sample[];
  /** How long the clients ran. */
  readonly lengthNs: number;
};

const progressEveryMs = 250;
const logsEveryMs = 500;
const initialHealthTimeoutMs = 60_000;
const settleMs = 60_000;
const readLogsTimeoutMs = 20_000;

export async function run(options: RunOptions): Promise<Run> {
  const { testCluster, durationMs, signal, seed, pauseMs } = options;
  const { nodes, sidecars } = testCluster;
  const endpoints = listClientEndpoints(testCluster);
  const market = await optional.loadJobClients?.();
  const recorder = createRecorder();
  const watch = watchNodes(nodes, recorder.nowNs);
  const processor = watchProcessor(recorder.nowNs);
  const logs = createLogs(nodes);
  const stopping = new AbortController();
  const clients = startClients(options, recorder, stopping.signal);
  const watches = startWatches({ members: nodes, sidecars, nowNs: recorder.nowNs });
  const clientOptions = (stream: number) => ({
    nodes: endpoints,
    random: createRandom(seed).fork(stream),
    pauseMs,
    nowNs: recorder.nowNs,
    signal: stopping.signal,
  });
  const store = startStoreClients(clientOptions(0), watches);
  const { watchedRevision } = watches;
  const longReads = createLongReadClient({ nodes: endpoints, members: nodes, watchedRevision });
  const flags = runFlagClients(clientOptions(1_000));
  const reads = runOwnWriteClient(clientOptions(5_000));
  const jobs = market?.startJobClients(clientOptions(2_000), nodes);
  const recovery = createRecoverySignal();
  const locking = runLockClients({ ...clientOptions(3_000), recovered: recovery.recovered });
  const chainClients = startChainClients(clientOptions(4_000), testCluster);
  const deployment = startDeployment(options, recorder, stopping.signal);
  const reading = keepReadingLogs(logs, stopping.signal);
  const write = createWriter(options, recorder);
  const startedMs = performance.now();

  const readLogs = async () => void (await logs.readAll(false));
  const outcome = await runSchedule(options, {
    recorder,
    watch,
    write: write.begin,
    longReads,
    readLogs,
    deployment,
    revertBlocks: (chainClients ?? testCluster.cluster.chain).revert,
    onFault: recovery.onFault,
  });
  const remainingMs = outcome.stuck === null ? durationMs - (performance.now() - startedMs) : 0;
  await delay(Math.max(0, remainingMs), undefined, { signal }).catch(() => undefined);

  stopping.abort();
  await Promise.all([...clients, write.settled()]);
  const lengthNs = recorder.nowNs();
  const [tenures, readsAfterPuts] = await Promise.all([locking, reads]);
  // Wait for these before reading the final logs, because expiring leases still append entries.
  const [storeEvidence, jobHistory, deploymentHistory, chainHistory] = await Promise.all([
    store.finish(),
    jobs?.settled() ?? { checks: [], records: {} },
    deployment?.settled() ?? null,
    chainClients?.settled() ?? null,
  ]);
  await reading;
  const finalEvidence = await readFinalEvidence(nodes, logs);
  await watch.stop();
  processor.stop();
  const evidence: Evidence = {
    ...outcome,
    ...(await testCluster.evidence()),
    operations: recorder.operations,
    store: storeEvidence,
    longReads: longReads.reads,
    readsAfterPuts,
    tenures,
    flags: await flags,
    jobs: jobHistory,
    deployment: deploymentHistory,
    chain: chainHistory,
    entries: logs.entries(),
    conflicts: logs.conflicts,
    ...finalEvidence,
    processor: processor.spans,
  };
  return { evidence, samples: watch.samples, lengthNs };
}

function startClients(
  { testCluster, seed, clientCount, pauseMs }: RunOptions,
  recorder: Recorder,
  signal: AbortSignal,
): readonly Promise<void>[] {
  const caller = {
    nodes: listClientEndpoints(testCluster),
    isBehindSidecars: testCluster.sidecars.length > 0,
    recorder,
  };
  const random = createRandom(seed);
  return Array.from({ length: clientCount }, (_, client) =>
    runClient({ ...caller, client, random: random.fork(client + 1), pauseMs, signal }),
  );
}

function startDeployment(
  { testCluster: { nodes, workloads } }: RunOptions,
  { nowNs }: Recorder,
  signal: AbortSignal,
): DeploymentClient | null {
  return workloads === null ? null : startDeploymentClient({ nodes, workloads, nowNs, signal });
}

/** Lets clients wait until the cluster has recovered from the current fault. */
function createRecoverySignal() {
  let current: PromiseWithResolvers<void> | null = null;
  return {
    recovered: async () => void (await current?.promise),
    onFault(planned: PlannedFault | null): void {
      current?.resolve();
      current = planned === null ? null : Promise.withResolvers();
    },
  };
}

type Observers = {
  readonly onFault: (planned: PlannedFault | null) => void;
  readonly recorder: Recorder;
  readonly watch: Watch;
  readonly write: (node: number) => Promise<Operation>;
  readonly longReads: LongReadClient;
  readonly readLogs: () => Promise<void>;
  readonly deployment: DeploymentClient | null;
  readonly revertBlocks: ChainClients["revert"];
};

/** Executes the schedule once the cluster is healthy, and reports progress. */
async function runSchedule(options: RunOptions, observers: Observers): Promise<NemesisOutcome> {
  const { testCluster, schedule, onProgress, signal } = options;
  const { recorder, watch } = observers;
  const health = combineHealthChecks(
    combineHealthChecks(
      createHealthCheck([...testCluster.nodes, ...testCluster.sidecars], recorder),
      createRecordedLeaderCheck(testCluster.nodes, watch, testCluster.cluster.chain),
    ),
    observers.deployment,
  );
  const startedMs = performance.now();
  let fault: PlannedFault | null = null;
  const progressTimer = setInterval(() => {
    const leader = watch.leader();
    const term = leader === null ? 0 : (watch.latest(leader)?.term ?? 0);
    const elapsedMs = performance.now() - startedMs;
    onProgress({ elapsedMs, counts: recorder.counts(), leader, term, fault });
  }, progressEveryMs);
  const onFault = (planned: PlannedFault | null) => {
    fault = planned;
    observers.onFault(planned);
  };
  try {
    if (!(await health.becomesHealthy(initialHealthTimeoutMs))) {
      return { strikes: [], stuck: `before any fault: ${await health.describeProblem()}` };
    }
    return await runNemesis({
      ...observers,
      testCluster,
      schedule,
      health,
      onFault,
      signal,
    });
  } finally {
    clearInterval(progressTimer);
  }
}

/** Combines two checks. The second begins once the first succeeds. */
function combineHealthChecks(first: HealthCheck, second: HealthCheck | null): HealthCheck {
  if (second === null) return first;
  let isFirstHealthy = false;
  return {
    async becomesHealthy(withinMs) {
      isFirstHealthy = await first.becomesHealthy(withinMs);
      return isFirstHealthy && (await second.becomesHealthy(withinMs));
    },
    describeProblem: () => (isFirstHealthy ? second : first).describeProblem(),
  };
}

async function keepReadingLogs(logs: Logs, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await logs.readAll(false);
    await delay(logsEveryMs, undefined, { signal }).catch(() => undefined);
  }
}

/** Makes the writes that faults request. Each write is recorded as if it came from a separate client. */
function createWriter({ testCluster, clientCount }: RunOptions, recorder: Recorder) {
  const pending: Promise<Operation>[] = [];
  return {
    begin(node: number): Promise<Operation> {
      const client = clientCount + pending.length;
      const caller = { client, nodes: testCluster.nodes, isBehindSidecars: false, recorder };
      const operation = incrementOnce(caller, node);
      pending.push(operation);
      return operation;
    },
    settled: async () => void (await Promise.all(pending)),
  };
}

/** Reads each log from its beginning, and retries if a request times out. */
async function readWholeLogs(logs: Logs): Promise<readonly UnreadLog[]> {
  let unread: readonly UnreadLog[] = [];
  await pollUntil(async () => {
    unread = await logs.readAll(true);
    return unread.length === 0;
  }, readLogsTimeoutMs);
  return unread;
}

const statusSchema = z.object({
  appliedIndex: z.number(),
  checkpoint: z.object({ index: z.number() }).nullable(),
});
const receiptSchema = z.object({
  checkpoint: z.object({ index: z.number(), logRoot: z.string(), stateHash: z.string() }),
});
const counterSchema = z.object({ value: z.number() });

/** Reads what the nodes hold once the clients have stopped. */
async function readFinalEvidence(
  nodes: readonly NodeUnderTest[],
  logs: Logs,
): Promise<Pick<Evidence, "unread" | "finals">> {
  await waitForFinalStates(nodes, logs);
  const unread = await readWholeLogs(logs);
  // Services' timers still write, so fetch the states again to make them as recent as the logs.
  return { unread, finals: await waitForFinalStates(nodes, logs) };
}

/** After the clients have stopped, waits until all nodes have the same state, or until a timeout. */
async function waitForFinalStates(
  nodes: readonly NodeUnderTest[],
  logs: Logs,
): Promise<readonly NodeFinalState[]> {
  const deadlineMs = performance.now() + settleMs;
  for (;;) {
    await logs.readAll(false);
    const finals = await Promise.all(nodes.map(fetchFinalState));
    const lastEntry = logs.entries().at(-1);
    if (finals.every((final) => isSettled(final, finals, lastEntry))) return finals;
    if (performance.now() > deadlineMs) return finals;
    await delay(logsEveryMs);
  }
}

/** An idle log ends with a checkpoint. If the last entry is of another kind, a checkpoint is still to come. */
function isSettled(
  final: NodeFinalState,
  [first]: readonly NodeFinalState[],
  lastEntry: Pick<LogEntry, "index" | "kind"> | undefined,
): boolean {
  if (first === undefined || "unseen" in first || "unseen" in final) return false;
  const { appliedIndex, checkpoint } = final;
  const hasSameCheckpoint = checkpoint?.index === first.checkpoint?.index;
  const isLogIdle = lastEntry?.kind === "checkpoint" && appliedIndex >= lastEntry.index;
  return isLogIdle && checkpoint !== null && hasSameCheckpoint;
}

async function fetchFinalState(node: NodeUnderTest): Promise<NodeFinalState> {
  return { node: node.name, ...(await fetchState(node).catch(unseen)) };
}

/** @throws Error if the node does not respond, or has not joined yet */
async function fetchState(node: NodeUnderTest): Promise<FinalState> {
  const [{ appliedIndex, checkpoint: newest }, { value }] = await Promise.all([
    get(node, "/status", statusSchema),
    get(node, "/counter?consistency=local", counterSchema),
  ]);
  if (newest === null) return { appliedIndex, value, checkpoint: null };
  const { checkpoint } = await get(node, `/receipts/${newest.index}`, receiptSchema);
  return { appliedIndex, value, checkpoint };
}

async function get<T>(
  { url, root }: NodeUnderTest,
  path: string,
  schema: z.ZodType<T>,
): Promise<T> {
  const options = { method: "GET", headers: {}, body: null, timeoutMs: 2_000, root } as const;
  const reply = await call({ url: `${url}${path}`, ...options });
  if (reply.outcome !== "ok") throw new Error(`${path}: ${reply.error}`);
  const { data } = schema.safeParse(reply.body);
  if (data === undefined) throw new Error(`${path}: the response cannot be parsed`);
  return data;
}
