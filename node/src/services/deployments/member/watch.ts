/** Watches a replica's container while it runs. */
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../../errors.ts";
import type { Health } from "../spec.ts";
import type { Replica, State } from "../tables.ts";
import {
  addressIn,
  type Container,
  endOf,
  inspectContainer,
  urlsOf,
  type WorkloadHost,
} from "./containers.ts";
import { checkOf } from "./health.ts";

export type ReplicaReport = Pick<Replica, "state" | "reason" | "exitCode" | "restarts" | "urls">;
type Watching = {
  readonly workloadHost: WorkloadHost;
  /** Aborted when the replica is to end. */
  readonly signal: AbortSignal;
  say(state: State, details?: Partial<ReplicaReport>): void;
};

const lookMs = 1_000;
/** The engine reports the container's end, so nobody has to poll. */
const restMs = 3_600_000;

/** @param health null: a running container is healthy @returns what was wrong with it; null if it ended by itself */
export async function watch(
  { workloadHost, signal, say }: Watching,
  health: Health | null,
  container: Container,
): Promise<string | null> {
  const { id } = container;
  const urls = urlsOf(workloadHost, container);
  const addressOf = (port: number) => addressIn(workloadHost, container, port);
  const check =
    health && checkOf(health, { engine: workloadHost.engine, container: id, addressOf });
  const beganMs = performance.now();
  say("starting", { urls });
  let [waitMs, failures, wasWell] = [lookMs, 0, false];
  for (let ending = endOf(workloadHost, id); ; waitMs = health?.everyMs ?? restMs) {
    const hasEnded = await Promise.race([
      ending.then(() => true),
      pause(waitMs, false, { signal }),
    ]);
    if (hasEnded) {
      if ((await inspectContainer(workloadHost, id))?.isRunning !== true) return null;
      // Only the engine was away.
      ending = endOf(workloadHost, id);
    }
    if (health === null || check === null) {
      // A container that ends at once was never healthy.
      say("healthy", { urls });
      continue;
    }
    const problem = await check(signal).then(() => null, reasonOf);
    signal.throwIfAborted();
    if (problem === null) {
      [failures, wasWell] = [0, true];
      say("healthy", { urls });
    } else if (wasWell || performance.now() - beganMs >= health.startMs) {
      failures += 1;
      say("unhealthy", { reason: problem, urls });
      if (failures >= health.failuresMax) return `it is unhealthy: ${problem}`;
    } else say("starting", { reason: `not healthy yet: ${problem}`, urls });
  }
}
