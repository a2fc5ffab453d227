/** Injects a plan's faults into a world. Faults that exceed the fault model are skipped. */

import { listUnrecorded } from "../../../node/src/consensus/state/elections.ts";
import { siteOf } from "../names.ts";
import { refuse } from "../process/attestation.ts";
import type { Process } from "../process/process.ts";
import { copyDisk } from "../world/disk.ts";
import { clonedDisk, diskAfter, findServingHost, type Host } from "../world/host.ts";
import { endProcess, startProcess } from "../world/machines.ts";
import { depart, join, lose } from "../world/operators.ts";
import type { World } from "../world/world.ts";
import { createLie } from "./lies.ts";
import { injectMadeUpCluster, type MadeUp } from "./madeUp.ts";
import type { DiskAfter, Fault, FaultKind, Target } from "./plan.ts";
import { isInPlay, mayTaint } from "./taint.ts";

/** Does nothing once the faults are frozen. */
export function injectFault(world: World, fault: Fault): void {
  const { calm } = world;
  if (calm.isFrozen) return;
  world.trace.note(() => `fault: ${describeFault(fault)}`);
  const later = (forMs: number, run: () => void) =>
    world.queue.after(forMs, () => calm.isFrozen || run());
  const host = "target" in fault ? resolveTarget(world, fault.target) : null;
  const context: FaultContext = { world, host, later };
  if (hasKind(processFaults, fault)) injectProcessFault(context, fault);
  else if (hasKind(networkFaults, fault)) injectNetworkFault(context, fault);
  else if (hasKind(chainFaults, fault)) injectChainFault(context, fault);
  else injectMemberFault(context, fault);
}

/** The place of a fault, and how to schedule its end. */
type FaultContext = {
  readonly world: World;
  readonly host: Host | null;
  readonly later: (forMs: number, run: () => void) => void;
};

const processFaults = ["crash", "crash-all", "clone", "pause", "copy-disk", "clock-jump"] as const;
const networkFaults = [
  "partition",
  "isolate",
  "cut",
  "loss",
  "reroute",
  "choose-hearers",
  "slow-disk",
] as const;
const chainFaults = [
  "chain-halt",
  "transactions-lost",
  "reorganise",
  "endpoint-away",
  "endpoint-flaps",
  "endpoint-lags",
  "endpoint-stuck",
  "endpoint-lies",
] as const;
type FaultOfKind<Kinds extends readonly FaultKind[]> = Extract<Fault, { kind: Kinds[number] }>;

function hasKind<const Kinds extends readonly FaultKind[]>(
  kinds: Kinds,
  fault: Fault,
): fault is FaultOfKind<Kinds> {
  return kinds.includes(fault.kind);
}

function injectProcessFault(
  { world, host, later }: FaultContext,
  fault: FaultOfKind<typeof processFaults>,
) {
  const { hosts, random, trace } = world;
  const process = host === null ? undefined : pickProcess(world, host);
  switch (fault.kind) {
    case "crash":
      process?.interrupt(fault.afterEffects, () => crash(world, process, fault));
      return;
    case "crash-all":
      for (const each of hosts) {
        if (fault.spared.includes(each.site)) continue;
        const disk = fault.lostDisk === each.site ? "lost" : "kept";
        const downMs = fault.downMs * random.float();
        for (const one of [...each.processes]) crash(world, one, { downMs, disk });
      }
      return;
    case "clone": {
      if (host === null || host.processes.length !== 1 || !mayTaint(world, host)) return;
      const clone = startProcess(world, host, clonedDisk(host, fault.old, random));
      later(fault.lifeMs, () => host.processes.length > 1 && endProcess(world, clone));
      return;
    }
    case "pause":
      process?.interrupt(fault.afterEffects, () => {
        if (world.calm.isFrozen) return;
        process.pause();
        trace.note(() => `${process.name} is paused`);
        later(fault.forMs, () => process.resume());
      });
      return;
    case "copy-disk":
      for (const { disk } of host?.processes ?? []) host?.copies.push(copyDisk(disk));
      return;
    case "clock-jump":
      if (host !== null) host.clockOffsetMs += fault.byMs;
      return;
    default:
      fault satisfies never;
  }
}

function injectNetworkFault(context: FaultContext, fault: FaultOfKind<typeof networkFaults>): void {
  const { world, host, later } = context;
  const { network, hosts, scenario } = world;
  switch (fault.kind) {
    case "partition":
      for (const { site: from } of hosts) {
        for (const { site: to } of hosts) {
          if (fault.groups[from] !== fault.groups[to]) later(fault.forMs, network.cut(from, to));
        }
      }
      return;
    case "isolate":
      for (const { site } of hosts) {
        if (host === null || site === host.site) continue;
        later(fault.forMs, network.cut(site, host.site));
        later(fault.forMs, network.cut(host.site, site));
      }
      return;
    case "cut":
      later(fault.forMs, network.cut(fault.from, fault.to));
      return;
    case "loss":
      later(fault.forMs, network.worsen(fault.loss));
      return;
    case "reroute":
      for (const sender of hosts.flatMap(({ processes }) => processes)) {
        const other = host === null ? undefined : pickProcess(world, host);
        if (other) world.routes.set(`${sender.name}>${fault.target}`, other);
      }
      return;
    case "choose-hearers":
      if (host !== null) chooseHearers(context, host, fault);
      return;
    case "slow-disk":
      if (host === null) return;
      host.writeMs = fault.writeMs;
      later(fault.forMs, () => {
        host.writeMs = scenario.writeMs;
      });
      return;
    default:
      fault satisfies never;
  }
}

/** If only one process runs, the host starts another beside it, if the fault model allows. */
function chooseHearers(
  { world, later }: FaultContext,
  host: Host,
  { candidatesReach, forMs }: Extract<Fault, { readonly kind: "choose-hearers" }>,
): void {
  const { random } = world;
  if (host.processes.length === 1 && mayTaint(world, host)) {
    startProcess(world, host, clonedDisk(host, false, random));
  }
  const [older, newer] = [host.processes[0], host.processes.at(-1)];
  if (older === undefined || newer === undefined || older === newer) return;
  host.hearers =
    candidatesReach === "older"
      ? { ofCandidates: older, ofOthers: newer }
      : { ofCandidates: newer, ofOthers: older };
  later(forMs, () => {
    host.hearers = null;
    if (host.processes.length > 1) endProcess(world, random.pick([older, newer]));
  });
}

function injectChainFault(
  { world, host, later }: FaultContext,
  fault: FaultOfKind<typeof chainFaults>,
): void {
  const { chain } = world;
  if (fault.kind === "chain-halt") {
    chain.halt(true);
    later(fault.forMs, () => chain.halt(false));
    return;
  }
  if (fault.kind === "transactions-lost") {
    chain.loseTransactions(true);
    later(fault.forMs, () => chain.loseTransactions(false));
    return;
  }
  if (fault.kind === "reorganise") {
    chain.reorganise(fault.depth, 0.4);
    return;
  }
  const endpoint = host === null ? undefined : chain.endpoints[host.site];
  if (host === null || endpoint === undefined) return;
  switch (fault.kind) {
    case "endpoint-away":
      endpoint.away = true;
      later(fault.forMs, () => {
        endpoint.away = false;
      });
      return;
    case "endpoint-flaps":
      endpoint.away = false;
      endpoint.flapping = { ...fault, responsesLeft: fault.responsesMax, backAtMs: 0 };
      later(fault.forMs, () => {
        endpoint.flapping = null;
      });
      return;
    case "endpoint-lags":
      endpoint.lagBlocks = fault.blocks;
      later(fault.forMs, () => {
        endpoint.lagBlocks = 0;
      });
      return;
    case "endpoint-stuck":
      chain.freezeEndpoint(host.site);
      later(fault.forMs, () => {
        endpoint.stuckAt = null;
      });
      return;
    case "endpoint-lies":
      endpoint.lie = createLie(fault);
      later(fault.forMs, () => {
        endpoint.lie = null;
      });
      return;
    default:
      fault satisfies never;
  }
}

type MemberFault = Exclude<
  Fault,
  | FaultOfKind<typeof processFaults>
  | FaultOfKind<typeof networkFaults>
  | FaultOfKind<typeof chainFaults>
>;

function injectMemberFault({ world, host, later }: FaultContext, fault: MemberFault): void {
  if (fault.kind === "step-down") {
    for (const each of world.hosts.flatMap(({ processes }) => processes)) {
      if (each.replica().leadership?.stage !== "active") continue;
      each.input({ kind: "step-down", successor: null });
    }
    return;
  }
  if (host === null) return;
  switch (fault.kind) {
    case "made-up":
      injectMadeUpCluster(world, host, fault, () => injectAfterLie(world, fault));
      return;
    case "join":
      join(world, host, fault.disk);
      return;
    case "leave":
      depart(world, host, { ...fault, by: "operator" });
      return;
    case "revoke":
      depart(world, host, { ...fault, by: "owner" });
      return;
    case "gone":
      lose(world, host);
      return;
    case "empty-wallet":
      host.isWalletEmpty = true;
      later(fault.forMs, () => {
        host.isWalletEmpty = false;
      });
      return;
    case "refuse":
      later(fault.forMs, refuse(world, host));
      return;
    default:
      fault satisfies never;
  }
}

/** Injects a fault when the lie ends, so that the made-up log is there when others look for the greatest log. */
function injectAfterLie(world: World, { ending, atMs, forMs }: MadeUp): void {
  const downMs = forMs / 10;
  if (ending === "power-cut") {
    injectFault(world, { kind: "crash-all", atMs, spared: [], downMs, lostDisk: null });
  }
  if (ending === "leader-crash") {
    const soon = { afterEffects: 0, downMs: forMs, disk: "kept" } as const;
    injectFault(world, { kind: "crash", atMs, target: "leader", ...soon });
  }
}

function crash(
  world: World,
  process: Process,
  { downMs, disk: wanted }: { readonly downMs: number; readonly disk: DiskAfter },
): void {
  const host = world.hosts[process.site];
  if (host === undefined || !process.alive() || world.calm.isFrozen) return;
  endProcess(world, process);
  const { random } = world;
  const ended = process.disk;
  const disk = diskAfter(host, { ended, wanted, mayTaint: mayTaint(world, host), random });
  if (disk === null) return;
  if (!isInPlay(world, host)) host.rightDisk = disk;
  host.awaited.add(disk);
  world.queue.after(downMs, () => {
    if (world.calm.isFrozen || !host.awaited.delete(disk)) return;
    startProcess(world, host, disk);
  });
}

function resolveTarget({ chain, hosts }: World, target: Target): Host | null {
  if (target !== "leader") return hosts[target] ?? null;
  const serving = findServingHost(hosts);
  const isUnrecorded = ({ replica }: Process) => listUnrecorded(replica().elections).length > 0;
  if (serving?.processes.some(isUnrecorded)) return serving;
  const { leader } = chain.head();
  return leader === null ? null : (hosts[siteOf(leader)] ?? null);
}

function pickProcess({ random }: World, { processes }: Host): Process | undefined {
  return processes.length === 0 ? undefined : random.pick(processes);
}

export function describeFault({ atMs, kind, ...rest }: Fault): string {
  const details = Object.entries(rest).map(([name, value]) => `${name} ${JSON.stringify(value)}`);
  return `${kind} at ${Math.round(atMs)} ms: ${details.join(", ")}`;
}
