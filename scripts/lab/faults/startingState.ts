/**
 * Observes a cluster before a fault. The fault's targets and the expected state are derived from this observation, so a
 * slow response or an election in progress must not be mistaken for a missing member or leader.
 */
import { setTimeout as delay } from "node:timers/promises";
import { findLeader, isImpaired, type Observation } from "../../local/observation.ts";

export type RetryOptions = { readonly attemptsMax: number; readonly pauseMs: number };

/** About five seconds, and longer on a machine where observing is slow. */
const defaultRetryOptions: RetryOptions = { attemptsMax: 20, pauseMs: 250 };

/** Repeats the observation while it shows a problem that no earlier fault explains. Returns the last observation. */
export async function observeStartingState(
  observe: () => Promise<Observation>,
  { attemptsMax, pauseMs }: RetryOptions = defaultRetryOptions,
): Promise<Observation> {
  let observation = await observe();
  // A stopped chain and a slow one look the same at first.
  if (observation.head === null) observation = await observe();
  for (let attempts = 1; attempts < attemptsMax && mayRecover(observation); attempts++) {
    await delay(pauseMs);
    observation = await observe();
  }
  return observation;
}

function mayRecover({ nodes }: Observation): boolean {
  const intact = nodes.filter((node) => node.process === "runs" && !isImpaired(node));
  if (intact.some(({ status }) => status === null)) return true;
  if (intact.length * 2 <= nodes.length) return false;
  if (findLeader(nodes) === null) return true;
  return intact.some(({ trouble }) => trouble !== null);
}
