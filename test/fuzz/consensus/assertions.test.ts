/**
 * No host can make an assertion of the core fail. The simulation stays within the fault model, whereas here every host
 * is bad: logs fork and writes are lost, and still each replica's own steps must pass.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import { type Boot, bootKey } from "../../../node/src/consensus/state/ids.ts";
import { sliceEntries } from "../../../node/src/consensus/state/log.ts";
import type { PersistedState, Replica } from "../../../node/src/consensus/state/replica.ts";
import { a, b, c } from "../../node/consensus/boots.ts";
import { createServingCluster } from "../../node/consensus/protocol/cluster.ts";
import {
  emptyDisk,
  findEffects,
  makeRoster,
  makeView,
  propose,
  receive,
  withColdStart,
} from "../../node/consensus/support.ts";
import { runs } from "../support/runs.ts";

const kinds = [
  "write",
  "read",
  "wait",
  "snapshot",
  "cut",
  "stall",
  "heal",
  "clone",
  "restart",
  "elect",
  "cold start",
  "old view",
  "replay",
] as const;
const choice = fc.noBias(fc.nat(9_999));
const moves = fc.record({
  kind: fc.noBias(fc.constantFrom(...kinds)),
  who: choice,
  first: choice,
  second: choice,
});
type Move = typeof moves extends fc.Arbitrary<infer Value> ? Value : never;

function pick<Item>(items: readonly Item[], number: number): Item {
  return items[number % items.length] ?? expect.unreachable();
}

function copyDisk({ promised, snapshot, log }: Replica): PersistedState {
  return {
    promised,
    snapshot,
    entries: sliceEntries(log, snapshot?.at.index ?? 0, log.last.index),
  };
}

function createHosts(coldStart: "all" | "majority") {
  const cluster = createServingCluster([a, b, c], { coldStart, retainedEntries: 1 });
  return {
    cluster,
    boots: [a, b, c],
    disks: [emptyDisk],
    views: [makeView(makeRoster([a, b, c]), 1, a)],
  };
}
type Hosts = ReturnType<typeof createHosts>;

/** The new boot gets any log and any promise that any member has ever had. */
function startBoot(
  { cluster, boots, disks }: Hosts,
  former: Boot,
  { kind, first, second }: Move,
): void {
  if (kind === "restart") cluster.crash(former);
  const next = { ...former, bootKey: bootKey(`${disks.length}`.padStart(64, "e")) };
  boots[boots.indexOf(former)] = next;
  cluster.start(next, { ...pick(disks, first), promised: pick(disks, second).promised });
}

/** Shows a new mandate, of any roster, to the boots of that roster. */
function showMandate({ cluster, boots, views }: Hosts, leader: Boot, { kind, first }: Move): void {
  const members = boots.filter((boot, slot) => boot === leader || (first >> (2 * slot)) % 4 > 0);
  const { beginnings } = pick(views, views.length - 1);
  const elected: ContractView = {
    ...makeView(makeRoster(members), views.length + 1, leader),
    beginnings,
  };
  const view = kind === "elect" ? elected : withColdStart(elected, members, elected.mandate);
  views.push(view);
  cluster.show(view, ...members);
}

function play(hosts: Hosts, move: Move): void {
  const { cluster, boots, disks, views } = hosts;
  const boot = pick(boots, move.who);
  const replica = cluster.replica(boot);
  disks.push(copyDisk(replica));
  const actions: Record<Move["kind"], () => unknown> = {
    write: () => boots.map((each) => cluster.take(each, propose(move.first, move.second))),
    read: () => cluster.take(boot, { kind: "read", tickets: [1] }),
    wait: () => cluster.pass(300),
    snapshot: () =>
      cluster.take(boot, {
        kind: "state-captured",
        index: replica.commitIndex,
        state: Uint8Array.of(1),
      }),
    cut: () => cluster.cut(boot),
    stall: () => cluster.holdDisk(boot),
    heal() {
      cluster.mend(...boots);
      for (const each of boots) cluster.releaseDisk(each);
    },
    clone: () => startBoot(hosts, boot, move),
    restart: () => startBoot(hosts, boot, move),
    elect: () => showMandate(hosts, boot, move),
    "cold start": () => showMandate(hosts, boot, move),
    "old view": () => cluster.show(pick(views, move.first), boot),
    replay() {
      const sent = findEffects(cluster.effects(boot), "send");
      for (const { to, message } of sent.slice(move.first % sent.length).slice(0, 10))
        cluster.take(to, receive(boot, message));
    },
  };
  actions[move.kind]();
  if (move.second % 2 === 0) cluster.pass(100);
}

test("the core's assertions hold with any disks, views and replayed messages", async () => {
  const coldStarts = fc.constantFrom("all", "majority");
  await fc.assert(
    fc.property(coldStarts, fc.array(moves, { maxLength: 60, size: "max" }), (coldStart, all) => {
      const hosts = createHosts(coldStart);
      for (const move of all) expect(() => play(hosts, move)).not.toThrow();
    }),
    runs(100),
  );
});
