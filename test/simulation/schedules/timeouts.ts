/** How long members wait for one another, and for the chain. */
import { checkMajorityServes } from "../minority.ts";
import { Violation } from "../oracle/violation.ts";
import type { SetStage } from "../stage.ts";

/** The leader still hears one other member. Neither of the two can continue to lead. */
export function leaderInMinority(set: SetStage): void {
  const stage = set(5, { blockMs: 500 });
  const { world } = stage;
  stage.part([0, 1], [2, 3, 4]);
  checkMajorityServes(world, world.hosts.slice(0, 2), 100);
  world.network.heal();
  stage.untilWell();
}

/** Replacing the first leader would only cost time, because another one needs new confirmations. */
export function genesisOnSlowChain(set: SetStage): void {
  const { chain } = set(3, { blockMs: 12_000, confirmations: 2 }).world;
  const { mandate } = chain.head();
  if (mandate === 1) return;
  throw new Violation("a healthy leader is not deposed", `it took ${mandate} mandates to begin`);
}
