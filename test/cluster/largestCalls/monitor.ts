/**
 * Measures the effects of large calls on a cluster: pauses of its leader, waiting times of a second client, changes
 * of leader.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { nodeName } from "../../../scripts/clusterAccess/addresses.ts";
import type { LargeCall } from "../../../scripts/lab/largestCalls/call.ts";
import { send } from "../../../scripts/lab/largestCalls/call.ts";
import type { Cluster, ClusterNode } from "../../../scripts/local/clusterType.ts";
import type { AdaptNode } from "../../../scripts/local/context.ts";
import type { Status } from "../../support/clients.ts";
import type { PutReport } from "./secondClient.ts";

const preload = fileURLToPath(new URL("pausePreload.ts", import.meta.url));
const secondClient = fileURLToPath(new URL("secondClient.ts", import.meta.url));

/** @param folder where each node writes a file */
export function logPauses(folder: string): AdaptNode {
  return (number, command) => ({
    ...command,
    // Insert it before the program's own file, which is the last argument.
    args: command.args.toSpliced(-1, 0, "--import", preload),
    env: { ...command.env, PAUSES_FILE: getPausesFile(folder, nodeName(number)) },
  });
}

const getPausesFile = (folder: string, node: string) => join(folder, `${node}.pauses`);

export type Measured = {
  readonly call: Pick<LargeCall, "target" | "shape">;
  /** How many of these calls at once. */
  readonly count: number;
  /** The different results, each listed once. */
  readonly answers: readonly string[];
  readonly beganMs: number;
  readonly tookMs: number;
  /** The longest pause of the leader's event loop. */
  readonly pauseMs: number;
  /** The most processor time that it used in one pause. Other processes cause the rest of a pause. */
  readonly workedMs: number;
  /** The longest wait of the second client. */
  readonly waitMs: number;
  /** Why puts of the second client failed. */
  readonly refusals: readonly string[];
  readonly changedLeader: boolean;
  /** The leader waited for a processor most of the time, so the call did not cause any delays. */
  readonly wasMachineBusy: boolean;
};

type Leader = { readonly node: ClusterNode; readonly term: number };

/** How long a change of leader may take to show: the others may suspect the leader only some time after a pause. */
const settleMs = 4_000;
const longPauseMs = 500;

export async function watchCluster(cluster: Cluster, folder: string) {
  let leader = await findLeader(cluster);
  let client = await startSecondClient(leader.node);
  const clients = [client];
  const sent: (Omit<Measured, "pauseMs" | "workedMs" | "waitMs" | "refusals"> & {
    readonly to: ClusterNode;
  })[] = [];

  async function measure(call: LargeCall, count: number): Promise<void> {
    const body = call.body();
    const { node, term } = leader;
    const [beganMs, waitedMs] = [Date.now(), waitedForProcessor(node)];
    const requests = Array.from({ length: count }, () => send(node.url, call, body));
    const answers = [...new Set(await Promise.all(requests))];
    const tookMs = Date.now() - beganMs;
    const wasMachineBusy = waitedForProcessor(node) - waitedMs > tookMs / 2;
    if (longestPause(node, beganMs, tookMs).pauseMs > longPauseMs) await delay(settleMs);
    leader = await findLeader(cluster);
    const changedLeader = leader.term !== term;
    const { target, shape } = call;
    const seen = { answers, beganMs, tookMs, changedLeader, wasMachineBusy };
    sent.push({ call: { target, shape }, count, to: node, ...seen });
    if (leader.node.url === node.url) return;
    client.process.disconnect();
    client = await startSecondClient(leader.node);
    clients.push(client);
  }

  function longestPause(node: ClusterNode, beganMs: number, tookMs: number) {
    const pauses = readPauses(getPausesFile(folder, node.name)).filter(({ endedMs, pauseMs }) =>
      overlap(endedMs - pauseMs, pauseMs, beganMs, tookMs),
    );
    return {
      pauseMs: Math.max(0, ...pauses.map(({ pauseMs }) => pauseMs)),
      workedMs: Math.max(0, ...pauses.map(({ workedMs }) => workedMs)),
    };
  }

  return {
    leaderUrl: () => leader.node.url,
    measure,
    async end(): Promise<readonly Measured[]> {
      // Wait for puts in progress.
      await delay(settleMs);
      client.process.disconnect();
      const puts = clients.flatMap((each) => each.puts);
      return sent.map(({ to, ...each }) => {
        const { beganMs, tookMs } = each;
        const { pauseMs, workedMs } = longestPause(to, beganMs, tookMs);
        const overlapping = puts.filter((put) => overlap(put.beganMs, put.tookMs, beganMs, tookMs));
        const waitMs = Math.max(0, ...overlapping.map((put) => put.tookMs));
        const refusals = overlapping.flatMap(({ refusal }) => refusal ?? []);
        return { ...each, pauseMs, workedMs, waitMs, refusals };
      });
    },
  };
}

function overlap(aMs: number, aTookMs: number, bMs: number, bTookMs: number): boolean {
  return aMs < bMs + bTookMs && bMs < aMs + aTookMs;
}

type Client = { readonly process: ChildProcess; readonly puts: readonly PutReport[] };

/** Starts a second client. Resolves after its first put. */
async function startSecondClient({ url }: ClusterNode): Promise<Client> {
  const puts: PutReport[] = [];
  const child = fork(secondClient, [url], { execArgv: [] });
  child.on("message", (put: PutReport) => void puts.push(put));
  await once(child, "message");
  return { process: child, puts };
}

/**
 * How long the main thread has waited for a processor, in milliseconds. Only Linux reports this (proc(5)); elsewhere
 * it is 0.
 */
function waitedForProcessor(node: ClusterNode): number {
  const pid = node.pid();
  try {
    const [, waitedNs] = readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8").split(" ");
    return Number(waitedNs) / 1e6;
  } catch {
    return 0;
  }
}

function readPauses(file: string) {
  const lines = readFileSync(file, "utf8").trim().split("\n");
  return lines.map((line) => {
    const [endedMs = 0, pauseMs = 0, workedMs = 0] = line.split(" ").map(Number);
    return { endedMs, pauseMs, workedMs };
  });
}

const pollIntervalMs = 50;

/** The leader in the newest term that a node knows. Waits until there is one. */
async function findLeader({ nodes }: Cluster): Promise<Leader> {
  for (;;) {
    const known = await Promise.all(nodes.map(fetchStatus));
    const term = Math.max(...known.map((status) => status?.term ?? 0));
    const at = known.findIndex((status) => status?.role === "leader" && status.term === term);
    const node = nodes[at];
    if (node !== undefined) return { node, term };
    await delay(pollIntervalMs);
  }
}

async function fetchStatus({ url }: ClusterNode): Promise<Status | null> {
  try {
    const response = await fetch(`${url}/status`, { signal: AbortSignal.timeout(5_000) });
    return (await response.json()) as Status;
  } catch {
    return null;
  }
}
