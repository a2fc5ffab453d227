/** The nodes of a running cluster as processes. They are started one by one, and awaited together. */

import { setTimeout as delay } from "node:timers/promises";
import { StartError } from "../lib/failure.ts";
import { pollUntil } from "../lib/wait.ts";
import { nodeName, nodeUrl } from "../target/addresses.ts";
import { getPccsPort } from "../target/ports.ts";
import { agentsService, areAgentsListening } from "./agents.ts";
import type { Context } from "./context.ts";
import { nodeService, serves, whyNotServing } from "./node.ts";

/** The process that serves the guest agents of the first nodes. */
export const agentsName = "simulator";
/** On a machine of its own, this takes seconds. The end of a process is noticed at once. */
export const startTimeoutMs = 60_000;
/** Set-up transactions, registrations and votes may each wait for a block or two. */
const blocksMax = 8;
const reportIntervalMs = 3_000;

/** @throws StartError if the contract is not deployed or the node runs already */
export async function startNode(context: Context, number: number): Promise<void> {
  const { basePort, tls, socketDir, deployment } = context.record();
  if (deployment === null) throw new StartError("a node needs the contract: set up first");
  const { contract } = deployment;
  const environment = context.nodeEnvironment;
  const options = { number, basePort, tls, socketDir, contract, environment };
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
  const { socketDir, basePort } = context.record();
  const nodes = numbers.map(nodeName);
  // All devices are of one model, so the first process serves the collateral for later ones too.
  const pccsPort = service === agentsName ? getPccsPort(basePort) : null;
  const agents = { service, socketDir, nodes, pccsPort };
  await supervisor.start(agentsService(programs, layout, agents));
  await waitUntilReachable(context, service, () => areAgentsListening(agents));
}

/** @throws StartError if the service ends meanwhile, or does not answer in time */
export async function waitUntilReachable(
  context: Context,
  name: string,
  isReachable: () => Promise<boolean>,
): Promise<void> {
  const answered = await pollUntil(async () => {
    context.supervisor.requireRunning(name);
    return isReachable();
  }, startTimeoutMs);
  if (answered) return;
  throw new StartError(
    `${name} did not answer within ${startTimeoutMs / 1_000} s; see ${context.layout.log(name)}`,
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
  const served = new AbortController();
  void reportWaiting(context, numbers, served.signal);
  await Promise.all(
    numbers.map(async (number) => {
      const [name, url] = [nodeName(number), nodeUrl(record, number)];
      const isServing = () =>
        pollUntil(() => {
          supervisor.requireRunning(name);
          return serves(url);
        }, timeoutMs);
      let read = "";
      while (!(await isServing())) {
        const before = read;
        read = await fetchSnapshotProgress(context, numbers);
        if (read !== before) continue;
        const why = await whyNotServing(url);
        throw new StartError(
          `${name} does not serve after ${timeoutMs / 1_000} s: ${why}; see ${layout.log(name)}`,
        );
      }
    }),
  ).finally(() => served.abort());
}

/**
 * Each node's progress in reading a large snapshot. A node that has finished waits for the others, so no node times out
 * while any of them makes progress.
 */
async function fetchSnapshotProgress(
  context: Context,
  numbers: readonly number[],
): Promise<string> {
  const lines = await Promise.all(numbers.map((number) => describeWaiting(context, number)));
  return lines.filter((line) => line?.includes("snapshot")).join("\n");
}

/** If a start takes long, reports what it waits for, whenever that changes. */
async function reportWaiting(
  context: Context,
  numbers: readonly number[],
  served: AbortSignal,
): Promise<void> {
  let lastLine = "";
  for (;;) {
    await delay(reportIntervalMs, undefined, { signal: served }).catch(() => undefined);
    if (served.aborted) return;
    const lines = await Promise.all(numbers.map((number) => describeWaiting(context, number)));
    const waiting = lines.filter((line) => line !== null);
    const text = waiting.join("\n");
    // Each line is reported by itself, because the time is put before it.
    if (text !== lastLine && !served.aborted) for (const line of waiting) context.report(line);
    lastLine = text;
  }
}

async function describeWaiting(context: Context, number: number): Promise<string | null> {
  const url = nodeUrl(context.record(), number);
  if (await serves(url)) return null;
  return `${nodeName(number).padEnd(10)} ${describeStarting(await whyNotServing(url))}`;
}

/**
 * Rewords a reason for a starting node: not serving yet is normal, and only what it waits for is of interest.
 *
 * @param reason the result of `whyNotServing`
 */
export function describeStarting(reason: string): string {
  const [, waiting] = /\bit waits for (.*)$/s.exec(reason) ?? [];
  if (waiting !== undefined) return `is starting, and waits for ${waiting}`;
  return /^(does not answer|no active leader|recovering|the node is starting)/.test(reason)
    ? "is starting"
    : reason;
}

/** The time that a wait may take longer if blocks come at fixed intervals. */
export function blockDelayMs({
  record,
  nodeEnvironment,
}: Pick<Context, "record" | "nodeEnvironment">): number {
  // A new cluster begins only once its first leader has been confirmed.
  const { CONFIRMATIONS: confirmations } = { ...process.env, ...nodeEnvironment };
  // Nodes refuse a value that is not a number.
  const blocks = blocksMax + (Number(confirmations) || 1);
  return blocks * 1_000 * (record().blockTimeSeconds ?? 0);
}
