/**
 * A whole simulated cluster: hosts, network, chain, clients, and the oracle that checks them. Each
 * recovery adds a world with its own hosts and oracle, on the same clock, network and chain.
 */

import type { BootKey, Hash, MemberId } from "../../../node/src/consensus/state/ids.ts";
import { findMember, type Roster } from "../../../node/src/consensus/state/roster.ts";
import { createRandom, type Random } from "../../../scripts/lib/random.ts";
import { countRecoveries, emptyLedger, type Ledger } from "../contract/ledger.ts";
import { findLedgerOfCluster } from "../contract/recoveries.ts";
import { fastDigest, fastTree } from "../digest.ts";
import { letterOf } from "../names.ts";
import { createOracle, type Oracle } from "../oracle/invariants.ts";
import { Violation } from "../oracle/violation.ts";
import type { Process } from "../process/process.ts";
import { createQueue, type Queue } from "../queue.ts";
import type { Scenario } from "../scenarioType.ts";
import { createTrace, type Trace } from "../tracing/trace.ts";
import { type Chain, createChain } from "./chain.ts";
import { createHost, type Host } from "./host.ts";
import { createNetwork, type Network } from "./network.ts";

export type World = {
  readonly scenario: Scenario;
  /** The number of recoveries before this cluster. */
  readonly recoveries: number;
  /** The worlds of all clusters of this contract, by that number. */
  readonly clusters: World[];
  /** The terms in which this cluster had an active leader. Only runs with recoveries record them. */
  readonly activeTerms: number[];
  readonly queue: Queue;
  readonly trace: Trace;
  readonly network: Network;
  readonly chain: Chain;
  readonly oracle: Oracle;
  /** One per site. Those at the sites of other clusters stay absent. */
  readonly hosts: readonly Host[];
  readonly processOf: Map<BootKey, Process>;
  /** All beginnings of logs that the chain has ever shown. */
  readonly begun: Set<Hash>;
  /** Boots that have finished enrolment: the contract listed them, or another boot of their member. */
  readonly enrolled: Set<BootKey>;
  /** Boots that read a lying endpoint, or a state from before term 1. */
  readonly misled: Set<BootKey>;
  /** Boots that attestation refuses, with the present number of reasons. */
  readonly refused: Map<BootKey, number>;
  /** Which process responds to each sender at a site, if it is not the newest. */
  readonly routes: Map<string, Process>;
  readonly random: Random;
  readonly nameOf: (key: BootKey) => string;
  readonly tally: Tally;
  /**
   * From `isFrozen` on, no fault begins or ends by itself. `now` is set once all faults are over and repaired. For
   * `clientsSlowed`, see `clientsOutrunLinks`. With `keepsLogs`, no further snapshot is taken.
   */
  readonly calm: { isFrozen: boolean; now: boolean; clientsSlowed: boolean; keepsLogs: boolean };
  /** The latest request to admit or remove a member. */
  readonly lastChange: { atMs: number; member: MemberId | null };
};

/** What happened to the cluster, mostly counted as blocks are mined. */
export type Tally = {
  coldStarts: number;
  /** The committed cold starts that went on without a suspended member. */
  withoutSuspended: number;
  admitted: number;
  removed: number;
  anchored: number;
  /** Declarations that were mined, even if the chain took them back. */
  recoveries: number;
};

/** @param allows whether the fault model allows the roster that the contract would show next */
export function createWorld(
  scenario: Scenario,
  recording: boolean,
  allows: (world: World, roster: Roster) => boolean,
): World {
  const random = createRandom(scenario.seed).fork(3);
  const queue = createQueue();
  const trace = createTrace(recording, queue.nowMs);
  const { memberCount, siteCount, confirmations } = scenario;
  const processOf = new Map<BootKey, Process>();
  const chain = createChain({
    genesis: emptyLedger(memberCount, fastDigest),
    random: random.fork(5),
    nowMs: queue.nowMs,
    clockRate: scenario.attestation?.clockRate ?? 1,
    note: trace.note,
    siteCount,
    confirmations,
    allows: (roster) => world.clusters.every((cluster) => allows(cluster, roster)),
    inspect: checkRemovals,
  });
  const world: World = {
    scenario,
    queue,
    trace,
    clusters: [],
    ...createClusterParts(scenario, chain, 0),
    processOf,
    enrolled: new Set(),
    misled: new Set(),
    refused: new Map(),
    routes: new Map(),
    random,
    nameOf: (key) => processOf.get(key)?.name ?? key.slice(0, 8),
    calm: { isFrozen: false, now: false, clientsSlowed: false, keepsLogs: false },
    lastChange: { atMs: 0, member: null },
    tally: {
      coldStarts: 0,
      withoutSuspended: 0,
      admitted: 0,
      removed: 0,
      anchored: 0,
      recoveries: 0,
    },
    network: createNetwork({
      settings: scenario.network,
      random: random.fork(4),
      nowMs: queue.nowMs,
      after: queue.after,
    }),
  };
  world.clusters.push(world);
  every(world, scenario.blockMs, () => {
    mine(world);
    return true;
  });
  return world;
}

/** Adds the world of the cluster that the next recovery begins. */
export function addCluster(first: World): World {
  const { scenario, chain, clusters } = first;
  const parts = createClusterParts(scenario, chain, clusters.length);
  const world = { ...first, ...parts, lastChange: { atMs: 0, member: null } };
  clusters.push(world);
  return world;
}

function createClusterParts({ siteCount, writeMs }: Scenario, chain: Chain, recoveries: number) {
  const begun = new Set<Hash>();
  return {
    recoveries,
    activeTerms: [],
    oracle: createOracle(fastDigest, fastTree),
    begun,
    hosts: Array.from({ length: siteCount }, (_, site) => createHost(site, writeMs, begun)),
    chain: { ...chain, head: () => findLedgerOfCluster(chain.contract(), recoveries) },
  };
}

export function mine({ chain, clusters, tally }: World): void {
  const before = chain.contract();
  chain.mine();
  tally.recoveries += countRecoveries(chain.contract()) - countRecoveries(before);
  for (const cluster of clusters)
    noteBlock(cluster, findLedgerOfCluster(before, cluster.recoveries));
}

function noteBlock({ chain, oracle, tally, begun }: World, before: Ledger): void {
  const after = chain.head();
  if (after === before) return;
  oracle.shows(after);
  for (const beginning of after.beginnings) begun.add(beginning);
  const grown = after.roster.members.length - before.roster.members.length;
  if (before.mandate > 0 && after.coldMandate > before.coldMandate) tally.coldStarts += 1;
  if (before.mandate > 0 && grown > 0) tally.admitted += grown;
  if (grown < 0) tally.removed -= grown;
  if (after.anchor !== before.anchor) tally.anchored += 1;
}

/** No single host may remove the other members from the cluster. */
function checkRemovals(before: Ledger, { roster, abandoned }: Ledger): void {
  if (abandoned !== before.abandoned) return;
  for (const { id } of before.roster.members) {
    const leaves = before.departing.has(id) || before.revoked.has(id);
    if (leaves || findMember(roster, id) !== undefined) continue;
    throw new Violation("only who leaves is removed", `${letterOf(id)} was to stay`);
  }
}

/** Repeats until `run` returns false. */
export function every(world: World, intervalMs: number, run: () => boolean): void {
  world.queue.after(intervalMs, () => {
    if (run()) every(world, intervalMs, run);
  });
}

/** Runs events until `isDone`, which is checked twice per heartbeat. False if `untilMs` came first. */
export function runUntil(world: World, untilMs: number, isDone: () => boolean): boolean {
  const { queue, scenario } = world;
  while (queue.nowMs() < untilMs) {
    const nextMs = Math.min(queue.nowMs() + scenario.heartbeatMs / 2, untilMs);
    while (queue.runNext(nextMs)) {}
    if (isDone()) return true;
  }
  return false;
}
