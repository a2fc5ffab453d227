/**
 * Hosts that show their own node a cluster that never existed: a genesis or a cold start of that node alone, on a
 * lost or old disk, and then perhaps another one. The node believes it, leads, and commits anything. Then the lie
 * ends.
 *
 * The oracle ignores what such a process holds, as long as it stays on its own disk (`hasMadeUpLog`).
 */

import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import { mandate } from "../../../node/src/consensus/state/ids.ts";
import type { Random } from "../../../scripts/lib/random.ts";
import { encodeIncrement } from "../../support/counterCommand.ts";
import { handOver } from "../contract/mandates.ts";
import type { Process } from "../process/process.ts";
import type { Caller, Lie } from "../world/chain.ts";
import { copyDisk } from "../world/disk.ts";
import { diskAfter, type Host, hasMadeUpLog } from "../world/host.ts";
import { endAll, startProcess } from "../world/machines.ts";
import type { World } from "../world/world.ts";
import {
  fakeSoleColdStart,
  fakeSoleGenesis,
  withOwnBeginning,
  withTrueBeginnings,
} from "./lies.ts";
import { drawMadeUp, type FakeViewKind, type Fault, type Target } from "./plan.ts";
import { mayTaint } from "./taint.ts";

export type MadeUp = Extract<Fault, { kind: "made-up" }>;

/** Only some runs have these faults, and then a few. */
export function drawMadeUps(draw: {
  readonly random: Random;
  readonly siteCount: number;
  readonly heartbeatMs: number;
  readonly faultsMs: number;
}): readonly Fault[] {
  const { random, siteCount, heartbeatMs, faultsMs } = draw;
  if (!random.chance(0.4)) return [];
  return Array.from({ length: random.integer(1, 3) }, () => {
    const target: Target = random.chance(0.3) ? "leader" : random.integer(0, siteCount - 1);
    const forMs = random.pick([15, 40]) * heartbeatMs * (0.5 + random.float());
    return drawMadeUp(random, { atMs: faultsMs * random.float(), target, forMs });
  });
}

/** @param strike called when the lie ends */
export function injectMadeUpCluster(
  world: World,
  host: Host,
  fault: MadeUp,
  strike: () => void,
): void {
  const { chain, queue, calm, random, misled } = world;
  const endpoint = chain.endpoints[host.site];
  const [first] = host.processes;
  if (endpoint === undefined || first === undefined || chain.head().mandate === 0) return;
  if (host.processes.length > 1 || endpoint.lie !== null || !mayTaint(world, host)) return;
  // On its own log it reaches later terms than the others, and a longer log.
  if (fault.disk === "old") host.copies.push(copyDisk(first.disk));
  endAll(world, host);
  const disk = diskAfter(host, { ended: first.disk, wanted: fault.disk, mayTaint: true, random });
  if (disk === null) return;
  Object.assign(endpoint, { lie: createScriptedLie(world, fault), makesUp: true });
  const process = startProcess(world, host, disk);
  misled.add(process.boot.bootKey);
  // The made-up contract accepted its registration, too.
  if (fault.tales[0] === "genesis") process.input({ kind: "registered" });
  queue.after(fault.forMs * 0.8, () => !calm.isFrozen && writeLongLog(world, host, process));
  queue.after(fault.forMs, () => {
    if (calm.isFrozen) return;
    endpoint.makesUp = false;
    endpoint.lie = fault.ending === "named" ? withOwnBeginning : null;
    if (fault.ending === "named") handOverToHost(world, host);
    else strike();
    queue.after(fault.forMs, () => {
      if (!calm.isFrozen && endpoint.lie === withOwnBeginning) endpoint.lie = null;
    });
  });
}

/** Shows each boot one fake view for a while, whatever the real contract says, and then the next. */
function createScriptedLie({ queue }: World, { tales, names, forMs }: MadeUp): Lie {
  const untilMs = tales.map((_, at) => queue.nowMs() + (forMs * (at + 1)) / tales.length);
  const viewsByBoot = new Map<string, { readonly at: number; readonly view: ContractView }>();
  return (truth, caller) => {
    const known = viewsByBoot.get(caller.boot.bootKey);
    const at = Math.max(
      untilMs.findIndex((endMs) => queue.nowMs() < endMs),
      known?.at ?? 0,
    );
    if (known?.at === at) return known.view;
    const view = createFakeView(
      tales[at] ?? "cold start",
      { truth, asker: caller, names },
      known?.view ?? null,
    );
    viewsByBoot.set(caller.boot.bootKey, { at, view });
    return view;
  };
}

function createFakeView(
  tale: FakeViewKind,
  about: {
    readonly truth: ContractView;
    readonly asker: Caller;
    readonly names: MadeUp["names"];
  },
  before: ContractView | null,
): ContractView {
  const { truth, asker: caller, names } = about;
  if (tale === "genesis") return fakeSoleGenesis(truth, caller);
  if (tale === "true beginnings" && before !== null) return withTrueBeginnings(before, truth);
  const later = mandate(Math.max(truth.mandate, (before?.mandate ?? 0) + 1));
  return fakeSoleColdStart({ ...truth, mandate: later }, caller, names);
}

/** The leader hands over to it, as if members that hear nobody else had voted for it. */
function handOverToHost({ chain }: World, { member }: Host): void {
  const { leader, mandate: now } = chain.head();
  if (leader === null || leader === member) return;
  const change = { sender: leader, mandate: now, successor: member };
  chain.send(null, { name: "hand-over to whom its host lies to", call: handOver(change) });
}

/** Writes more than the others can have committed, unless another lie has shown it the true cluster again. */
function writeLongLog({ oracle }: World, host: Host, process: Process): void {
  if (process.replica().leadership?.stage !== "active") return;
  if (!hasMadeUpLog(host, process.disk, process.replica())) return;
  const commands = Array.from({ length: oracle.committedTo() + 20 }, () => ({
    ticket: 0,
    payload: encodeIncrement(1, null),
  }));
  process.input({ kind: "propose", wallMs: 0, commands });
}
