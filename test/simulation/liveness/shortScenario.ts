/** Short runs with many faults close together, for the liveness check. A seed takes a fraction of a second. */
import { createRandom, type Random } from "../../../scripts/lib/random.ts";
import { drawAttestation } from "../attestation/settings.ts";
import { withAbsences } from "../faults/absences.ts";
import { drawFault, type Fault, type FaultKind, type Weights } from "../faults/plan.ts";
import { drawNetwork } from "../scenario.ts";
import type { Scenario } from "../scenarioType.ts";

const heartbeatMs = 100;

const weights: Weights = [
  ["crash", 8],
  ["crash-all", 1],
  ["clone", 1],
  ["pause", 2],
  ["partition", 6],
  ["isolate", 6],
  ["cut", 8],
  ["loss", 1],
  ["slow-disk", 1],
  ["step-down", 6],
  ["chain-halt", 2],
  ["transactions-lost", 2],
  ["endpoint-away", 6],
  ["endpoint-stuck", 6],
  ["endpoint-lags", 1],
  ["endpoint-lies", 2],
  ["reorganise", 2],
  ["empty-wallet", 1],
];
/** Added if members change. */
const changes: Weights = [
  ["join", 8],
  ["leave", 6],
  ["revoke", 1],
];
/** These last longer than the others, so that many of them are still there when the faults are frozen. */
const lasting: readonly FaultKind[] = [
  "chain-halt",
  "transactions-lost",
  "endpoint-away",
  "endpoint-stuck",
  "empty-wallet",
];

export function drawShortScenario(seed: number): Scenario {
  const random = createRandom(seed).fork(61);
  const memberCount = random.pick([2, 3, 3, 3, 3, 3, 4, 5, 5, 5]);
  const siteCount = memberCount + random.pick([0, 0, 1]);
  const blockMs = random.pick([50, 50, 500, 1_000]);
  const confirmations = random.pick([1, 1, 2]);
  // By then the cluster has begun.
  const startMs = 10 * heartbeatMs + (confirmations + 1) * blockMs;
  const faultsMs = startMs + random.integer(20, 100) * heartbeatMs;
  const scenario = drawAttestation({
    seed,
    memberCount,
    siteCount,
    coldStart: random.chance(0.9) ? "all" : "majority",
    heartbeatMs,
    faultsMs,
    network: drawNetwork(random),
    writeMs: random.pick([0.2, 2, 20]),
    blockMs,
    clientCount: 1,
    storeClientCount: 0,
    thinkMs: 3 * heartbeatMs,
    snapshotEvery: random.pick([3, 8, 100]),
    retainedEntries: random.pick([0, 0, 4]),
    batchBytesMax: 100_000,
    chunkBytesMax: 100_000,
    batchesInFlightMax: 64,
    checkpointEvery: 1_000,
    checkpointMs: random.fork(2).pick([3, 10]) * heartbeatMs,
    anchorEveryMs: random.fork(3).pick([5, 5, 10, 10, 20, 150]) * heartbeatMs,
    removeAfterMs: null,
    suspendAfterMs: 450 * heartbeatMs,
    confirmations,
    chainWaitMs: random.chance(0.9) ? 5 * heartbeatMs : random.pick([0, null]),
    faults: drawDenseFaults(random.fork(1), { memberCount, siteCount, faultsMs }, startMs),
    livenessCheck: "only",
    minorityStaysAway: false,
    chainOutage: null,
  });
  return withAbsences(scenario, startMs);
}

/** Each run uses only some kinds of fault, so the mix differs between seeds. */
function drawDenseFaults(
  random: Random,
  size: Pick<Scenario, "memberCount" | "siteCount" | "faultsMs">,
  startMs: number,
): readonly Fault[] {
  const chosen = weights.filter(() => random.chance(0.6));
  const kinds = [...(chosen.length > 0 ? chosen : weights)];
  if (size.siteCount > size.memberCount) kinds.push(...changes);
  const bag = kinds.flatMap(([kind, weight]) => Array.from({ length: weight }, () => kind));
  const meanGapMs = random.pick([4, 8, 12]) * heartbeatMs;
  const draw = { ...size, random, heartbeatMs, mayLoseOne: false };
  const faults: Fault[] = [];
  for (
    let atMs = startMs;
    atMs < size.faultsMs;
    atMs += -Math.log(1 - random.float()) * meanGapMs
  ) {
    const fault = drawFault(random.pick(bag), atMs, draw);
    const isLasting = lasting.includes(fault.kind) && "forMs" in fault;
    if (fault.kind === "join") faults.push({ ...fault, target: size.siteCount - 1 });
    else faults.push(isLasting ? { ...fault, forMs: fault.forMs * 10 } : fault);
  }
  return faults;
}
