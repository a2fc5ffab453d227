/** Runs a whole cluster on this machine until Ctrl-C, or with `--detach` until `stop`. */
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  describeAwaitedRecovery,
  fetchAwaitedRecovery,
  localRecoveryRemedy,
} from "../../clusterAccess/awaitedRecovery.ts";
import { createLayout } from "../../clusterAccess/layout.ts";
import { get } from "../../clusterAccess/request.ts";
import { formatDataDirOption, stopCommand } from "../../clusterAccess/runningCluster.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { isBuildOutdated } from "../../lib/bundles.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { elapsed } from "../../lib/elapsed.ts";
import { describeError } from "../../lib/failure.ts";
import { findPageFolder } from "../../lib/pageFolder.ts";
import { stopProgress, withProgress } from "../../lib/progress.ts";
import { printLine } from "../../lib/terminal.ts";
import type { Cluster } from "../clusterType.ts";
import type { ClusterOptions } from "../context.ts";
import { fetchIdentities } from "../members/identities.ts";
import type { FaultInjectionHandle } from "../network/faultInjection.ts";
import { connectToForeground, type ServingOutput, startInBackground } from "./background.ts";
import { parseStartOptions, type StartOptions } from "./cli.ts";
import { advanceClockForJobs } from "./clock.ts";
import { formatOverview, toDocument } from "./overview.ts";
import { reportServiceFailures } from "./serviceFailures.ts";

const initialParentPid = process.ppid;
const watchIntervalMs = 500;
const requestTimeoutMs = 5_000;
const unauthorized = 401;

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseStartOptions(args);
  if (options.inBackground) return runInBackground(options);
  const activity = "Waiting for the cluster to be ready";
  if (!options.detach) return withProgress(activity, runInForeground(options));
  const withoutDetach = args.filter((arg) => arg !== "--detach");
  const output = await withProgress(activity, startInBackground(withoutDetach, printLine));
  return { exitCode: exitCodes.success, ...output };
}

async function runInForeground(options: StartOptions): Promise<Result> {
  const { promise: served, resolve: onServing } = Promise.withResolvers<ServingOutput>();
  // Loaded as soon as it no longer delays the start. By the end, the files may be those of another release.
  const loadWorkloads = () => import("../workloads.ts");
  const workloads = served.then(loadWorkloads);
  const ended = run(options, {
    ...listenForStop(["the parent process exited", hasParentExited]),
    log: printLine,
    stopHint: "Ctrl-C stops everything.",
    onServing,
  }).then(async (hasServed) => {
    const { removeWorkloads } = await (hasServed ? workloads : loadWorkloads());
    // In the background, `stop` does this and reports it.
    const containers = await removeWorkloads(createLayout(options.dataDir));
    if (containers.length > 0) printLine(`${elapsed()} stopped ${containers.join(", ")}`);
  });
  const outcome = await Promise.race([served, ended.then(() => stoppedBeforeServing)]);
  return { exitCode: exitCodes.success, ...outcome, ongoingWork: ended };
}

/** The result if the cluster was stopped before it served. */
const stoppedBeforeServing: ServingOutput = { document: { nodes: [] } };

async function runInBackground(options: StartOptions): Promise<Result> {
  stopProgress();
  const stopRequests = listenForStop(null);
  const layout = createLayout(options.dataDir);
  const foreground = connectToForeground(layout);
  try {
    const hasServed = await run(options, {
      ...stopRequests,
      stopSignal: AbortSignal.any([stopRequests.stopSignal, foreground.disconnected]),
      log: foreground.log,
      stopHint: `It runs in the background; ${stopCommand(layout)} stops everything.`,
      onServing: foreground.release,
    });
    if (!hasServed) await foreground.fail("the cluster was stopped before it was ready");
    return { exitCode: exitCodes.success, ...stoppedBeforeServing };
  } catch (error) {
    await foreground.fail(describeError(error));
    throw error;
  }
}

type StopRequests = {
  /** Resolves with the name of the signal that requested the stop. */
  readonly stopRequested: Promise<string>;
  readonly stopSignal: AbortSignal;
  /** Stops listening, so that the process may end by itself. */
  readonly stopListening: () => void;
};

type RunContext = StopRequests & {
  readonly log: (line: string) => void;
  readonly stopHint: string;
  readonly onServing: (onServing: ServingOutput) => Promise<void> | void;
};

/** @returns whether the cluster had served before it was asked to stop */
async function run(options: StartOptions, context: RunContext): Promise<boolean> {
  const { stopRequested, stopSignal, stopListening, stopHint, onServing } = context;
  const report = (line: string) => context.log(`${elapsed()} ${line}`);
  const { DOCKER_SOCKET: dockerSocket, CHECKPOINT_MS } = process.env;
  const { SERVICES = "" } = process.env;
  const pageFolder = findPageFolder(SERVICES) ?? undefined;
  // `app` and `verify` need a checkpoint, and would wait five seconds for the first.
  const checkpoints = { CHECKPOINT_MS: CHECKPOINT_MS || "1000" };
  // Anchored commands need this setting, which `deploy` chooses too.
  const { ANCHOR_EVERY_MS = SERVICES === "" ? "" : "3600000" } = process.env;
  const nodeEnvironment = { ...checkpoints, ANCHOR_EVERY_MS };
  if (isBuildOutdated())
    report("sources    have changed, so starts are slower until you run `npm run prepare`");
  let faultInjection: FaultInjectionHandle | null = null;
  let runningCluster: Cluster | null = null;
  try {
    faultInjection = options.faults ? await loadFaultInjection(options, report) : null;
    const clusterOptions = { ...options, ...faultInjection, dockerSocket, report };
    const watcher = options.watch ? await loadWatcher(clusterOptions, report) : null;
    const cluster = await startOrRecover(
      {
        ...clusterOptions,
        ...(watcher && { adaptNode: watcher.adaptNode }),
        nodeEnvironment,
        pageFolder,
        copiesProgram: true,
      },
      stopSignal,
    );
    runningCluster = cluster;
    using _failures = watcher && reportServiceFailures(cluster, report);
    const awaited = await fetchAwaitedRecovery([firstNodeUrl(cluster)]);
    if (awaited === null) {
      report(`serving    all ${cluster.positions().length} nodes are ready`);
      // In the production shape, as after a deployment, only root can make the members follow contracts.
      if (options.governance && !cluster.production) await setUpGovernance(cluster, report);
      await reportOverridden(cluster, report);
    } else report(`warning: ${describeAwaitedRecovery(awaited)}; ${localRecoveryRemedy}`);
    const owner = await readOwner(cluster);
    const rpc = createRpcEndpoint(cluster.rpcUrl, 0, requestTimeoutMs);
    const { contracts } = cluster;
    const identities = await fetchIdentities([firstNodeUrl(cluster)]);
    const details = {
      owner,
      stopHint,
      contracts,
      identities,
      hasPage: pageFolder !== undefined,
      requiresToken: await requiresToken(cluster),
    };
    const document = { ...toDocument(cluster, contracts), owner };
    await onServing({ document, text: formatOverview(cluster, details) });
    const clockTimer = advanceClockForJobs(cluster, rpc);
    await watcher?.run(cluster, stopSignal);
    report(`${await stopRequested}: stopping`);
    clearInterval(clockTimer);
    runningCluster = null;
    await cluster.stop();
    report("stopped");
    return true;
  } catch (error) {
    // The overview needs the chain, which may have stopped since the nodes began to serve.
    await runningCluster?.stop();
    if (stopSignal.aborted) return false;
    throw error;
  } finally {
    await faultInjection?.close();
    stopListening();
  }
}

/** A backup is checked to its end before the data directory is opened. */
async function startOrRecover(
  options: StartOptions & ClusterOptions,
  signal: AbortSignal,
): Promise<Cluster> {
  // Loaded only here, because the process that waits for `--detach` does not need it.
  const { startCluster } = await import("../launch.ts");
  signal.throwIfAborted();
  const { recover: file, identity } = options;
  if (file === undefined) return await startCluster(options, signal);
  const { withSource } = await import("../../backup/openSource.ts");
  return await withSource({ file, identity }, (recoverFrom) => {
    signal.throwIfAborted();
    return startCluster({ ...options, recoverFrom }, signal);
  });
}

/** A cluster is useful without governance, so a failure is only reported. */
async function setUpGovernance(cluster: Cluster, report: (line: string) => void): Promise<void> {
  // Loaded only now, because it would delay the start.
  const follower = await (await import("../../optionalSystems.ts")).optional.loadFollower?.();
  if (follower === undefined || (await follower.lacksEvents(firstNodeUrl(cluster)))) return;
  try {
    await follower.followGovernance(cluster, firstNodeUrl(cluster));
  } catch (error) {
    const remedy = `\`npx dstack-cluster governance${formatDataDirOption(cluster.layout)}\``;
    report(
      `the members do not follow the governance contracts: ${describeError(error)}; run ${remedy} to set it up`,
    );
  }
  await follower.followDeploymentBook(cluster, firstNodeUrl(cluster)).catch((error: unknown) => {
    const remedy = `\`npx dstack-cluster deployment book${formatDataDirOption(cluster.layout)}\``;
    report(
      `the members do not follow the deployment book: ${describeError(error)}; run ${remedy} to set it up`,
    );
  });
}

/** A resumed cluster may have stored its own value for a variable. */
async function reportOverridden(cluster: Cluster, report: (line: string) => void): Promise<void> {
  const { ROOT_PASSWORD, SUSPECT_AFTER_MS } = process.env;
  const given: NodeJS.ProcessEnv = {
    ROOT_PASSWORD: cluster.rootPassword ?? ROOT_PASSWORD,
    SUSPECT_AFTER_MS,
  };
  if (!Object.values(given).some(Boolean)) return;
  // Loaded only now, because it would delay every other start.
  const { describeOverridden } = await import("../../deploy/checks/overriddenValues.ts");
  for (const line of await describeOverridden(given, firstNodeUrl(cluster)))
    report(`warning: ${line}`);
}

function readOwner({ rpcUrl, deployment }: Cluster): Promise<string> {
  return membershipReader(
    createRpcEndpoint(rpcUrl, 0, requestTimeoutMs),
    deployment.contract,
  ).owner();
}

/** Whether permissions are on, through the measured configuration or the store's content. */
async function requiresToken(cluster: Cluster): Promise<boolean> {
  const response = await get(
    `${firstNodeUrl(cluster)}/counter?consistency=local`,
    requestTimeoutMs,
  ).catch(() => null);
  return response?.status === unauthorized;
}

/** The URL of the first node. */
function firstNodeUrl({ nodes, positions }: Cluster): string {
  return nodes[positions()[0] ?? 0]?.url ?? "";
}

/** Imports the fault injection code only when it is needed. */
async function loadFaultInjection(
  { dataDir }: StartOptions,
  report: (line: string) => void,
): Promise<FaultInjectionHandle> {
  const { openFaultInjection } = await import("../network/faultInjection.ts");
  return openFaultInjection(createLayout(dataDir), report);
}

async function loadWatcher({ dataDir, adaptNode }: ClusterOptions, report: (line: string) => void) {
  const { createServiceWatcher } = await import("../watch/watchServices.ts");
  return createServiceWatcher(createLayout(dataDir), report, adaptNode);
}

/**
 * The first signal stops the cluster. Further signals are ignored, because stopping takes a bounded time anyway.
 *
 * @param otherCause an additional reason to stop: its description, and a function that returns whether it has occurred
 */
function listenForStop(otherCause: readonly [string, () => boolean] | null): StopRequests {
  const abort = new AbortController();
  const { promise: stopRequested, resolve } = Promise.withResolvers<string>();
  const stop = (cause: string) => {
    abort.abort();
    resolve(cause);
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => stop(signal));
  }
  // The timer also keeps the process from exiting silently once its last child process has exited.
  const pollTimer = setInterval(() => {
    if (otherCause?.[1]() === true) stop(otherCause[0]);
  }, watchIntervalMs);
  return { stopRequested, stopSignal: abort.signal, stopListening: () => clearInterval(pollTimer) };
}

/**
 * If the shell that npm started is killed, the signal does not reach this process. So the parent's pid is polled
 * instead.
 */
function hasParentExited(): boolean {
  return process.ppid !== initialParentPid;
}
