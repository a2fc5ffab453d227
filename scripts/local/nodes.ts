/** Starts the processes of a cluster's nodes and guest agents, and waits until they serve. */

import { setTimeout as delay } from "node:timers/promises";
import { nodeName, nodeUrl } from "../clusterAccess/addresses.ts";
import { getPccsPort } from "../clusterAccess/ports.ts";
import { createSingleConnection } from "../clusterAccess/request.ts";
import { StartError } from "../lib/failure.ts";
import { pollUntil } from "../lib/wait.ts";
import { agentsService, areAgentsListening } from "./agents.ts";
import type { Context } from "./context.ts";
import { checkHealth, type HealthCheck, hasStarted, nodeService, whyNotServing } from "./node.ts";

/** The name of the process that serves the guest agents of the initial nodes. */
export const agentsName = "simulator";
/** On a dedicated machine, a start takes only seconds. If a process exits, the wait fails immediately. */
export const startTimeoutMs = 60_000;
/** Set-up transactions, registrations and votes may each wait for a block or two. */
const blocksMax = 8;
const healthIntervalMs = 100;
const reportIntervalMs = 3_000;

/** @throws StartError if the contract is not deployed or the node runs already */
export async function startNode(context: Context, number: number): Promise<void> {
  const {
    basePort,
    tls,
    production = false,
    socketDir,
    deployment,
    chainGraceMs,
  } = context.record();
  if (deployment === null) throw new StartError("a node needs the contract: run the set-up first");
  const { contract } = deployment;
  const environment = {
    ...(chainGraceMs && { CHAIN_GRACE_MS: `${chainGraceMs}` }),
    ...context.nodeEnvironment,
    ...context.rootEnvironment,
  };
  const options = { number, basePort, tls, production, socketDir, contract, environment };
  const service = nodeService(context.programs, context.layout, options);
  const command = context.adaptNode(number, service.command);
  await context.supervisor.start({ ...service, command });
}

/**
 * Serves the guest agents of these nodes from one process, called `service`.
 *
 * @throws StartError
 */
export async function startAgents(
  context: Context,
  service: string,
  numbers: readonly number[],
): Promise<void> {
  const { programs, layout, supervisor } = context;
  const { socketDir, basePort, generation, production } = context.record();
  const nodes = numbers.map(nodeName);
  // All simulated devices are the same model, so the first process also serves the collateral for later agents.
  const pccsPort = service === agentsName ? getPccsPort(basePort) : null;
  const agents = { service, socketDir, nodes, pccsPort, generation, production };
  await supervisor.start(agentsService(programs, layout, agents));
  await waitUntilReachable(context, service, () => areAgentsListening(agents));
}

/** @throws StartError if the service ends meanwhile, or does not answer in time */
export async function waitUntilReachable(
  context: Context,
  name: string,
  isReachable: () => Promise<boolean>,
  timeoutMs = startTimeoutMs,
): Promise<void> {
  const responded = await pollUntil(async () => {
    context.supervisor.requireRunning(name);
    return isReachable();
  }, timeoutMs);
  if (responded) return;
  throw new StartError(
    `${name} did not respond within ${timeoutMs / 1_000} s; see ${context.layout.log(name)}`,
  );
}

/** @throws StartError naming the nodes that do not serve within `timeoutMs`, and why */
export async function waitUntilServing(
  context: Context,
  numbers: readonly number[],
  timeoutMs: number,
): Promise<void> {
  const { supervisor, layout } = context;
  const record = context.record();
  const allServing = new AbortController();
  void reportWaiting(context, numbers, allServing.signal);
  await Promise.all(
    numbers.map(async (number) => {
      const [name, url] = [nodeName(number), nodeUrl(record, number)];
      // A TLS handshake for each poll would take the processor from the starting nodes.
      const connection = createSingleConnection();
      const isServing = () =>
        pollUntil(
          () => {
            supervisor.requireRunning(name);
            return hasStarted(url, connection.get);
          },
          timeoutMs,
          healthIntervalMs,
        ).finally(connection.close);
      let progress = "";
      while (!(await isServing())) {
        const previousProgress = progress;
        progress = await fetchSnapshotProgress(context, numbers);
        if (progress !== previousProgress) continue;
        const reason = await whyNotServing(url);
        throw new StartError(
          `${name} is not ready after ${timeoutMs / 1_000} s: ${reason}; see ${layout.log(name)}`,
        );
      }
    }),
  ).finally(() => allServing.abort());
}

/**
 * Describes each node's progress in reading a large snapshot. A node that has finished waits for the other nodes, so no
 * node times out while any node makes progress.
 */
async function fetchSnapshotProgress(
  context: Context,
  numbers: readonly number[],
): Promise<string> {
  const checks = await Promise.all(
    numbers.map((number) => checkHealth(nodeUrl(context.record(), number))),
  );
  return checks
    .flatMap(({ condition, problem }, at) => (condition === "snapshot" ? [`${at} ${problem}`] : []))
    .join("\n");
}

/** If a start takes long, reports what it waits for, whenever that changes. */
async function reportWaiting(
  context: Context,
  numbers: readonly number[],
  allServing: AbortSignal,
): Promise<void> {
  let lastLine = "";
  for (;;) {
    await delay(reportIntervalMs, undefined, { signal: allServing }).catch(() => undefined);
    if (allServing.aborted) return;
    const lines = await Promise.all(numbers.map((number) => describeWaiting(context, number)));
    const waiting = lines.filter((line) => line !== null);
    const text = waiting.join("\n");
    // Report each line separately, so that each gets a timestamp.
    if (text !== lastLine && !allServing.aborted) for (const line of waiting) context.report(line);
    lastLine = text;
  }
}

async function describeWaiting(context: Context, number: number): Promise<string | null> {
  const url = nodeUrl(context.record(), number);
  if (await hasStarted(url)) return null;
  return `${nodeName(number).padEnd(10)} ${describeStarting(await checkHealth(url))}`;
}

/**
 * Rewords the health check's reason for a starting node. It is normal that the node does not serve yet, so only what it
 * is waiting for is shown.
 */
export function describeStarting({
  responded,
  problem,
  condition,
  waitingFor,
}: HealthCheck): string {
  if (waitingFor != null) return `is starting, and is waiting for ${waitingFor}`;
  const isUsual = !responded || condition === "noLeader" || condition === "recovering";
  return isUsual ? "is starting" : (problem ?? "is healthy now");
}

/** The extra time to add to a timeout if blocks are mined at fixed intervals. */
export function blockDelayMs({
  record,
  nodeEnvironment,
}: Pick<Context, "record" | "nodeEnvironment">): number {
  // A new cluster begins only once the block that names its first leader has enough confirmations.
  const { CONFIRMATIONS: confirmations } = { ...process.env, ...nodeEnvironment };
  // Nodes refuse a value that is not a number.
  const blocks = blocksMax + (Number(confirmations) || 1);
  return blocks * 1_000 * (record().blockTimeSeconds ?? 0);
}
