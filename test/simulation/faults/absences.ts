/**
 * Members that stay away until about the time when they are suspended, while others restart, are rolled back or cloned.
 * Faults that are drawn one by one rarely overlap like that.
 */
import { createRandom, type Random } from "../../../scripts/lib/random.ts";
import type { Scenario } from "../scenarioType.ts";
import { drawFault, type Fault, type FaultKind } from "./plan.ts";

const duringAbsence: readonly FaultKind[] = [
  "crash",
  "crash",
  "crash",
  "crash-all",
  "crash-all",
  "clone",
  "copy-disk",
  "reroute",
  "choose-hearers",
  "isolate",
  "step-down",
];

/**
 * Half of the scenarios keep the node's own time for a suspension, which few faults outlast. The others get a short time,
 * and most of those get absences.
 *
 * @param startMs by then the cluster has begun
 */
export function withAbsences(scenario: Scenario, startMs: number): Scenario {
  const { seed, heartbeatMs, memberCount, coldStart } = scenario;
  const random = createRandom(seed).fork(77);
  if (random.chance(0.5)) return scenario;
  const suspendAfterMs = random.pick([10, 15, 30]) * heartbeatMs;
  const impatient = { ...scenario, suspendAfterMs };
  if (memberCount < 3 || coldStart !== "all" || random.chance(0.2)) return impatient;
  const faultsMs = Math.max(scenario.faultsMs, startMs + random.integer(50, 150) * heartbeatMs);
  const longer = { ...impatient, faultsMs };
  // A suspension needs a quorum that serves for a while, so most of the other faults make room.
  const faults = scenario.faults.filter(
    ({ kind }) => kind === "join" || kind === "leave" || random.chance(0.3),
  );
  for (let atMs = startMs; atMs < faultsMs; atMs += random.integer(80, 250) * heartbeatMs)
    faults.push(...drawAbsence(longer, random, atMs));
  const inTime = faults.filter(({ atMs }) => atMs < faultsMs);
  return { ...longer, faults: inTime.sort((a, b) => a.atMs - b.atMs) };
}

function drawAbsence(scenario: Scenario, random: Random, atMs: number): readonly Fault[] {
  const { heartbeatMs, suspendAfterMs, memberCount } = scenario;
  const draw = { ...scenario, random, mayLoseOne: false };
  const target = random.integer(0, memberCount - 1);
  const suspendedMs = random.pick([5, 40, 100, 200]) * heartbeatMs * (0.5 + random.float());
  const forMs = suspendAfterMs + suspendedMs;
  const absence: Fault = random.chance(0.5)
    ? { kind: "isolate", atMs, target, forMs }
    : { kind: "crash", atMs, target, afterEffects: 0, downMs: forMs, disk: "kept" };
  const others = Array.from({ length: random.integer(2, 5) }, () => {
    const afterMs = suspendAfterMs + random.float() * Math.min(suspendedMs * 1.5, 80 * heartbeatMs);
    const fault = drawFault(random.pick(duringAbsence), atMs + afterMs, draw);
    return "downMs" in fault ? { ...fault, downMs: random.integer(1, 8 * heartbeatMs) } : fault;
  });
  return [absence, ...others];
}
