/** Takes a healthy cluster through one long outage, and counts the transactions that each member pays for. */
import { createRandom } from "../../../scripts/lib/random.ts";
import { type Stage, setStage } from "../stage.ts";
import { isServing, type ShapeName, shapes } from "./shapes.ts";

export type OutageCost = {
  /** The most that one wallet has paid for. */
  readonly paid: number;
  /** From the repair until a write is acknowledged. */
  readonly recoveryMs: number;
};

/** @throws Violation if the cluster does not recover, or has lost a write */
export function playOutage(shape: ShapeName, seed: number, outageMs: number): OutageCost {
  const random = createRandom(seed).fork(71);
  const size = random.pick<number>(shapes[shape].sizes);
  const stage = setStage(size, {
    seed,
    blockMs: 2_000,
    confirmations: 3,
    chainWaitMs: random.pick([500, 500, 500, null]),
  });
  const { world, heartbeatMs } = stage;
  stage.increment(0, 1);
  stage.run(random.integer(50, 100));
  const countPaid = countPayments(stage);
  const sites = world.hosts
    .map(({ site }) => ({ site, order: random.float() }))
    .sort((a, b) => a.order - b.order)
    .map(({ site }) => site);
  let isOn = true;
  shapes[shape].begin({ stage, random, sites, isOn: () => isOn });
  stage.run(outageMs / heartbeatMs + random.integer(0, 500));
  const paid = countPaid();

  isOn = false;
  world.network.heal();
  world.chain.repair();
  for (const host of world.hosts) host.writeMs = world.scenario.writeMs;
  const repairedMs = world.queue.nowMs();
  stage.until("a leader serves", () => sites.some((site) => isServing(stage, site)), 2_000);
  const recoveryMs = world.queue.nowMs() - repairedMs;
  // A pause or a slow write that began during the outage may not have ended yet.
  stage.run(1_000);
  stage.untilWell();
  stage.expectValue(1, sites);
  return { paid, recoveryMs };
}

/** A node simulates each call first. It pays for those that pass, even if they revert in their block. */
function countPayments({ world: { chain, queue } }: Stage): () => number {
  const paid = new Map<number | null, number>();
  const { send } = chain;
  chain.send = (site, transaction) => {
    if (transaction.call(chain.head(), queue.nowMs()) === null) return;
    paid.set(site, (paid.get(site) ?? 0) + 1);
    send(site, transaction);
  };
  return () => Math.max(0, ...paid.values());
}
