/** The scenario of one seed: the cluster, its environment, and the faults to come. */

import { createRandom, type Random } from "../../scripts/lib/random.ts";
import { drawAttestation } from "./attestation/settings.ts";
import { withAbsences } from "./faults/absences.ts";
import { chainOutages, drawChainOutages } from "./faults/chainOutages.ts";
import { drawEmptyWallets } from "./faults/emptyWallets.ts";
import { drawMadeUps } from "./faults/madeUp.ts";
import { drawFaults } from "./faults/plan.ts";
import { drawRefusals } from "./process/attestation.ts";
import type { Scenario } from "./scenarioType.ts";
import type { NetworkSettings } from "./world/network.ts";

/** Like Ethereum's: members lose patience with a leader many times before enough blocks confirm it. */
export const slowBlockMs = 12_000;

export function drawScenario(seed: number): Scenario {
  const scenario = drawWithoutAbsences(seed);
  return withAbsences(scenario, (scenario.confirmations + 2) * scenario.blockMs);
}

function drawWithoutAbsences(seed: number): Scenario {
  const random = createRandom(seed).fork(1);
  const memberCount = random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 6, 7]);
  const isSlowChain = random.chance(0.08);
  const heartbeatMs = isSlowChain ? 100 : random.pick([100, 200, 400]);
  const faultsMs = random.integer(600, 1_800) * heartbeatMs * (isSlowChain ? 3 : 1);
  // In half of the runs members do not change, and in most a cold start needs all of them.
  const siteCount = memberCount + random.pick([0, 0, 0, 1, 2, 3]);
  const coldStart = random.pick(["all", "all", "all", "majority"] as const);
  const mayLoseOne = coldStart === "majority" && memberCount > 2;
  const membership = { memberCount, siteCount, mayLoseOne };
  // Drawn from a separate stream, so that the other runs do not change.
  const storeClientCount = createRandom(seed).fork(23).pick([0, 0, 1, 2]);
  return drawAttestation({
    seed,
    memberCount,
    siteCount,
    coldStart,
    heartbeatMs,
    faultsMs,
    network: drawNetwork(random),
    writeMs: random.pick([0.2, 2, 20]),
    blockMs: isSlowChain ? slowBlockMs : random.pick([50, 500, 2_000]),
    clientCount: random.integer(1, 5),
    storeClientCount,
    thinkMs: random.pick([5, 20, 50]) * heartbeatMs,
    snapshotEvery: random.pick([8, 25, 100]),
    retainedEntries: random.pick([0, 4, 20]),
    batchBytesMax: random.pick([60, 600, 100_000]),
    // With transactions, the history in a snapshot is about ten times as large.
    chunkBytesMax: random.pick([2_000, 8_000, 100_000]) * (storeClientCount === 0 ? 1 : 10),
    batchesInFlightMax: random.pick([1, 2, 64]),
    ...drawCheckpoints(random, heartbeatMs),
    removeAfterMs: random.pick([null, null, null, 400]) && 400 * heartbeatMs,
    suspendAfterMs: 450 * heartbeatMs,
    confirmations: random.integer(1, isSlowChain ? 6 : 4),
    faults: [
      ...drawFaults({ random: random.fork(2), ...membership, heartbeatMs, faultsMs }),
      ...drawRefusals({ random: random.fork(6), ...membership, heartbeatMs, faultsMs }),
      ...drawMadeUps({ random: random.fork(7), ...membership, heartbeatMs, faultsMs }),
      ...drawChainOutages({
        random: createRandom(seed).fork(32),
        siteCount,
        heartbeatMs,
        faultsMs,
      }),
      ...drawEmptyWallets({
        random: createRandom(seed).fork(41),
        siteCount,
        heartbeatMs,
        faultsMs,
      }),
    ].sort((a, b) => a.atMs - b.atMs),
    livenessCheck: createRandom(seed)
      .fork(51)
      .pick(["none", "before-healing"] as const),
    minorityStaysAway: createRandom(seed).fork(29).chance(0.35),
    ...drawChainSettings(createRandom(seed).fork(31), heartbeatMs),
  });
}

function drawChainSettings(
  random: Random,
  heartbeatMs: number,
): Pick<Scenario, "chainWaitMs" | "chainOutage"> {
  const usualMs = 5 * heartbeatMs;
  return {
    chainWaitMs: random.chance(0.75) ? usualMs : random.pick([0, 0, null]),
    chainOutage: random.chance(0.7) ? random.pick(chainOutages) : null,
  };
}

/**
 * True if clients may write faster than a link carries entries: batches hold one or two, and few are in flight. A
 * quorum slows its clients down, but a pending node does not. It is rightly not admitted until they slow down.
 */
export function clientsOutrunLinks(scenario: Scenario): boolean {
  const { network, batchBytesMax, batchesInFlightMax, clientCount, thinkMs, writeMs } = scenario;
  const roundTripMs = 2 * (network.delayMs + network.jitterMs) + writeMs;
  return batchBytesMax <= 600 && clientCount / thinkMs >= batchesInFlightMax / roundTripMs;
}

export function drawNetwork(random: Random): NetworkSettings {
  return {
    delayMs: random.pick([0.2, 1, 20]),
    jitterMs: random.pick([0.5, 5, 60]),
    loss: random.pick([0, 0, 0.01, 0.1]),
    duplication: random.pick([0, 0, 0.02, 0.1]),
    ordered: random.chance(0.5),
  };
}

function drawCheckpoints(random: Random, heartbeatMs: number) {
  return {
    checkpointEvery: random.pick([5, 20, 1_000]),
    checkpointMs: random.pick([10, 50, 1_000]) * heartbeatMs,
    anchorEveryMs: random.pick([null, 20 * heartbeatMs, 100 * heartbeatMs]),
  };
}
