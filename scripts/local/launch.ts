/**
 * Starts a whole cluster on this machine: the chain, the guest-agent simulator, the contracts and the nodes.
 *
 * `npm start`, the cluster tests and the benchmark all use this launcher. Only the TDX hardware is simulated.
 */

import { setImmediate } from "node:timers/promises";
import {
  listRpcUrls,
  localRpcUrl,
  nodeName,
  nodeUrl,
  pageUrl,
} from "../clusterAccess/addresses.ts";
import { controlSocket, removeTemporarySockets } from "../clusterAccess/layout.ts";
import { getNodePorts, host, nodeNumberMax } from "../clusterAccess/ports.ts";
import { nodeNumbers } from "../clusterAccess/record.ts";
import { describeError, StartError } from "../lib/failure.ts";
import { startChainStateBackups } from "./chain/chainState.ts";
import type { Cluster } from "./clusterType.ts";
import { type ClusterOptions, type Context, prepare } from "./context.ts";
import { openControl } from "./control/server.ts";
import { createClusterHandle, startChain } from "./handle.ts";
import type { ProviderSet } from "./network/providerSet.ts";
import { agentsName, blockDelayMs, startAgents, startNode, waitUntilServing } from "./nodes.ts";
import { type NodeAtStart, provision } from "./provision.ts";

const serveTimeoutMs = 60_000;
/** Each node verifies every other node, which takes time if many nodes share a machine. */
const serveTimeoutMsPerNode = 6_000;
/**
 * The time for nodes to hand over leadership and flush their disks. Together with `infrastructureGraceMs`, all
 * processes exit within 5 s.
 */
const nodeGraceMs = 3_500;
const infrastructureGraceMs = 1_000;

/**
 * Resolves once every node serves. If it rejects, nothing is left running.
 *
 * @param signal cancels a start in progress
 * @throws StartError
 */
export async function startCluster(
  options: ClusterOptions,
  signal: AbortSignal = new AbortController().signal,
): Promise<Cluster> {
  const context = await prepare(options);
  const stopCopying = startChainStateBackups(context.layout.chainState);
  const cleanups: Cleanup[] = [stopCopying];
  const providers = startProviders(context, options);
  const stop = once(async () => {
    for (const close of cleanups.toReversed()) await close();
    await stopAll(context, providers);
  });
  const cancelled = new Promise<never>((_, reject) => {
    signal.addEventListener("abort", () => reject(new StartError("the start was cancelled")));
  });
  try {
    return await Promise.race([startAll(context, options, providers, cleanups, stop), cancelled]);
  } catch (error) {
    await stop();
    throw error instanceof StartError
      ? error
      : new StartError(describeError(error), { cause: error });
  }
}

/** Called before the processes are stopped. */
type Cleanup = () => void | Promise<void>;

/** @returns `null` unless the cluster has the production shape */
async function startProviders(
  { record }: Context,
  { onProviderCall }: ClusterOptions,
): Promise<ProviderSet | null> {
  if (!record().production) return null;
  const { startProviderSet } = await import("./network/providerSet.ts");
  return startProviderSet(record().basePort, onProviderCall);
}

async function startAll(
  context: Context,
  { recoverFrom, pageFolder }: ClusterOptions,
  startingProviders: Promise<ProviderSet | null>,
  cleanups: Cleanup[],
  stop: () => Promise<void>,
): Promise<Cluster> {
  const { report, record } = context;
  const allNumbers = nodeNumbers(record());
  report(`console    ${nodeUrl(record(), allNumbers[0] ?? 1)}, once its node is running`);
  const [, , providers, [{ setUp }, { createChanges }, { replaceAbandonedMachines }]] =
    await Promise.all([
      startChain(context),
      startAgents(context, agentsName, allNumbers),
      startingProviders,
      loadLaterSteps(context),
    ]);
  report(`chain      anvil is listening at ${localRpcUrl(record().basePort)}`);
  if (providers !== null) report(`providers  ${listRpcUrls(record(), "clients").join("  ")}`);
  report(`simulator  ${formatCount(allNumbers.length, "guest agent")} in ${record().socketDir}`);

  const loadRecovery = () => import("./recovery/steps.ts");
  if (recoverFrom !== undefined) await (await loadRecovery()).declareOrResume(context, recoverFrom);
  await replaceAbandonedMachines(context);
  const { deployment, contracts, nodes } = await provision(context, setUp);
  const requiredNodes = nodes.filter(mustServe);
  await Promise.all(nodes.map(({ number }) => startNode(context, number)));
  report(
    `nodes      ${formatCount(nodes.length, "process", "processes")} started, not serving yet`,
  );
  warnAboutRevoked(context, nodes);

  const timeoutMs = serveTimeoutMs + serveTimeoutMsPerNode * nodes.length + blockDelayMs(context);
  await waitUntilServing(context, nodeNumbers({ nodes: requiredNodes }), timeoutMs);
  if (recoverFrom !== undefined) await (await loadRecovery()).restore(context, recoverFrom);
  context.supervisor.reportExits();

  const changes = createChanges(context);
  const cluster = createClusterHandle(context, { deployment, contracts, changes, providers, stop });
  const { faults } = cluster;
  const control = await openControl(controlSocket(record().socketDir), { changes, faults });
  cleanups.push(control.close, changes.close);
  if (pageFolder !== undefined) cleanups.push(await startPage(context, pageFolder, deployment));
  changes.resume();
  return cluster;
}

async function startPage(
  { record }: Context,
  folder: string,
  { chainId, contract }: Cluster["deployment"],
): Promise<Cleanup> {
  const { servePage } = await import("./pageServer.ts");
  const { basePort } = record();
  // An open page must also find the nodes that join later.
  const urls = Array.from({ length: nodeNumberMax }, (_, position) => [
    nodeUrl(record(), position + 1),
    `http://${host}:${Math.min(getNodePorts(basePort, position + 1).public, 65_535)}`,
  ]);
  const addresses = { pageUrl: pageUrl(basePort), rpcUrl: localRpcUrl(basePort) };
  return servePage({
    folder,
    chainId,
    contract,
    memberUrls: Object.fromEntries(urls),
    ...addresses,
  });
}

/**
 * Runs while the chain and the agents start, which takes about as long. Loading blocks this process, so their process
 * ids are written first. Otherwise `stop` could not find them if this process were killed meanwhile.
 */
async function loadLaterSteps({ supervisor, update }: Context) {
  await setImmediate();
  await update({ processes: supervisor.processes() });
  return Promise.all([
    import("./chain/setup.ts"),
    import("./members/changes.ts"),
    import("./recovery/machines.ts"),
  ]);
}

/**
 * A leaving node must be started, because the other members may still need it. But it may exit at any moment, so the
 * start does not wait for it.
 */
function mustServe({ leaving, before }: NodeAtStart): boolean {
  return !leaving && before !== "revoked";
}

function warnAboutRevoked({ report }: Context, nodes: readonly NodeAtStart[]): void {
  for (const { number } of nodes.filter(({ before }) => before === "revoked")) {
    const name = nodeName(number);
    const remedy = `\`npx dstack-cluster leave ${number} --forget\` removes it`;
    report(`${name.padEnd(10)} revoked by the owner, and not waited for; ${remedy}`);
  }
}

async function stopAll(context: Context, providers: Promise<ProviderSet | null>): Promise<void> {
  const { supervisor, record, update, release } = context;
  supervisor.close();
  const names = supervisor.processes().map(({ name }) => name);
  // Stop the nodes first, because a stopping leader needs the chain to hand over leadership.
  await supervisor.stop(
    names.filter((name) => /^node\d+$/.test(name)),
    nodeGraceMs,
  );
  // If the providers could not start, the start has reported that.
  await (await providers.catch(() => null))?.close();
  await supervisor.stop(names, infrastructureGraceMs);
  removeTemporarySockets(record().socketDir);
  await update({ supervisor: null, processes: [] });
  release();
}

function once(action: () => Promise<void>): () => Promise<void> {
  let result: Promise<void> | null = null;
  return () => {
    result ??= action();
    return result;
  };
}

function formatCount(amount: number, singular: string, plural = `${singular}s`): string {
  return `${amount} ${amount === 1 ? singular : plural}`;
}
