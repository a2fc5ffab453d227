/** Watches a replica's container while it runs. */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../../errors.ts";
import type { DeclaredHealth } from "../spec.ts";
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
  /** Aborted when the replica should stop. */
  readonly signal: AbortSignal;
  setState(state: State, details?: Partial<ReplicaReport>): void;
};

const firstCheckMs = 1_000;
/** The wait if there is no health check. The engine reports when the container exits, so no polling is needed. */
const idleWaitMs = 3_600_000;

/**
 * @param health the health check; if null, any running container counts as healthy
 * @returns why the container is unhealthy; null if it exited by itself
 */
export async function watchContainer(
  { workloadHost, signal, setState }: WatchContext,
  declared: DeclaredHealth | null,
  container: Container,
): Promise<string | null> {
  const health = declared?.kind === "image" ? null : declared;
  const { id } = container;
  const urls = listContainerUrls(workloadHost, container);
  const findAddress = (port: number) => findPortAddress(workloadHost, container, port);
  const check =
    health &&
    createHealthCheck(health, {
      engine: workloadHost.engine,
      container: id,
      findAddress,
    });
  const startedMs = performance.now();
  setState("starting", { urls });
  let [waitMs, failures, wasHealthy] = [firstCheckMs, 0, false];
  for (
    let containerExit = waitForExit(workloadHost, id);
    ;
    waitMs = health?.everyMs ?? idleWaitMs
  ) {
    const hasExited = await Promise.race([
      containerExit.then(() => true),
      pause(waitMs, false, { signal }),
    ]);
    if (hasExited) {
      if ((await inspectContainer(workloadHost, id))?.isRunning !== true) return null;
      // The container still runs: only the engine was unreachable.
      containerExit = waitForExit(workloadHost, id);
    }
    if (health === null || check === null) {
      // Report healthy only after the first wait, so that a container that exits immediately never counts as healthy.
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
