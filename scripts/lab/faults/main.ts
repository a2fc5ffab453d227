/** `fault`: causes one fault, and shows how the cluster reacts. */

import { exitCodes, type Result } from "../../lib/command.ts";
import { elapsed } from "../../lib/elapsed.ts";
import { setProgress } from "../../lib/progress.ts";
import { printLine } from "../../lib/terminal.ts";
import { pollUntil } from "../../lib/wait.ts";
import {
  collectElection,
  formatStep,
  waitForSentVotes,
  watchForNewLeader,
} from "../../local/election.ts";
import { type Observation, observeNode } from "../../local/observation.ts";
import type { FaultInjector } from "../faultInjector.ts";
import type { FaultAction } from "./action.ts";
import { parseFaultOptions } from "./cli.ts";
import { executeFault } from "./executeFault.ts";
import { openCluster } from "./open.ts";
import {
  type ExpectedState,
  findOutdatedNodes,
  findUnmetExpectation,
  hasFailedOver,
} from "./reaction.ts";
import { observeStartingState } from "./startingState.ts";
import { formatComparisonTable, formatMemberTable } from "./table.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = parseFaultOptions(args);
  const { action, wait, timeout } = options;
  const steps: string[] = [];
  // All printed times count from the start of the fault.
  let faultMs = Date.now();
  const withTimestamp = (line: string) => `${elapsed(Date.now() - faultMs)} ${line}`;
  const logStep = (line: string) => {
    steps.push(line);
    printLine(withTimestamp(line));
  };
  const cluster = await openCluster(options, logStep);
  setProgress("Querying the nodes and the chain");
  // `heal` expects a broken cluster, and should not wait for it to recover.
  const before = await (action.kind === "heal"
    ? cluster.observe()
    : observeStartingState(cluster.observe));
  faultMs = Date.now();
  const expected = await executeFault(action, { cluster, before, log: logStep });
  const { note } = expected;
  if (note !== null) printLine(withTimestamp(note));
  const fault = { fault: action, steps, note, before };
  if (!wait) {
    const after = await cluster.observe();
    const text = `\n${formatComparisonTable(before, after)}\n`;
    return { exitCode: exitCodes.success, document: { ...fault, after }, text };
  }

  const watchAbort = new AbortController();
  const newLeader = watchForNewLeader(before, faultMs, watchAbort.signal);
  const settle = () =>
    waitForReaction(
      cluster.observe,
      (observation) => findUnmetCondition(observation, { action, expected, cluster }),
      timeout * 1_000,
    );
  const { after, missing } = await settle()
    .then(async (first) =>
      first.missing === null && (await waitForSentVotes(before, first.after, faultMs))
        ? settle()
        : first,
    )
    .finally(() => watchAbort.abort());
  const settledMs = Date.now() - faultMs;
  const serving = await newLeader;
  const election = await collectElection(after, faultMs, serving);
  const document = { ...fault, after, election };
  // The steps of an election already show what has changed.
  const table = serving === null ? formatComparisonTable(before, after) : formatMemberTable(after);
  const text = [...election.map(formatStep), "", table, ""].join("\n");
  if (missing !== null) {
    const error = `the cluster has not settled after ${timeout} s: ${missing}`;
    if (action.kind === "nodes" && action.act === "kill" && hasFailedOver(before, after)) {
      const warning = `warning: a new leader serves, but ${error}`;
      return {
        exitCode: exitCodes.success,
        document: { ...document, warning },
        text: `${text}\n${warning}`,
      };
    }
    return { exitCode: exitCodes.failure, document: { ...document, error }, text };
  }
  const settledLine = `settled ${(settledMs / 1_000).toFixed(1)} s after the command`;
  return {
    exitCode: exitCodes.success,
    document: { ...document, settledMs },
    text: `${text}\n${settledLine}`,
  };
}

type ReactionGoal = {
  readonly action: FaultAction;
  readonly expected: ExpectedState;
  readonly cluster: FaultInjector;
};

async function findUnmetCondition(
  observation: Observation,
  { action, expected, cluster }: ReactionGoal,
): Promise<string | null> {
  const missing = findUnmetExpectation(observation, expected);
  if (missing !== null || action.kind !== "take-back") return missing;
  return findOutdatedNodes(observation, (await cluster.chain.mandates()).at(-1) ?? 0);
}

/**
 * Inspecting the containers spawns four processes, so it is done only at this interval, or when the nodes seem settled.
 * In between, only the nodes are polled.
 */
const inspectIntervalMs = 1_000;

/** @returns the last observation, and the expectation that it did not meet (null if it met all of them) */
async function waitForReaction(
  observe: () => Promise<Observation>,
  checkObservation: (observation: Observation) => Promise<string | null>,
  timeoutMs: number,
) {
  let after = await observe();
  let missing = await checkObservation(after);
  let inspectedAtMs = performance.now();
  await pollUntil(async () => {
    if (performance.now() - inspectedAtMs < inspectIntervalMs) {
      const nodes = await Promise.all(after.nodes.map(observeNode));
      if ((await checkObservation({ ...after, nodes })) !== null) return false;
    }
    after = await observe();
    inspectedAtMs = performance.now();
    missing = await checkObservation(after);
    if (missing !== null) setProgress(`Waiting for the cluster to settle: ${missing}`);
    return missing === null;
  }, timeoutMs);
  return { after, missing };
}
