/** Which runs have attestation, and the faults that it adds to them. */
import { createRandom, type Random } from "../../../scripts/lib/random.ts";
import { drawFault, type Fault } from "../faults/plan.ts";
import type { Scenario } from "../scenarioType.ts";

/** Blocks and reads are at most this far apart by attestation's clock. */
const intervalMsMax = 60_000;

/**
 * Adds attestation to every second run. The others keep channels and stored views without conditions, because the log
 * must be safe even if attestation stops nobody.
 */
export function drawAttestation(scenario: Scenario): Scenario {
  const { seed, blockMs, heartbeatMs, faultsMs } = scenario;
  const random = createRandom(seed).fork(71);
  if (random.chance(0.5)) return scenario;
  const clockRateMax = intervalMsMax / Math.max(blockMs, 5 * heartbeatMs);
  const attestation = {
    clockRate: Math.min(random.pick([1, 12, 120]), clockRateMax),
    deviceCount: random.pick([1, 3, 3]),
  };
  const added = Array.from({ length: random.integer(0, 2) }, () => drawRestarts(scenario, random))
    .flat()
    .filter(({ atMs }) => atMs < faultsMs);
  const faults = [...scenario.faults, ...added].sort((a, b) => a.atMs - b.atMs);
  return { ...scenario, attestation, faults };
}

/** Only a new boot is verified, so faults of endpoints are drawn together with restarts. */
function drawRestarts(scenario: Scenario, random: Random): readonly Fault[] {
  const { siteCount, heartbeatMs, faultsMs } = scenario;
  const draw = { ...scenario, random, mayLoseOne: false };
  const forMs = random.pick([100, 600]) * heartbeatMs;
  const kinds = ["endpoint-away", "endpoint-stuck", "endpoint-flaps", "endpoint-lags"] as const;
  const faults: Fault[] = [];
  let atMs = faultsMs * (0.3 + 0.6 * random.float());
  function breakEndpoint(kind: (typeof kinds)[number], target: number): void {
    const fault = drawFault(kind, atMs, draw);
    if (fault.kind === kind) faults.push({ ...fault, target, forMs });
  }
  const isOutage = random.chance(0.4);
  for (let site = 0; site < siteCount; site += 1) {
    if (isOutage) breakEndpoint("endpoint-away", site);
    else if (random.chance(0.5)) breakEndpoint(random.pick(kinds), site);
  }
  // This leaves a stuck endpoint on blocks that the chain has dropped.
  if (random.chance(0.2)) faults.push(drawFault("reorganise", atMs, draw));
  for (let left = random.integer(1, 3); left > 0; left -= 1) {
    const target = random.integer(0, siteCount - 1);
    atMs += (forMs / 8) * random.float() ** 2;
    faults.push({ kind: "crash", atMs, target, afterEffects: 0, downMs: 1, disk: "kept" });
    atMs += 10 * heartbeatMs;
    if (isOutage && random.chance(0.5)) breakEndpoint("endpoint-flaps", target);
  }
  return faults;
}
