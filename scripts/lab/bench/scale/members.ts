/** Restarts and adds members, and reads the CPU and memory usage of their processes. */
import { setTimeout as delay } from "node:timers/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { rangeRequest, rangeResponse } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { describeError } from "../../../lib/failure.ts";
import { readProcessUsage, type Usage } from "../../../lib/usage.ts";
import { pollUntil } from "../../../lib/wait.ts";
import { openChannel } from "../load/etcd/channel.ts";
import { paths } from "../load/etcd/operations.ts";
import type { BenchSystem, GrowableBenchSystem } from "../subject.ts";
import { readUsages } from "../throughput.ts";
import { keyAt } from "./dataset.ts";

/** The time from the start of a member's process until it serves requests. */
export type StartCost = { readonly wallSeconds: number; readonly cpuSeconds: number };

const serveTimeoutMs = 600_000;
const leaderTimeoutMs = 60_000;
/** A member may leave a read unanswered if it arrived too early, so a new read is sent after this time. */
const readTimeoutMs = 1_000;
const readPauseMs = 50;
const sampleEveryMs = 100;
/** A member is idle if it uses less than `share` of a core for `forMs`. */
const idleThreshold = { share: 0.1, forMs: 1_000, timeoutMs: 60_000 };
/** A system has finished its deferred work once no member uses more than `share` of a core for `forMs`. */
const quiet = { share: 0.15, forMs: 200, timeoutMs: 10_000 };

/** @returns the position of the leader, once there is one */
export async function awaitLeader(system: BenchSystem, signal?: AbortSignal): Promise<number> {
  let leader = -1;
  let lastError = "";
  const isKnown = async () => {
    signal?.throwIfAborted();
    leader = await system.leader().catch((error: unknown) => {
      lastError = `: ${describeError(error)}`;
      return -1;
    });
    return leader >= 0;
  };
  if (await pollUntil(isKnown, leaderTimeoutMs)) return leader;
  throw new Error(`${system.name} has no leader after ${leaderTimeoutMs / 1_000} s${lastError}`);
}

export async function waitUntilQuiet(system: BenchSystem): Promise<void> {
  const isQuiet = async () => (await measureBusiestCpuShare(system, quiet.forMs)) <= quiet.share;
  await pollUntil(isQuiet, quiet.timeoutMs);
}

/** Starts a member that was killed. */
export async function restartMember(system: BenchSystem, position: number): Promise<StartCost> {
  await system.restart(position);
  return waitUntilServing(system, position);
}

export async function addMember(system: GrowableBenchSystem): Promise<StartCost> {
  await system.addMember();
  return waitUntilServing(system, system.members.length - 1);
}

/** Waits until the member answers a linearizable read of a loaded key, and takes part in the cluster. */
export async function waitUntilServing(system: BenchSystem, position: number): Promise<StartCost> {
  const startedMs = performance.now();
  while (!(await servesRead(system.urls[position] ?? ""))) {
    readUsage(system, position);
    if (performance.now() - startedMs > serveTimeoutMs) {
      throw new Error(
        `${system.members[position]?.name} serves no read after ${serveTimeoutMs / 1_000} s`,
      );
    }
    await delay(readPauseMs);
  }
  await system.ready(position);
  const wallSeconds = (performance.now() - startedMs) / 1_000;
  return { wallSeconds, cpuSeconds: readUsage(system, position).cpuSeconds };
}

async function servesRead(url: string): Promise<boolean> {
  const channel = openChannel(new URL(url), paths.range, readTimeoutMs);
  const request = encode(rangeRequest, create(rangeRequest, { key: keyAt(0) }));
  const response = await channel.call(request).catch(() => null);
  channel.close();
  return response !== null && decode(rangeResponse, response).kvs.length === 1;
}

/**
 * Waits until all members have finished their background work, such as building the Merkle tree.
 *
 * @returns false if a member is still busy after a minute
 */
export function becomesIdle(system: BenchSystem): Promise<boolean> {
  const isIdle = async () =>
    (await measureBusiestCpuShare(system, idleThreshold.forMs)) < idleThreshold.share;
  return pollUntil(isIdle, idleThreshold.timeoutMs);
}

/** @returns the share of a core that the busiest member takes during the next `durationMs` */
export async function measureBusiestCpuShare(
  system: BenchSystem,
  durationMs: number,
): Promise<number> {
  const cpuSeconds = () =>
    system.members.map((_, position) => readUsage(system, position).cpuSeconds);
  const [before, startedMs] = [cpuSeconds(), performance.now()];
  await delay(durationMs);
  const cpuSecondsUsed = cpuSeconds().map((seconds, position) => seconds - (before[position] ?? 0));
  return (1_000 * Math.max(...cpuSecondsUsed)) / (performance.now() - startedMs);
}

/** @returns the peak anonymous memory of any member while `work` ran, in MiB */
export async function measurePeakMemory(
  system: BenchSystem,
  work: () => Promise<void>,
): Promise<number> {
  let peakMiB = 0;
  const sample = () => {
    // A process that is exiting reports no memory usage.
    peakMiB = Math.max(peakMiB, ...readUsages(system).map((usage) => usage?.anonymousMiB || 0));
  };
  const timer = setInterval(sample, sampleEveryMs);
  try {
    await work();
    sample();
    return peakMiB;
  } finally {
    clearInterval(timer);
  }
}

/** @throws Error if the member does not run */
export function readUsage({ members }: BenchSystem, position: number): Usage {
  const member = members[position];
  const usage = member === undefined ? null : readProcessUsage(member);
  if (usage === null) throw new Error(`${member?.name} is not running`);
  return usage;
}
