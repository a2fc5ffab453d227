/** A world without random faults, controlled by hand, for schedules that random seeds rarely hit. */

import { newestVersion, readClusterVersion } from "../../node/src/stateMachine/clusterVersion.ts";
import { counterAdapter, submitTo } from "./clients/gateway.ts";
import { handOver } from "./contract/mandates.ts";
import { letterAt, memberAt } from "./names.ts";
import { describeState, isHealthy } from "./oracle/health.ts";
import { Violation } from "./oracle/violation.ts";
import type { Process } from "./process/process.ts";
import type { Scenario } from "./scenarioType.ts";
import type { Transaction } from "./world/chain.ts";
import { copyDisk, type Disk } from "./world/disk.ts";
import { endProcess, startProcess } from "./world/machines.ts";
import { createWorld, mine, runUntil, type World } from "./world/world.ts";

export type Stage = {
  readonly world: World;
  readonly heartbeatMs: number;
  /** The newest process at this site. */
  process(site: number): Process;
  /** @throws Error with `what` if it does not happen within `heartbeats` */
  until(what: string, isDone: () => boolean, heartbeats?: number): void;
  run(heartbeats: number): void;
  /** Runs until all members are normal and follow the leader that the contract names. */
  untilWell(): void;
  untilActive(process: Process): void;
  /** Raises the counter at this site. Undefined if no response comes in time. */
  increment(site: number, by: number): number | undefined;
  /** A linearizable read at this site. */
  read(site: number): number | undefined;
  /**
   * Reads at each site.
   *
   * @throws Violation if a response lacks an acknowledged write, or contains one that nobody made
   */
  expectValue(value: number, sites: readonly number[]): void;
  /** Ends the newest process. */
  crash(site: number): Disk;
  start(site: number, disk: Disk): Process;
  /** Starts another process of this member, on a copy of its newest process's disk. */
  clone(site: number): Process;
  /** Cuts both directions between the sites of `a` and `b`. The returned function reconnects them. */
  part(a: readonly number[], b: readonly number[]): () => void;
  /** Makes the contract name this member leader of the next term. */
  elect(site: number): void;
  /** Mines a block with only this transaction. */
  mine(transaction: Transaction): void;
};

const calmScenario: Omit<Scenario, "memberCount" | "siteCount"> = {
  seed: 1,
  coldStart: "all",
  heartbeatMs: 100,
  faultsMs: 0,
  network: { delayMs: 1, jitterMs: 1, loss: 0, duplication: 0, ordered: true },
  writeMs: 1,
  blockMs: 20,
  clientCount: 0,
  storeClientCount: 0,
  thinkMs: 100,
  snapshotEvery: 1_000,
  retainedEntries: 100,
  batchBytesMax: 100_000,
  chunkBytesMax: 100_000,
  batchesInFlightMax: 64,
  checkpointEvery: 1_000_000,
  checkpointMs: 1_000_000,
  anchorEveryMs: null,
  removeAfterMs: null,
  suspendAfterMs: 45_000,
  confirmations: 1,
  chainWaitMs: 500,
  faults: [],
  livenessCheck: "none",
  minorityStaysAway: false,
  chainOutage: null,
};

export type SetStage = (memberCount: number, changes?: Partial<Scenario>) => Stage;

/** Starts all members, in order, and waits until the first leads term 1 and has raised the cluster version. */
export function setStage(
  memberCount: number,
  changes: Partial<Scenario> = {},
  recording = false,
): Stage {
  const scenario = { ...calmScenario, memberCount, siteCount: memberCount, ...changes };
  const world = createWorld(scenario, recording, () => true);
  const stage = createStage(world);
  for (const host of world.hosts.slice(0, memberCount)) {
    host.purpose = "serving";
    if (host.rightDisk) startProcess(world, host, host.rightDisk);
    const isListed = () => world.chain.head().roster.members.some(({ id }) => id === host.member);
    stage.until(`${letterAt(host.site)} registers`, isListed);
  }
  stage.untilWell();
  stage.until("all have the newest cluster version", () =>
    world.hosts
      .flatMap(({ processes }) => processes)
      .every(({ applied }) => applied.read(readClusterVersion) === newestVersion),
  );
  return stage;
}

function createStage(world: World): Stage {
  const { queue, network, hosts, scenario } = world;
  const { heartbeatMs } = scenario;
  const getHost = (site: number) => {
    const host = hosts[site];
    if (host === undefined) throw new Error(`there is no site ${site}`);
    return host;
  };
  const process = (site: number) => {
    const newest = getHost(site).processes.at(-1);
    if (newest === undefined) throw new Error(`there is no process of ${letterAt(site)}`);
    return newest;
  };
  const run = (heartbeats: number) =>
    void runUntil(world, queue.nowMs() + heartbeats * heartbeatMs, () => false);
  const runUntilDone = (isDone: () => boolean, heartbeats: number) => {
    const untilMs = queue.nowMs() + heartbeats * heartbeatMs;
    while (!isDone()) if (!queue.runNext(untilMs)) return false;
    return true;
  };
  const until: Stage["until"] = (what, isDone, heartbeats = 400) => {
    if (runUntilDone(isDone, heartbeats)) return;
    throw new Error(`not within ${heartbeats} heartbeats: ${what}; ${describeState(world)}`);
  };
  const untilWell = () => {
    if (runUntilDone(() => isHealthy(world), 2_000)) return;
    throw new Violation("the cluster recovers", describeState(world));
  };
  const mineOnly = (transaction: Transaction) => {
    world.chain.send(null, transaction);
    mine(world);
  };
  return {
    world,
    heartbeatMs,
    process,
    until,
    run,
    mine: mineOnly,
    ...createStageCalls(world),
    untilWell,
    untilActive: ({ name, replica }) =>
      until(`${name} is active`, () => replica().leadership?.stage === "active"),
    crash(site) {
      const { disk } = process(site);
      endProcess(world, process(site));
      return disk;
    },
    start: (site, disk) => startProcess(world, getHost(site), disk),
    clone: (site) => startProcess(world, getHost(site), copyDisk(process(site).disk)),
    part(a, b) {
      const heals = a.flatMap((from) =>
        b.flatMap((to) => [network.cut(from, to), network.cut(to, from)]),
      );
      return () => heals.forEach((one) => void one());
    },
    elect(site) {
      const { leader, mandate } = world.chain.head();
      if (leader === null) throw new Error("expected a leader, to hand over");
      const change = { sender: leader, mandate, successor: memberAt(site) };
      mineOnly({ name: "election", call: handOver(change) });
    },
  };
}

function createStageCalls(world: World): Pick<Stage, "increment" | "read" | "expectValue"> {
  const read = (site: number) => call(world, site, { kind: "read" });
  return {
    read,
    increment: (site, by) => call(world, site, { kind: "increment", by }),
    expectValue(value, sites) {
      for (const site of sites) {
        const seen = read(site);
        if (seen === value) continue;
        const detail = `${letterAt(site)} reads ${seen ?? "nothing"} where ${value} was written`;
        if (seen === undefined) throw new Error(detail);
        throw new Violation("client histories are linearizable", detail);
      }
    },
  };
}

let calls = 0;

function call(
  world: World,
  site: number,
  operation: { readonly kind: "increment"; readonly by: number } | { readonly kind: "read" },
): number | undefined {
  const { queue, scenario } = world;
  const untilMs = queue.nowMs() + 50 * scenario.heartbeatMs;
  let value: number | undefined;
  calls += 1;
  const key = operation.kind === "read" ? null : `call-${calls}`;
  const send = () =>
    submitTo(
      world,
      counterAdapter,
    )({
      site,
      operation,
      key,
      reply(response) {
        if (response.kind === "value") value = response.value;
        else if (queue.nowMs() < untilMs) queue.after(scenario.heartbeatMs, send);
      },
    });
  send();
  runUntil(world, untilMs, () => value !== undefined);
  return value;
}

export type Schedule = (set: SetStage) => void;
