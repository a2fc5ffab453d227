/** Decides which replicas to start and stop next in order to reach the desired state. It has no side effects. */
import type { Deployment, PreviousVersion, Replica } from "./tables.ts";

export type RolloutStep = {
  /** How many more replicas to start, if there is room for them. */
  readonly start: number;
  /**
   * How many replicas of the previous version to start, because that version has to serve until the new version is
   * healthy.
   */
  readonly restore: number;
  readonly stop: readonly Replica[];
  /** A replica that may still be running, and has to stop before more replicas start; null if there is none. */
  readonly possiblyRunning: Replica | null;
};

type RolloutContext = {
  /** The last other version that was healthy; null if there was none. */
  readonly rollbackVersion: PreviousVersion | null;
  /** Members that are about to leave. Their replicas are replaced like those of an old version. */
  readonly departing: readonly string[];
  /**
   * false if no more replicas can be placed. In that case, if `maxUnavailable` is not set, one old replica is stopped
   * to make room.
   */
  readonly hasRoom?: boolean;
};

/**
 * A rolling update starts one new replica, waits until it is healthy, stops an old replica, and repeats. So a new image
 * that never becomes healthy takes down at most `maxUnavailable` old replicas. The remaining old replicas are kept
 * running.
 *
 * @param replicas all replicas that may still be running
 */
export function nextStep(
  { spec, generation, image, wasHealthy }: Deployment,
  replicas: readonly Replica[],
  { rollbackVersion, departing, hasRoom = true }: RolloutContext,
): RolloutStep {
  const wanted = replicas.filter((candidate) => candidate.wanted);
  const isCurrent = (candidate: Replica) =>
    candidate.generation === generation &&
    (!departing.includes(candidate.member) || isDone(candidate, spec));
  const [current, old] = [
    wanted.filter(isCurrent),
    wanted.filter((candidate) => !isCurrent(candidate)),
  ];
  const worstFirst = sortWorstFirst(spec);
  const surplus = worstFirst(current).slice(0, Math.max(0, current.length - spec.replicas));
  const missingCount = image === null ? 0 : Math.max(0, spec.replicas - current.length);
  // Only a version that always restarts is restored. A one-off task that was replaced is not started again.
  const keepsPreviousVersion = !wasHealthy && rollbackVersion?.spec.policy.restart === "always";
  const previousCount = keepsPreviousVersion
    ? Math.min(rollbackVersion.spec.replicas, spec.replicas)
    : 0;
  if (spec.policy.atMostOnce) {
    const stop = image === null ? surplus : [...old, ...surplus];
    const restore = image === null && replicas.length === 0 ? previousCount : 0;
    if (missingCount === 0 || replicas.length === 0) {
      return { start: missingCount, restore, stop, possiblyRunning: null };
    }
    const possiblyRunning = replicas.find(({ state }) => state === "lost") ?? null;
    return { start: 0, restore: 0, stop, possiblyRunning };
  }
  // Until the new image is resolved, no replacement can start, so no old replica may be stopped.
  const maxUnavailable = image === null ? 0 : (spec.update.maxUnavailable ?? (hasRoom ? 0 : 1));
  const availableMin = Math.max(0, spec.replicas - maxUnavailable);
  // Prefer a temporarily unhealthy replica of a version that has been healthy to a replica of a version that never was.
  const provenGenerations = [rollbackVersion?.generation, ...(wasHealthy ? [generation] : [])];
  const isUseful = (candidate: Replica) =>
    candidate.state === "healthy" || provenGenerations.includes(candidate.generation);
  const usefulOld = old.filter(isUseful);
  const uselessOld =
    image === null && spec.replicas > 0 ? [] : old.filter((candidate) => !isUseful(candidate));
  const healthyCount = current.filter((candidate) => isHealthyOrDone(candidate, spec)).length;
  const servingCount = usefulOld.length + Math.min(healthyCount, spec.replicas);
  const spareOld = worstFirst(usefulOld).slice(0, Math.max(0, servingCount - availableMin));
  const restore = Math.max(0, Math.min(previousCount, availableMin) - servingCount);
  const remainingCount = wanted.length - surplus.length - uselessOld.length - spareOld.length;
  const start = Math.max(0, Math.min(missingCount, spec.replicas + 1 - remainingCount - restore));
  return { start, restore, stop: [...surplus, ...uselessOld, ...spareOld], possiblyRunning: null };
}

type RunState = Pick<Replica, "state" | "exitCode">;
type Policy = { readonly policy: Pick<Deployment["spec"]["policy"], "restart"> };

/** Whether the replica exited successfully, and its policy does not restart it. */
export const isDone = ({ state, exitCode }: RunState, { policy }: Policy): boolean =>
  state === "exited" && exitCode === 0 && policy.restart !== "always";

/** Whether the replica is in the state that its owner wants. */
export const isHealthyOrDone = (replica: RunState, spec: Policy): boolean =>
  replica.state === "healthy" || isDone(replica, spec);

const sortWorstFirst = (spec: Policy) => (replicas: readonly Replica[]) =>
  // On a tie, the newest replica comes first, because older replicas have been stable for longer.
  [...replicas].sort(
    (a, b) =>
      Number(isHealthyOrDone(a, spec)) - Number(isHealthyOrDone(b, spec)) || b.sinceMs - a.sinceMs,
  );
