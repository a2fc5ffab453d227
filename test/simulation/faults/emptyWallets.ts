/** Wallets without funds: the member's transactions are lost, and its replica is told so when it reads the chain. */
import type { Random } from "../../../scripts/lib/random.ts";
import type { Process } from "../process/process.ts";
import type { World } from "../world/world.ts";
import type { Fault, Target } from "./plan.ts";

/** Used in some of the runs. A power cut often follows, because only a cold start depends on one member's wallet. */
export function drawEmptyWallets(draw: {
  readonly random: Random;
  readonly siteCount: number;
  readonly heartbeatMs: number;
  readonly faultsMs: number;
}): readonly Fault[] {
  const { random, siteCount, heartbeatMs, faultsMs } = draw;
  if (!random.chance(0.2)) return [];
  const meanGapMs = random.pick([60, 300]) * heartbeatMs;
  const faults: Fault[] = [];
  let atMs = 40 * heartbeatMs;
  while (atMs < faultsMs) {
    const target: Target = random.chance(0.5) ? "leader" : random.integer(0, siteCount - 1);
    const forMs = random.pick([40, 150, 600]) * heartbeatMs * (0.5 + random.float());
    faults.push({ kind: "empty-wallet", atMs, target, forMs });
    if (random.chance(0.3)) {
      const powerCut = { spared: [], downMs: 10 * heartbeatMs, lostDisk: null };
      faults.push({ ...powerCut, kind: "crash-all", atMs: atMs + heartbeatMs });
    }
    atMs += -Math.log(1 - random.float()) * meanGapMs;
  }
  return faults;
}

export function checkBalance({ hosts }: World, process: Process): void {
  const cannotPay = hosts[process.site]?.isWalletEmpty === true;
  if (cannotPay !== process.replica().cannotPay)
    process.input({ kind: "balance-checked", cannotPay });
}
