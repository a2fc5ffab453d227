/**
 * Observes a cluster before a fault. Targets and expectations follow from this observation, so a slow response or an
 * election in progress must not be taken for a missing member or leader.
 */
import { setTimeout as delay } from "node:timers/promises";
import { isHampered, leaderIn, type Observation } from "../observation.ts";

export type Patience = { readonly looksMax: number; readonly pauseMs: number };

/** About five seconds, and longer on a machine where looking is slow. */
const defaultPatience: Patience = { looksMax: 20, pauseMs: 250 };

/** Looks again while something is wrong that no earlier fault explains. Returns the last observation. */
export async function observeStartingState(
  look: () => Promise<Observation>,
  { looksMax, pauseMs }: Patience = defaultPatience,
): Promise<Observation> {
  let observation = await look();
  // A stopped chain and a slow one look the same at first.
  if (observation.head === null) observation = await look();
  for (let looks = 1; looks < looksMax && mayRecover(observation); looks++) {
    await delay(pauseMs);
    observation = await look();
  }
  return observation;
}

function mayRecover({ nodes, head }: Observation): boolean {
  const intact = nodes.filter((node) => node.process === "runs" && !isHampered(node));
  if (intact.some(({ status }) => status === null)) return true;
  if (intact.length * 2 <= nodes.length) return false;
  // Nobody is elected without the chain.
  if (leaderIn(nodes) === null) return head !== null;
  return intact.some(({ trouble }) => trouble !== null);
}
