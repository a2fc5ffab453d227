/**
 * Starts a whole cluster on this machine: chain, guest-agent simulator, set-up, nodes.
 *
 * `npm start`, the cluster tests and the benchmark all use this launcher. Every part is real but
 * the TDX hardware.
 */

import { describeError, StartError } from "../lib/failure.ts";
import { localRpcUrl, nodeName, nodeUrl } from "../target/addresses.ts";
import { controlSocket, removeTemporarySockets } from "../target/layout.ts";
import { nodeNumbers } from "../target/record.ts";
import { keepChainStateCopied } from "./chain/chainState.ts";
import type { Cluster } from "./clusterType.ts";
import { type ClusterOptions, type Context, prepare } from "./context.ts";
import { openControl } from "./control/server.ts";
import { createClusterHandle, startChain } from "./handle.ts";
import { agentsName, blockDelayMs, startAgents, startNode, waitUntilServing } from "./nodes.ts";
import { type NodeAtStart, provision } from "./provision.ts";

const serveTimeoutMs = 60_000;
/** Each node verifies all others, which takes time if many share a machine. */
const serveTimeoutMsPerNode = 6_000;
/** Time for nodes to hand over and flush. With the rest, everything is gone within 5 s. */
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
  const stopCopying = keepChainStateCopied(context.layout.chainState);
  const cleanups: Cleanup[] = [stopCopying];
  const stop = once(async () => {
    for (const close of cleanups.toReversed()) await close();
    await stopAll(context);
  });
  const abandoned = new Promise<never>((_, reject) => {
    signal.addEventListener("abort", () => reject(new StartError("the start was cancelled")));
  });
  try {
    return await Promise.race([startAll(context, cleanups, stop), abandoned]);
  } catch (error) {
    await stop();
    throw error instanceof StartError
      ? error
      : new StartError(describeError(error), { cause: error });
  }
}

/** Called before the processes are ended. */
type Cleanup = () => void | Promise<void>;

async function startAll(
  context: Context,
  cleanups: Cleanup[],
  stop: () => Promise<void>,
): Promise<Cluster> {
  const { report, record } = context;
  const all = nodeNumbers(record());
  report(`console    ${nodeUrl(record(), all[0] ?? 1)}, as soon as its node runs`);
  const [{ setUp }, { createChanges }] = await Promise.all([
    // These take as long to load as the others take to start.
    import("./chain/setup.ts"),
    import("./members/changes.ts"),
    startChain(context),
    startAgents(context, agentsName, all),
  ]);
  report(`chain      anvil answers at ${localRpcUrl(record().basePort)}`);
  report(`simulator  ${count(all.length, "guest agent")} below ${record().socketDir}`);

  const { deployment, nodes } = await provision(context, setUp);
  const awaited = nodes.filter(mustServe);
  await Promise.all(nodes.map(({ number }) => startNode(context, number)));
  report(`nodes      ${count(nodes.length, "process", "processes")} started, not serving yet`);
  warnAboutRevoked(context, nodes);

  const timeoutMs = serveTimeoutMs + serveTimeoutMsPerNode * nodes.length + blockDelayMs(context);
  await waitUntilServing(context, nodeNumbers({ nodes: awaited }), timeoutMs);
  context.supervisor.reportExits();

  const changes = createChanges(context);
  const cluster = createClusterHandle(context, deployment, changes, stop);
  const { faults } = cluster;
  const control = await openControl(controlSocket(record().socketDir), { changes, faults });
  cleanups.push(control.close, changes.close);
  changes.resume();
  return cluster;
}

/** A leaving node must run, because the others may still need it. But it may be gone any moment. */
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

async function stopAll(context: Context): Promise<void> {
  const { supervisor, record, update, release } = context;
  supervisor.close();
  const names = supervisor.processes().map(({ name }) => name);
  // Nodes end first: a leader that stops hands over on the chain.
  await supervisor.stop(
    names.filter((name) => /^node\d+$/.test(name)),
    nodeGraceMs,
  );
  await supervisor.stop(names, infrastructureGraceMs);
  removeTemporarySockets(record().socketDir);
  await update({ supervisor: null, processes: [] });
  release();
}

function once(action: () => Promise<void>): () => Promise<void> {
  let done: Promise<void> | null = null;
  return () => {
    done ??= action();
    return done;
  };
}

function count(amount: number, one: string, many = `${one}s`): string {
  return `${amount} ${amount === 1 ? one : many}`;
}
