/** Decides which replicas to start and stop next, until the wanted state is reached. Pure. */
import type { Deployment, PreviousVersion, Replica } from "./tables.ts";

export type RolloutStep = {
  /** How many more replicas to start, as far as there is room. */
  readonly start: number;
  /** How many more of the former version to start, because it has to serve until the new one can. */
  readonly restore: number;
  readonly stop: readonly Replica[];
  /** A replica that has to end before more are started, but may still run; null if there is none. */
  readonly mayRun: Replica | null;
};

type RolloutContext = {
  /** The last other version that was healthy; null if there was none. */
  readonly former: PreviousVersion | null;
  /** Members that are about to leave. Their replicas are replaced like those of an old version. */
  readonly departing: readonly string[];
  /** false if no more replicas can be placed. Then, without `maxUnavailable`, one of the old ones makes room. */
  readonly hasRoom?: boolean;
};

/**
 * An update starts one new replica, waits until it is healthy, stops an old one, and so on. So a new image that never
 * gets healthy costs at most `maxUnavailable` of the old ones, which are kept alive meanwhile.
 *
 * @param replicas all that may still run
 */
export function nextStep(
  { spec, generation, image, wasHealthy }: Deployment,
  replicas: readonly Replica[],
  { former, departing, hasRoom = true }: RolloutContext,
): RolloutStep {
  const wanted = replicas.filter((each) => each.wanted);
  const isCurrent = (each: Replica) =>
    each.generation === generation && (!departing.includes(each.member) || isDone(each, spec));
  const [current, old] = [wanted.filter(isCurrent), wanted.filter((each) => !isCurrent(each))];
  const worstFirst = sortWorstFirst(spec);
  const surplus = worstFirst(current).slice(0, Math.max(0, current.length - spec.replicas));
  const missing = image === null ? 0 : Math.max(0, spec.replicas - current.length);
  // A task that was replaced is not started again.
  const keepsPreviousVersion = !wasHealthy && former?.spec.policy.restart === "always";
  const previousCount = keepsPreviousVersion ? Math.min(former.spec.replicas, spec.replicas) : 0;
  if (spec.policy.atMostOnce) {
    const stop = image === null ? surplus : [...old, ...surplus];
    const restore = image === null && replicas.length === 0 ? previousCount : 0;
    if (missing === 0 || replicas.length === 0) {
      return { start: missing, restore, stop, mayRun: null };
    }
    const mayRun = replicas.find(({ state }) => state === "lost") ?? null;
    return { start: 0, restore: 0, stop, mayRun };
  }
  // Until their replacement's image is known, the old ones are all there is.
  const maxUnavailable = image === null ? 0 : (spec.update.maxUnavailable ?? (hasRoom ? 0 : 1));
  const availableMin = Math.max(0, spec.replicas - maxUnavailable);
  // A proven replica that is briefly unhealthy is worth more than a new one that never was healthy.
  const proven = [former?.generation, ...(wasHealthy ? [generation] : [])];
  const isUseful = (each: Replica) => each.state === "healthy" || proven.includes(each.generation);
  const useful = old.filter(isUseful);
  const useless = image === null && spec.replicas > 0 ? [] : old.filter((each) => !isUseful(each));
  const healthyCount = current.filter((each) => isHealthyOrDone(each, spec)).length;
  const serving = useful.length + Math.min(healthyCount, spec.replicas);
  const spare = worstFirst(useful).slice(0, Math.max(0, serving - availableMin));
  const restore = Math.max(0, Math.min(previousCount, availableMin) - serving);
  const left = wanted.length - surplus.length - useless.length - spare.length;
  const start = Math.max(0, Math.min(missing, spec.replicas + 1 - left - restore));
  return { start, restore, stop: [...surplus, ...useless, ...spare], mayRun: null };
}

type RunState = Pick<Replica, "state" | "exitCode">;
type Policy = { readonly policy: Pick<Deployment["spec"]["policy"], "restart"> };

/** It ended successfully, and its policy does not restart it. */
export const isDone = ({ state, exitCode }: RunState, { policy }: Policy): boolean =>
  state === "exited" && exitCode === 0 && policy.restart !== "always";

/** Whether the replica is in the state that its owner wants. */
export const isHealthyOrDone = (replica: RunState, spec: Policy): boolean =>
  replica.state === "healthy" || isDone(replica, spec);

const sortWorstFirst = (spec: Policy) => (replicas: readonly Replica[]) =>
  // Among equals the newest comes first, because older ones are better proven.
  [...replicas].sort(
    (a, b) =>
      Number(isHealthyOrDone(a, spec)) - Number(isHealthyOrDone(b, spec)) || b.sinceMs - a.sinceMs,
  );
