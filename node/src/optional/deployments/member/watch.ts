/** Watches a replica's container while it runs. */
import { setTimeout as pause } from "node:timers/promises";
import { getErrorMessage } from "../../../errors.ts";
import { createPortFinder } from "../project/listeningPorts.ts";
import type { Template } from "../spec.ts";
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
import { fetchImageCheck, type TimedHealth } from "./image.ts";

export type ReplicaReport = Pick<
  Replica,
  "state" | "reason" | "exitCode" | "restarts" | "urls" | "listening" | "hasImageCheck"
>;
type WatchContext = {
  readonly workloadHost: WorkloadHost;
  /** Aborted when the replica should stop. */
  readonly signal: AbortSignal;
  setState(state: State, details?: Partial<ReplicaReport>): void;
};

const firstCheckMs = 1_000;
/** The wait if there is no health check. The engine reports when the container exits, so no polling is needed. */
const idleWaitMs = 3_600_000;
const noImageCheck = "its image has no HEALTHCHECK, so it counts as healthy while it runs";

/**
 * @param template null if it is no longer stored. Without a health check, any running container counts as healthy
 * @param note something that the owner should know, even if the replica is healthy
 * @returns why the container is unhealthy; null if it exited by itself
 */
export async function watchContainer(
  { workloadHost, signal, setState }: WatchContext,
  template: Template | null,
  container: Container,
  note: string | null,
): Promise<string | null> {
  const { engine } = workloadHost;
  const declared = template?.health ?? null;
  const isImageKind = declared?.kind === "image";
  const health = isImageKind ? await fetchImageCheck(engine, container.image, declared) : declared;
  const notes = [note ?? [], isImageKind && health === null ? noImageCheck : []].flat();
  let current: Partial<ReplicaReport> & { state: State } = {
    state: "starting",
    urls: listContainerUrls(workloadHost, container),
    ...(isImageKind && { hasImageCheck: health !== null }),
  };
  const ended = new AbortController();
  function report(changes: Partial<ReplicaReport>): void {
    current = { ...current, ...changes };
    if (!ended.signal.aborted) setState(current.state, current);
  }
  const portFinder =
    template?.hostNames &&
    createPortFinder(
      { engine, container: container.id },
      [...(template.expose ?? []), ...container.exposedPorts],
      (listening) => report({ listening: [...listening] }),
    );
  report({});
  void portFinder?.follow(ended.signal);
  try {
    return await checkUntilExit(
      { workloadHost, signal },
      health,
      container,
      async (state, problem) => {
        // Services that wait for this one start as soon as it is healthy, so its ports must be known by then.
        if (state === "healthy" && current.state !== "healthy") await portFinder?.refresh();
        report({ state, reason: [problem ?? [], notes].flat().join("; ") || null });
      },
    );
  } finally {
    ended.abort();
  }
}

async function checkUntilExit(
  { workloadHost, signal }: Omit<WatchContext, "setState">,
  health: TimedHealth | null,
  container: Container,
  report: (state: State, problem: string | null) => Promise<void>,
): Promise<string | null> {
  const { id } = container;
  const findAddress = (port: number) => findPortAddress(workloadHost, container, port);
  const check =
    health &&
    createHealthCheck(health, { engine: workloadHost.engine, container: id, findAddress });
  const startedMs = performance.now();
  let [waitMs, failures, wasHealthy] = [firstCheckMs, 0, false];
  const isStarting = () => !wasHealthy && performance.now() - startedMs < (health?.startMs ?? 0);
  for (
    let containerExit = waitForExit(workloadHost, id);
    ;
    waitMs = (isStarting() ? health?.startEveryMs : null) ?? health?.everyMs ?? idleWaitMs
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
      await report("healthy", null);
      continue;
    }
    const problem = await check(signal).then(() => null, getErrorMessage);
    signal.throwIfAborted();
    if (problem === null) {
      [failures, wasHealthy] = [0, true];
      await report("healthy", null);
    } else if (isStarting()) await report("starting", `not healthy yet: ${problem}`);
    else {
      failures += 1;
      await report("unhealthy", problem);
      if (failures >= health.failuresMax) return `it is unhealthy: ${problem}`;
    }
  }
}
