/** Short runs in which the owner declares one or two recoveries. Old and new clusters each have faults of their own. */
import { createRandom, type Random } from "../../../scripts/lib/random.ts";
import { drawFault, type Fault, type FaultKind } from "../faults/plan.ts";
import { drawShortScenario } from "../liveness/shortScenario.ts";
import { sitesPerCluster } from "../names.ts";
import type { Recovery, Scenario } from "../scenarioType.ts";

const sizes = [1, 2, 3, 3, 3, 3, 4, 5];
/** Longer than any run. */
const foreverMs = 1e9;

const kinds: readonly FaultKind[] = [
  "crash",
  "crash",
  "crash",
  "crash-all",
  "clone",
  "pause",
  "isolate",
  "step-down",
  "chain-halt",
  "transactions-lost",
  "endpoint-away",
  "endpoint-stuck",
  "endpoint-lags",
  "endpoint-lags",
  "endpoint-lies",
  "reorganise",
  "reorganise",
  "join",
  "leave",
];

/** One cluster, and the time in which it has faults. */
type Span = {
  readonly cluster: number;
  readonly size: number;
  readonly fromMs: number;
  readonly toMs: number;
};

export function drawRecoveryScenario(seed: number): Scenario {
  const random = createRandom(seed).fork(71);
  const { attestation: _, ...base } = drawShortScenario(seed);
  const { heartbeatMs, blockMs } = base;
  const memberCount = random.pick(sizes);
  const confirmations = random.pick([1, 2, 4]);
  const startMs = 10 * heartbeatMs + (confirmations + 1) * blockMs;
  const recoveries = drawRecoveries(random, startMs, blockMs);
  const faultsMs = (recoveries.at(-1)?.atMs ?? 0) + startMs + random.integer(3_000, 8_000);
  const founded = recoveries.filter(({ takenBackAfterMs }) => takenBackAfterMs === null);
  const faults = [{ genesisSize: memberCount, startMs }, ...founded].flatMap((start, cluster) => {
    const span = { cluster, size: start.genesisSize, fromMs: start.startMs, toMs: faultsMs };
    const ending = recoveries[cluster];
    return [
      ...drawClusterFaults(random, span, heartbeatMs),
      ...(ending === undefined ? [] : drawLoss(random, span, ending.atMs)),
      ...drawHiddenRecovery(random, span),
    ].map((fault) => moveToCluster(fault, cluster));
  });
  return {
    ...base,
    memberCount,
    siteCount: sitesPerCluster * (founded.length + 1),
    confirmations,
    checkpointEvery: 5,
    checkpointMs: 1_000 * heartbeatMs,
    anchorEveryMs: 10 * heartbeatMs,
    recoveries,
    faultsMs,
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    livenessCheck: random.pick(["none", "before-healing"] as const),
  };
}

/** The second often comes before the first one's cluster has formed. New nodes may start before their declaration. */
function drawRecoveries(random: Random, afterMs: number, blockMs: number): readonly Recovery[] {
  const firstMs = afterMs + random.integer(2_000, 5_000);
  const secondMs = firstMs + random.integer(0, random.pick([2_000, 10_000]));
  const times = random.chance(0.3) ? [firstMs, secondMs] : [firstMs];
  return times.map((atMs, at) => ({
    atMs,
    genesisSize: random.pick(sizes),
    startMs: atMs + random.integer(-2_000, 2_000),
    takenBackAfterMs:
      at === times.length - 1 && random.chance(0.15)
        ? random.integer(500, Math.min(4_000, 40 * blockMs))
        : null,
  }));
}

function drawClusterFaults(random: Random, span: Span, heartbeatMs: number): readonly Fault[] {
  const { size, fromMs, toMs } = span;
  const siteCount = Math.min(size + 1, sitesPerCluster);
  const draw = {
    random,
    memberCount: size,
    siteCount,
    heartbeatMs,
    faultsMs: toMs,
    mayLoseOne: false,
  };
  const count = Math.floor((toMs - fromMs) / random.pick([700, 2_000, 6_000]));
  return Array.from({ length: count }, () =>
    drawFault(random.pick(kinds), random.integer(fromMs, toMs), draw),
  );
}

/** Shortly before the declaration, none, a majority or all of the machines fail. Some return, and some lose the chain. */
function drawLoss(random: Random, { size, fromMs }: Span, declaredMs: number): readonly Fault[] {
  const lostCount = random.pick([0, Math.floor(size / 2) + 1, size]);
  const [returnChance, blindChance] = [random.pick([0, 0.5, 1]), random.pick([0, 0.6, 1])];
  const atMs = Math.max(fromMs, declaredMs - random.integer(0, 1_500));
  const firstLost = random.integer(0, size - 1);
  const faults: Fault[] = [];
  for (let nth = 0; nth < size; nth += 1) {
    const target = (firstLost + nth) % size;
    const downMs = random.chance(returnChance) ? random.integer(500, 6_000) : foreverMs;
    if (nth < lostCount)
      faults.push({ kind: "crash", atMs, target, afterEffects: 0, downMs, disk: "kept" });
    const kind = random.pick(["endpoint-away", "endpoint-stuck"] as const);
    const forMs = random.pick([random.integer(2_000, 8_000), foreverMs]);
    if (random.chance(blindChance)) faults.push({ kind, atMs, target, forMs });
  }
  return faults;
}

/** One founding member's endpoint shows the new cluster without the recovery that began it. */
function drawHiddenRecovery(random: Random, { cluster, size, fromMs }: Span): readonly Fault[] {
  if (cluster === 0 || size === 1 || !random.chance(0.2)) return [];
  const [target, forMs] = [random.integer(0, size - 1), random.integer(3_000, 10_000)];
  return [
    { kind: "endpoint-lies", about: "recoveries", atMs: fromMs, target, forMs, nth: 0, ahead: 0 },
  ];
}

/** Faults are drawn for the first cluster's sites. */
function moveToCluster(fault: Fault, cluster: number): Fault {
  const move = (site: number) => site + cluster * sitesPerCluster;
  if (fault.kind === "crash-all")
    return { ...fault, cluster, spared: fault.spared.map(move), lostDisk: null };
  if (!("target" in fault) || fault.target === "leader") return { ...fault, cluster };
  return { ...fault, cluster, target: move(fault.target) };
}
