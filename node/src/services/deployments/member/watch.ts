/** Watches a replica's container while it runs. */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../../errors.ts";
import type { Health } from "../spec.ts";
import type { Replica, State } from "../tables.ts";
import {
  type Container,
  findPortAddress,
  inspectContainer,
  listContainerUrls,
  type WorkloadHost,
  waitForExit,
} from "./containers.ts";
import { createHealthCheck } from "./health.ts";

export type ReplicaReport = Pick<Replica, "state" | "reason" | "exitCode" | "restarts" | "urls">;
type WatchContext = {
  readonly workloadHost: WorkloadHost;
  /** Aborted when the replica is to end. */
  readonly signal: AbortSignal;
  setState(state: State, details?: Partial<ReplicaReport>): void;
};

const firstCheckMs = 1_000;
/** The engine reports the container's end, so nobody has to poll. */
const idleWaitMs = 3_600_000;

/** @param health null: a running container is healthy @returns what was wrong with it; null if it ended by itself */
export async function watch(
  { workloadHost, signal, setState }: WatchContext,
  health: Health | null,
  container: Container,
): Promise<string | null> {
  const { id } = container;
  const urls = listContainerUrls(workloadHost, container);
  const addressOf = (port: number) => findPortAddress(workloadHost, container, port);
  const check =
    health && createHealthCheck(health, { engine: workloadHost.engine, container: id, addressOf });
  const startedMs = performance.now();
  setState("starting", { urls });
  let [waitMs, failures, wasHealthy] = [firstCheckMs, 0, false];
  for (let ending = waitForExit(workloadHost, id); ; waitMs = health?.everyMs ?? idleWaitMs) {
    const hasEnded = await Promise.race([
      ending.then(() => true),
      pause(waitMs, false, { signal }),
    ]);
    if (hasEnded) {
      if ((await inspectContainer(workloadHost, id))?.isRunning !== true) return null;
      // The container still runs: only the engine was unreachable.
      ending = waitForExit(workloadHost, id);
    }
    if (health === null || check === null) {
      // A container that ends at once was never healthy.
      setState("healthy", { urls });
      continue;
    }
    const problem = await check(signal).then(() => null, getErrorMessage);
    signal.throwIfAborted();
    if (problem === null) {
      [failures, wasHealthy] = [0, true];
      setState("healthy", { urls });
    } else if (wasHealthy || performance.now() - startedMs >= health.startMs) {
      failures += 1;
      setState("unhealthy", { reason: problem, urls });
      if (failures >= health.failuresMax) return `it is unhealthy: ${problem}`;
    } else setState("starting", { reason: `not healthy yet: ${problem}`, urls });
  }
}
