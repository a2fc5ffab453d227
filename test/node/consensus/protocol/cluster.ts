/**
 * Several replicas in one process, for tests of the protocol's rules. Nothing happens by itself. Messages wait in one
 * queue until they are delivered. Writes are durable at once, or when the disk is released. The contract is a plain
 * `ContractView`. Consent to removals is signed as soon as it is asked for.
 */
import type { Effect, Persist, Send, Write } from "../../../../node/src/consensus/effect.ts";
import type { Input } from "../../../../node/src/consensus/input.ts";
import type { Message } from "../../../../node/src/consensus/message.ts";
import type { ContractView } from "../../../../node/src/consensus/state/contractView.ts";
import type { Boot, BootKey } from "../../../../node/src/consensus/state/ids.ts";
import {
  boot,
  type PersistedState,
  type Replica,
  type Setup,
} from "../../../../node/src/consensus/state/replica.ts";
import { step } from "../../../../node/src/consensus/step.ts";
import { a, b, c, d } from "../boots.ts";
import {
  durable,
  emptyDisk,
  findMessages,
  makeRoster,
  makeSetup,
  makeView,
  receive,
  tick,
} from "../support.ts";

export type Cluster = {
  replica(of: Boot): Replica;
  /** All effects of this boot since the last `forget`. */
  effects(of: Boot): readonly Effect[];
  forget(): void;
  /** Takes the inputs and returns their effects. Messages wait for `deliver`. */
  take(by: Boot, ...inputs: readonly Input[]): readonly Effect[];
  /** Shows this view of the contract to the given boots; by default to all that run. */
  show(view: ContractView, ...to: readonly Boot[]): void;
  /** Delivers messages until none is left. Those to or from a boot that is cut off are lost. */
  deliver(): void;
  /** Lets time pass for all, one heartbeat at a time, and delivers the messages. */
  pass(ms: number): void;
  cut(...boots: readonly Boot[]): void;
  mend(...boots: readonly Boot[]): void;
  /** From now on no write to this disk becomes durable, until the disk is released. */
  holdDisk(of: Boot): void;
  releaseDisk(of: Boot): void;
  /** Stops the process, and returns the contents of its disk. */
  crash(one: Boot): PersistedState;
  start(one: Boot, persisted?: PersistedState): void;
};

type Machine = {
  readonly self: Boot;
  replica: Replica;
  effects: Effect[];
  disk: PersistedState;
  held: boolean;
  /** Writes that are not durable yet, and the messages that wait for them. */
  readonly waiting: (Persist | Send)[];
};

type Envelope = { readonly from: Boot; readonly to: Boot; readonly message: Message };

type World = {
  readonly changes: Partial<Setup>;
  readonly machines: Map<BootKey, Machine>;
  readonly running: Set<BootKey>;
  readonly letters: Envelope[];
  readonly unreachable: Set<BootKey>;
  shown: ContractView | null;
  nowMs: number;
};

/** More than any of these tests needs. The limit stops messages that cause new messages forever. */
const deliveriesMax = 20_000;

/** Registered processes that can all reach one another, but have not seen the contract yet. */
export function createCluster(boots: readonly Boot[], changes: Partial<Setup> = {}): Cluster {
  const world: World = {
    changes,
    machines: new Map(),
    running: new Set(),
    letters: [],
    unreachable: new Set(),
    shown: null,
    nowMs: 0,
  };
  for (const one of boots) start(world, one, emptyDisk);
  for (const one of boots) take(world, one, { kind: "registered" });
  return {
    replica: (of) => getMachine(world, of).replica,
    effects: (of) => getMachine(world, of).effects,
    forget: () => {
      for (const machine of world.machines.values()) machine.effects = [];
    },
    take: (by, ...inputs) => take(world, by, ...inputs),
    show: (view, ...to) => show(world, view, to),
    deliver: () => deliver(world),
    pass: (ms) => pass(world, ms),
    cut: (...ends) => {
      for (const { bootKey } of ends) world.unreachable.add(bootKey);
    },
    mend: (...ends) => {
      for (const { bootKey } of ends) world.unreachable.delete(bootKey);
    },
    holdDisk: (of) => {
      getMachine(world, of).held = true;
    },
    releaseDisk: (of) => {
      getMachine(world, of).held = false;
      sync(world, getMachine(world, of));
    },
    crash: (one) => crash(world, one),
    start: (one, persisted = emptyDisk) => start(world, one, persisted),
  };
}

/** Term 1, led by the first of these members. Its term-start is committed everywhere. */
export function createServingCluster(
  boots: readonly Boot[],
  changes: Partial<Setup> = {},
): Cluster {
  const cluster = createCluster(boots, changes);
  cluster.show(makeView(makeRoster(boots), 1, boots[0] as Boot));
  cluster.deliver();
  cluster.forget();
  return cluster;
}

/** Three members led by A, and D, which registered later. The contract lists D once the test calls `show`. */
export function createClusterWithLearner(): Cluster {
  const cluster = createServingCluster([a, b, c]);
  cluster.start(d);
  cluster.take(d, { kind: "registered" });
  return cluster;
}

/** These boots promise to the leader. All other messages between them are lost. */
export function exchangePromises(cluster: Cluster, leader: Boot, ...by: readonly Boot[]): void {
  for (const one of by) {
    const { leadership } = cluster.replica(leader);
    if (leadership === null) throw new Error("expected a leader");
    const { term, mandate: of, roster } = leadership;
    const prepare = { kind: "prepare", term, mandate: of, rosterHash: roster.hash } as const;
    const [promise] = findMessages(cluster.take(one, receive(leader, prepare)), "promise");
    if (promise === undefined) throw new Error("expected a promise");
    cluster.take(leader, receive(one, promise));
  }
}

function getMachine({ machines }: World, { bootKey }: Boot): Machine {
  const machine = machines.get(bootKey);
  if (machine === undefined) throw new Error(`expected boot ${bootKey} to have been started`);
  return machine;
}

function runningMachines({ machines, running }: World): readonly Machine[] {
  return [...machines.values()].filter(({ self }) => running.has(self.bootKey));
}

function take(world: World, by: Boot, ...inputs: readonly Input[]): readonly Effect[] {
  const machine = getMachine(world, by);
  const before = machine.effects.length;
  for (const input of inputs) {
    if (!world.running.has(by.bootKey)) break;
    const { replica, effects } = step(machine.replica, input);
    machine.replica = replica;
    machine.effects.push(...effects);
    for (const effect of effects) executeEffect(world, machine, effect);
    sync(world, machine);
  }
  return machine.effects.slice(before);
}

function executeEffect(world: World, machine: Machine, effect: Effect): void {
  if (effect.kind === "halt") world.running.delete(machine.self.bootKey);
  if (effect.kind === "persist") machine.waiting.push(effect);
  if (effect.kind === "sign-removal") {
    const { kind: _, ...statement } = effect;
    const removal = { kind: "removal", ...statement, signature: "0x00" } as const;
    take(world, machine.self, { kind: "removal-signed", removal });
  }
  if (effect.kind !== "send") return;
  if (effect.after === "now") enqueueMessage(world, machine, effect);
  else machine.waiting.push(effect);
}

function enqueueMessage({ letters }: World, { self }: Machine, { to, message }: Send): void {
  letters.push({ from: self, to, message });
}

/** Messages without a write before them are sent at once, even while the disk is held. */
function sync(world: World, machine: Machine): void {
  const { waiting, held } = machine;
  const write = waiting.findIndex(({ kind }) => kind === "persist");
  const done = waiting.splice(0, held && write >= 0 ? write : waiting.length);
  for (const effect of done) {
    if (effect.kind === "send") enqueueMessage(world, machine, effect);
    else machine.disk = effect.writes.reduce(applyWrite, machine.disk);
  }
  const wrote = done.some(({ kind }) => kind === "persist");
  if (wrote) take(world, machine.self, durable(machine.disk));
}

function applyWrite(disk: PersistedState, write: Write): PersistedState {
  switch (write.kind) {
    case "promise":
      return { ...disk, promised: write.promised };
    case "entries": {
      const kept = disk.entries.filter(({ index }) => index <= write.after);
      return { ...disk, entries: [...kept, ...write.entries] };
    }
    case "snapshot": {
      const { snapshot } = write;
      const entries = disk.entries.filter(({ index }) => index > snapshot.at.index);
      return { ...disk, snapshot, entries };
    }
    case "install":
      return { ...disk, snapshot: write.snapshot, entries: [] };
    case "omissions":
      return { ...disk, omissions: write.omissions };
    case "clear-damage": {
      const { damage: _, ...intact } = disk;
      return intact;
    }
    default:
      return write satisfies never;
  }
}

function show(world: World, view: ContractView, to: readonly Boot[]): void {
  world.shown = view;
  for (const { self } of runningMachines(world)) {
    if (to.length === 0 || to.includes(self)) take(world, self, { kind: "view", view });
  }
}

function deliver(world: World): void {
  const { letters, unreachable, running } = world;
  for (let count = 0; letters.length > 0; count += 1) {
    if (count > deliveriesMax) throw new Error(`expected rest after ${deliveriesMax} messages`);
    const { from, to, message } = letters.shift() as Envelope;
    const lost = unreachable.has(from.bootKey) || unreachable.has(to.bootKey);
    if (lost || !running.has(to.bootKey)) continue;
    take(world, to, { kind: "received", from, message });
  }
}

function pass(world: World, ms: number): void {
  const heartbeatMs = runningMachines(world)[0]?.replica.setup.heartbeatMs ?? ms;
  const untilMs = world.nowMs + ms;
  while (world.nowMs < untilMs) {
    world.nowMs = Math.min(world.nowMs + heartbeatMs, untilMs);
    for (const { self } of runningMachines(world)) take(world, self, tick(world.nowMs));
    deliver(world);
  }
}

function start(world: World, one: Boot, persisted: PersistedState): void {
  const others = runningMachines(world);
  world.machines.set(one.bootKey, {
    self: one,
    replica: boot({ ...makeSetup(one), ...world.changes }, persisted, world.nowMs),
    effects: [],
    disk: persisted,
    held: false,
    waiting: [],
  });
  world.running.add(one.bootKey);
  for (const { self } of others) {
    take(world, self, { kind: "connected", boot: one });
    take(world, one, { kind: "connected", boot: self });
  }
  if (world.shown !== null) take(world, one, { kind: "view", view: world.shown });
}

function crash(world: World, one: Boot): PersistedState {
  world.running.delete(one.bootKey);
  for (const { self } of runningMachines(world)) {
    take(world, self, { kind: "disconnected", boot: one });
  }
  return getMachine(world, one).disk;
}
