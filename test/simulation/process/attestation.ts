/**
 * Boots that attestation refuses: the contract no longer lists their software, or their platform is outdated. Each
 * process reaches its own verdicts, the next time it judges.
 */
import type { BootKey } from "../../../node/src/consensus/state/ids.ts";
import type { Random } from "../../../scripts/lib/random.ts";
import type { Fault, Target } from "../faults/plan.ts";
import type { Host } from "../world/host.ts";
import type { World } from "../world/world.ts";
import type { Process } from "./process.ts";

/** Number of heartbeats between two updates of a process's verdicts. */
export const verdictHeartbeats = 8;

/** Used in some of the runs in which members change, because refused members may be removed. */
export function drawRefusals(draw: {
  readonly random: Random;
  readonly memberCount: number;
  readonly siteCount: number;
  readonly heartbeatMs: number;
  readonly faultsMs: number;
}): readonly Fault[] {
  const { random, memberCount, siteCount, heartbeatMs, faultsMs } = draw;
  if (siteCount === memberCount || !random.chance(0.5)) return [];
  const meanGapMs = random.pick([60, 200]) * heartbeatMs;
  const faults: Fault[] = [];
  let atMs = 40 * heartbeatMs;
  while (atMs < faultsMs) {
    const target: Target = random.chance(0.4) ? "leader" : random.integer(0, siteCount - 1);
    const forMs = random.pick([10, 40, 150]) * heartbeatMs * (0.5 + random.float());
    faults.push({ kind: "refuse", atMs, target, forMs });
    atMs += -Math.log(1 - random.float()) * meanGapMs;
  }
  return faults;
}

/** Refuses all boots that run there now. A boot that starts later runs allowed software. */
export function refuse({ refused }: World, host: Host): () => void {
  const boots = host.processes.map(({ boot }) => boot.bootKey);
  for (const bootKey of boots) refused.set(bootKey, (refused.get(bootKey) ?? 0) + 1);
  return () => {
    for (const bootKey of boots) refused.set(bootKey, (refused.get(bootKey) ?? 1) - 1);
  };
}

/** True if the leader may remove it at any moment. */
export function isRefused({ refused }: World, { processes }: Host): boolean {
  return processes.some(({ boot }) => (refused.get(boot.bootKey) ?? 0) > 0);
}

/** To be called regularly: the process updates its verdicts. */
export function updateVerdicts({ refused }: World, process: Process): void {
  const now = [...refused].flatMap(([bootKey, times]) => (times > 0 ? [bootKey] : []));
  const known = process.replica().refusedBoots;
  if (known.size === now.length && now.every((bootKey) => known.has(bootKey))) return;
  process.input({ kind: "attested", refusedBoots: now });
}

/** Whether the two would keep a channel, judged only by their verdicts. */
export function acceptEachOther(one: Process, other: Process): boolean {
  const refuses = (by: Process, key: BootKey) => by.replica().refusedBoots.has(key);
  return !refuses(one, other.boot.bootKey) && !refuses(other, one.boot.bootKey);
}
