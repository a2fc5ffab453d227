/**
 * Runs one scenario to its end: faults, repair, recovery, and a check of what clients saw.
 *
 * - `scenario.ts`, `faults/plan.ts`: what a seed stands for.
 * - `world/`: what members live in. `process/`: one boot of a member.
 * - `attestation/`: proofs, admissions and witnesses, on which channels depend.
 * - `oracle/`: what must hold after every step, and how a run must end.
 * - `liveness/`: a majority must serve while all other faults stay.
 * - `recoveries/`: runs in which the owner ends one cluster and begins another.
 * - `stage.ts`: a world that is played by hand. `schedules/`: schedules that seeds rarely hit.
 * - `scripts/lab/chaos/judge/`: checks what clients saw, for `chaos` too.
 */
import { type CounterInput, counterModel } from "../../scripts/lab/chaos/judge/counterModel.ts";
import { checkLinearizable } from "../../scripts/lab/chaos/judge/linearizability.ts";
import type { Random } from "../../scripts/lib/random.ts";
import { type Client, createClient } from "./clients/client.ts";
import { counterAdapter, submitTo } from "./clients/gateway.ts";
import { createEventCounter, createSharedClientOptions } from "./clients/sharedOptions.ts";
import { createStoreClients, type StoreClients } from "./clients/storeClients.ts";
import { injectFault } from "./faults/faults.ts";
import { checkAnchorAfter, checkDroppedAnchor } from "./liveness/anchors.ts";
import { checkLiveness, type Liveness } from "./liveness/check.ts";
import { tryWithoutMinority } from "./minority.ts";
import { letterAt, sitesPerCluster } from "./names.ts";
import {
  checkEqualMachines,
  describeState,
  isHealthy,
  isNeeded,
  isStoppedToAvoidLoss,
} from "./oracle/health.ts";
import { asViolation, Violation } from "./oracle/violation.ts";
import { keepDeclaring } from "./recoveries/owner.ts";
import { clientsOutrunLinks, slowBlockMs } from "./scenario.ts";
import type { Scenario } from "./scenarioType.ts";
import { tryWithoutChain } from "./withoutChain.ts";
import { blankDisk } from "./world/disk.ts";
import { endProcess, startProcess } from "./world/machines.ts";
import { makeRoomFor, reviewHosts } from "./world/operators.ts";
import { addCluster, createWorld, every, runUntil, type Tally, type World } from "./world/world.ts";

export type Outcome = {
  readonly violation: { readonly invariant: string; readonly detail: string } | null;
  /** Recorded only if requested. */
  readonly trace: readonly string[];
  readonly simulatedMs: number;
  readonly events: number;
  readonly operations: number;
  readonly terms: number;
  readonly tally: Tally;
  readonly committed: number;
  /** Time from the repair until all were normal and the leader active, in suspicion times. */
  readonly recovery: number;
  /** Null if the run had no liveness check, or no majority to check. */
  readonly liveness: Liveness | null;
};

type Progress = { -readonly [Key in "recovery" | "liveness"]: Outcome[Key] };

/** How long recovery may take without faults: in suspicion times, or in confirmed transactions. */
const recoveryMax = 200;
const confirmedMax = 15;
/** How long a recovered cluster must keep its leader, in suspicion times. */
const calm = 10;

export function simulate(scenario: Scenario, recording = false): Outcome {
  const first = createWorld(scenario, recording, makeRoomFor);
  const lasting = scenario.recoveries?.filter(({ takenBackAfterMs }) => takenBackAfterMs === null);
  // Only the last cluster is repaired. The others keep their faults and their clients.
  const world = lasting?.map(() => addCluster(first)).at(-1) ?? first;
  const abandoned = world.clusters.slice(0, -1).map(createClients);
  for (const client of abandoned.flat()) client.start();
  const counting = createClients(world);
  const store = createStoreClients(world);
  const clients = [...counting, ...store.clients];
  const progress: Progress = { recovery: 0, liveness: null };
  let violation: Outcome["violation"] = null;
  try {
    if (runToEnd(world, clients, progress)) checkHistories(world, counting, store);
    for (const ofCluster of abandoned) checkCounter(ofCluster);
  } catch (error) {
    violation = toViolation(error);
    world.trace.note(() => `VIOLATION ${violation?.detail}`);
  }
  return {
    violation,
    trace: world.trace.lines(),
    simulatedMs: world.queue.nowMs(),
    events: world.queue.count(),
    operations: clients.reduce((sum, client) => sum + client.completed(), 0),
    terms: world.chain.head().mandate,
    tally: world.tally,
    committed: world.oracle.committedTo(),
    ...progress,
  };
}

const livenessInvariants: readonly string[] = [
  "the cluster recovers",
  "a healthy leader is not deposed",
  "the cluster serves again",
  "a connected majority serves",
  "a connected majority has its channels",
  "a majority serves without the others",
  "a majority serves without the chain",
  "the contract names the leader that serves",
  "anchors resume",
  "a dropped anchor is made again",
];

/** True for invariants about what must happen in the end. The others are about what must never happen. */
export const isLiveness = (invariant: string): boolean => livenessInvariants.includes(invariant);

/** Any other error comes from the core, which must never throw. */
function toViolation(error: unknown): NonNullable<Outcome["violation"]> {
  const violation = asViolation(error);
  if (violation !== null) return { invariant: violation.invariant, detail: violation.message };
  const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { invariant: "the core does not throw", detail };
}

/** @returns false if the run ends early: by its scenario, or because `isStoppedToAvoidLoss` allows it */
function runToEnd(world: World, clients: readonly Client[], progress: Progress): boolean {
  const { scenario, queue, clusters } = world;
  const suspectAfterMs = scenario.heartbeatMs * 10;
  for (const cluster of clusters) startCluster(cluster);
  for (const [at, recovery] of (scenario.recoveries ?? []).entries())
    queue.after(suspectAfterMs + recovery.atMs, () => keepDeclaring(world, at + 1, recovery));
  for (const fault of scenario.faults) {
    const cluster = clusters[fault.cluster ?? 0] ?? world;
    queue.after(suspectAfterMs + fault.atMs, () => injectFault(cluster, fault));
  }
  for (const client of clients) client.start();
  runUntil(world, suspectAfterMs + scenario.faultsMs, () => false);

  world.calm.isFrozen = true;
  if (scenario.livenessCheck !== "none") progress.liveness = checkLiveness(world);

  world.calm.now = true;
  healAll(world);
  const healedMs = queue.nowMs();
  const healedIndex = world.oracle.committedTo();
  const recovered = recover(world);
  progress.recovery = (queue.nowMs() - healedMs) / suspectAfterMs;
  if (!recovered) return false;
  if (scenario.livenessCheck === "only") {
    checkAnchorAfter(world, healedIndex);
    checkDroppedAnchor(world);
    return false;
  }
  if (scenario.minorityStaysAway && keepMinorityAway(world) && !recover(world)) return false;

  const { mandate } = world.chain.head();
  const completed = clients.map((client) => client.completed());
  runUntil(world, queue.nowMs() + calm * suspectAfterMs, () => false);
  if (world.chain.head().mandate !== mandate) {
    throw new Violation("a healthy leader is not deposed", `mandate ${mandate} ended`);
  }
  const served = runUntil(world, queue.nowMs() + 3 * calm * suspectAfterMs, () =>
    clients.every((client, at) => client.completed() > (completed[at] ?? 0)),
  );
  if (served) checkAnchorAfter(world, healedIndex);
  for (const client of clients) client.stop();
  const answered = runUntil(world, queue.nowMs() + 3 * calm * suspectAfterMs, () =>
    clients.every((client) => !client.busy()),
  );
  if (!answered || !served) throw new Violation("the cluster serves again", describeState(world));
  return true;
}

/** Plans the start of its founding members, and the work of their operators. */
function startCluster(world: World): void {
  const { scenario, queue, hosts, random, recoveries } = world;
  const suspectAfterMs = scenario.heartbeatMs * 10;
  const { genesisSize = scenario.memberCount, startMs = 0 } =
    scenario.recoveries?.[recoveries - 1] ?? {};
  for (const host of hosts.slice(recoveries * sitesPerCluster).slice(0, genesisSize)) {
    host.purpose = "serving";
    queue.after(startMs + suspectAfterMs * random.float(), () => {
      if (!world.calm.now) startProcess(world, host, host.rightDisk ?? blankDisk());
    });
  }
  every(world, suspectAfterMs, () => {
    reviewHosts(world);
    return true;
  });
}

/** @returns false if no member can be spared */
function keepMinorityAway(world: World): boolean {
  const { chainOutage } = world.scenario;
  return (chainOutage !== null && tryWithoutChain(world, chainOutage)) || tryWithoutMinority(world);
}

/** @returns false if the cluster stopped for good, which `isStoppedToAvoidLoss` allows */
function recover(world: World): boolean {
  const { queue, scenario } = world;
  const { heartbeatMs, blockMs, confirmations } = scenario;
  const patienceMs = Math.max(
    recoveryMax * 10 * heartbeatMs,
    confirmedMax * confirmations * Math.min(blockMs, slowBlockMs),
  );
  if (runUntil(world, queue.nowMs() + patienceMs, createSteadyCheck(world))) return true;
  if (isStoppedToAvoidLoss(world)) return false;
  if (clientsOutrunLinks(scenario) && !world.calm.clientsSlowed) {
    world.calm.clientsSlowed = true;
    return recover(world);
  }
  throw new Violation("the cluster recovers", describeState(world));
}

/** Ends all faults. From here on there is one process per site, a working network, and a chain that responds. */
function healAll(world: World): void {
  const { chain, network, hosts, routes, refused, scenario, random, trace } = world;
  trace.note(() => "all faults are mended");
  network.heal();
  routes.clear();
  refused.clear();
  chain.repair(world.recoveries * sitesPerCluster);
  if (hosts.some(({ purpose }) => purpose === "gone")) endAllProcesses(world);
  for (const host of hosts) {
    host.writeMs = scenario.writeMs;
    host.hearers = null;
    host.isWalletEmpty = false;
    const kept = host.processes.length > 0 ? random.pick(host.processes) : null;
    const isAbandoned = !isNeeded(world, host) && kept === null;
    for (const process of [...host.processes]) if (process !== kept) endProcess(world, process);
    const disk = [...host.awaited][0] ?? host.rightDisk ?? blankDisk();
    host.awaited.clear();
    if (isAbandoned) continue;
    // This member was switched off after its removal, which the chain then took back.
    if (host.purpose === "absent" && isNeeded(world, host)) host.purpose = "leaving";
    if (kept === null) startProcess(world, host, disk);
    else kept.resume();
  }
}

/**
 * COLD_START=majority helps only if the operator restarts the remaining members: one that stays normal waits for the
 * one that is gone.
 */
function endAllProcesses(world: World): void {
  for (const host of world.hosts) for (const one of [...host.processes]) endProcess(world, one);
}

/** True once the cluster has been healthy for so long that no earlier request or slow write can still be in progress. */
function createSteadyCheck(world: World): () => boolean {
  const { queue, scenario } = world;
  const settledMs = queue.nowMs() + 40 * scenario.heartbeatMs;
  let healthyMandate = -1;
  let sinceMs = 0;
  return () => {
    const now = isHealthy(world) ? world.chain.head().mandate : -1;
    if (now !== healthyMandate) sinceMs = queue.nowMs();
    healthyMandate = now;
    const steadyMs = 2 * scenario.blockMs + 5 * scenario.heartbeatMs;
    return now >= 0 && queue.nowMs() > Math.max(settledMs, sinceMs + steadyMs);
  };
}

function createClients(world: World): readonly Client<CounterInput, number>[] {
  const { scenario, trace } = world;
  const count = Math.max(0, scenario.clientCount - scenario.storeClientCount);
  const submit = submitTo(world, counterAdapter);
  const describeInput = (input: CounterInput) =>
    input.kind === "read" ? "a read" : `+${input.by}`;
  const moment = createEventCounter(0);
  return Array.from({ length: count }, (_, client) => {
    const random = world.random.fork(100 + client);
    return createClient<CounterInput, number>({
      ...createSharedClientOptions(world),
      random,
      moment,
      draw(call) {
        const input = drawInput(random);
        return { input, key: input.kind === "read" ? null : `client${client}-${call}` };
      },
      submit(call) {
        const { operation, site, key } = call;
        trace.note(
          () =>
            `client${client} asks ${letterAt(site)} for ${describeInput(operation)} ${key ?? ""}`,
        );
        submit(call);
      },
      answered(input, response) {
        if (response.kind === "refused") return;
        const { value, index, term } = response;
        trace.note(
          () => `client${client} is told ${value} at ${index} for ${describeInput(input)}`,
        );
        if (input.kind === "increment") world.oracle.acknowledged(index, term);
      },
    });
  });
}

function drawInput(random: Random): CounterInput {
  return random.chance(0.4) ? { kind: "read" } : { kind: "increment", by: random.integer(1, 3) };
}

/** Checks invariant 7. */
function checkHistories(
  world: World,
  counting: readonly Client<CounterInput, number>[],
  store: StoreClients,
): void {
  checkCounter(counting);
  store.judge();
  const processes = world.hosts.flatMap((host) => host.processes);
  checkEqualMachines(processes);
  const refusedKeys = [...counting, ...store.clients].flatMap((client) => client.refusedKeys());
  for (const { applied, name } of processes) {
    for (const key of refusedKeys) {
      if (!applied.recalls(key)) continue;
      throw new Violation("a refused command never happens", `${key} was applied at ${name}`);
    }
  }
}

function checkCounter(counting: readonly Client<CounterInput, number>[]): void {
  const operations = counting.flatMap((client) => client.history());
  const verdict = checkLinearizable(counterModel, operations);
  if (!verdict.linearizable) {
    const stuck = JSON.stringify(operations[verdict.stuckAt]);
    const detail = `${verdict.placed} of ${operations.length} fit, then not ${stuck}`;
    throw new Violation("client histories are linearizable", detail);
  }
}
