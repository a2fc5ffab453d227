/**
 * Plays a walk of the model on the real core, in the world of `allHosts/`. Each action becomes the same inputs, whatever the
 * model expects of it. The hosts drop every message that the action does not need, and withhold the members' own transactions.
 */
import type { Message } from "../../../node/src/consensus/message.ts";
import { greatestLog } from "../../../node/src/consensus/state/greatestLog.ts";
import { noBoot, type Term } from "../../../node/src/consensus/state/ids.ts";
import { entryAt } from "../../../node/src/consensus/state/log.ts";
import { asLeader } from "../../../node/src/consensus/state/replica.ts";
import { mine, submitAnchor, submitConflicting, toKey } from "../allHosts/chain.ts";
import { getEntry, holds, type TrueEntry } from "../allHosts/history.ts";
import {
  closeChannel,
  deliver,
  enrol,
  found,
  openChannel,
  takeSnapshot,
  write,
} from "../allHosts/hosts.ts";
import { give, show, startProcess, tickMs } from "../allHosts/process.ts";
import { judge, type Outcome } from "../allHosts/simulate.ts";
import {
  type Block,
  createWorld,
  type Envelope,
  type Process,
  type World,
} from "../allHosts/world.ts";
import { oneLogRevision } from "../contract/checkpoints.ts";
import { type Call, startTerm } from "../contract/ledger.ts";
import { admit, coldStart, remove } from "../contract/mandates.ts";
import { leave } from "../contract/roster.ts";
import { fastDigest } from "../digest.ts";
import { memberAt } from "../names.ts";
import { copyDisk, type Disk } from "../world/disk.ts";
import type { Action, BootAction, HostAction, Walk } from "./actions.ts";
import type { Label } from "./state.ts";

export type Stage = {
  readonly world: World;
  readonly processes: Map<Label, Process>;
  readonly blocks: Map<Label, Block>;
  readonly backups: Map<Label, { readonly of: Process; readonly disk: Disk }>;
  readonly writes: Map<Label, { readonly entry: TrueEntry; readonly term: Term }>;
  readonly rejoinRequests: Envelope[];
};

/** Longer than any wait of a candidate. */
const longWaitMs = 100 * tickMs;
/** Enough for a suspension. */
const silenceTicks = 20;

/** @param afterAction for a comparison with the model */
export function replay(
  { settings, actions }: Walk,
  { isRecording = false, afterAction = (_stage: Stage, _action: Action): void => {} } = {},
): Outcome {
  const world = createWorld(
    {
      ...settings,
      contractRevision: oneLogRevision,
      batchBytesMax: 1,
      retainedEntries: 0,
      chainWaitMs: null,
      suspendAfterMs: 5 * tickMs,
      // Only an action appends a mark, and a leader sends all entries without waiting for acks.
      setup: { checkpointMs: Number.POSITIVE_INFINITY, batchesInFlightMax: 1_000 },
    },
    isRecording,
  );
  return judge(world, () => {
    const stage: Stage = {
      world,
      processes: new Map(found(world).entries()),
      blocks: new Map([[0, world.head]]),
      backups: new Map(),
      writes: new Map(),
      rejoinRequests: [],
    };
    for (const action of actions) {
      world.trace.note(() => `hosts: ${JSON.stringify(action)}`);
      if ("boot" in action) actOnBoot(stage, action);
      else actAsHosts(stage, action);
      if ("label" in action) stage.blocks.set(action.label, world.head);
      dropMessages(stage);
      submitConflicting(world);
      afterAction(stage, action);
    }
  });
}

function actOnBoot(stage: Stage, action: BootAction): void {
  const { world, processes } = stage;
  const process = processes.get(action.boot);
  const peer = "peer" in action ? processes.get(action.peer) : process;
  if (process === undefined || peer === undefined) return;
  const { log, commitIndex, certification } = process.replica;
  switch (action.kind) {
    case "read":
      show(world, process, stage.blocks.get(action.block) ?? world.head);
      serveFetches(world, process);
      return;
    case "ask":
      ask(stage, process, peer);
      return;
    case "replicate":
      replicate(stage, process, peer, log.last.index - action.withheld);
      return;
    case "rejoin": {
      const request = stage.rejoinRequests.findLast(
        ({ from, to }) => from === peer && to === process,
      );
      if (request !== undefined) deliver(world, request);
      return;
    }
    case "write": {
      write(world, process, 1);
      const { hash, term } = entryAt(process.replica.log, log.last.index + 1) ?? {};
      if (hash !== undefined && term !== undefined)
        stage.writes.set(action.label, { entry: getEntry(world.history, hash), term });
      return;
    }
    case "certify":
      give(world, process, { kind: "checkpoint-requested", index: log.last.index });
      return;
    case "suspend":
      suspend(stage, process, action.member);
      return;
    case "respond": {
      const { entry, term } = stage.writes.get(action.write) ?? {};
      const tip = entry && world.tips.committed.get(entry.beginning);
      if (entry !== undefined && term !== undefined && tip !== undefined && holds(tip, entry))
        give(world, process, { kind: "write-committed", index: entry.index, term });
      return;
    }
    case "compact":
      // Otherwise a leader keeps entries for its followers.
      for (const follower of process.channels.values()) closeChannel(world, process, follower);
      takeSnapshot(world, process, commitIndex - action.kept);
      return;
    case "backup":
      stage.backups.set(action.label, { of: process, disk: copyDisk(process.disk) });
      return;
    case "anchor": {
      const { ownSigned } = certification;
      const signed = ownSigned && world.signed.get(toKey(ownSigned.checkpoint));
      if (signed) submitAnchor(world, signed);
      return;
    }
  }
}

function actAsHosts({ world, processes, backups }: Stage, action: HostAction): void {
  const { leader: sender, mandate, roster } = world.head.ledger;
  if (sender === null) return;
  const send = (call: Call) => mine(world, { name: action.kind, call });
  switch (action.kind) {
    case "start": {
      const backup = backups.get(action.backup);
      if (backup !== undefined)
        processes.set(action.label, startProcess(world, backup.of.boot.member, backup.disk));
      return;
    }
    case "cold-start": {
      const named = action.boots.flatMap((label) => processes.get(label) ?? []);
      const logs = named.map(({ replica }) => ({ ...replica.membership, last: replica.log.last }));
      const bootKeys = roster.members.map(
        ({ id }) => named.find(({ boot }) => boot.member === id)?.boot.bootKey ?? noBoot,
      );
      send(
        coldStart({ sender, mandate, bootKeys, former: greatestLog(logs).beginning }, fastDigest),
      );
      return;
    }
    case "elect":
      send((before) => startTerm(before, memberAt(action.member)));
      return;
    case "admit": {
      processes.set(action.label, enrol(world, memberAt(action.member)));
      for (const pending of world.head.ledger.pending)
        send(admit({ sender, mandate, ...pending }, fastDigest));
      return;
    }
    case "remove":
      for (const { id, slot } of roster.members.filter(
        ({ id }) => id === memberAt(action.member),
      )) {
        send(leave(id));
        send(remove({ sender, mandate, slot }, fastDigest));
      }
  }
}

function ask(stage: Stage, leader: Process, peer: Process): void {
  const { world } = stage;
  // The first channel to a boot would restart the wait.
  openChannel(world, leader, peer);
  // The first wait may end in a new term, in which a cold start waits again.
  for (let count = 0; count < 2; count += 1) {
    if (count > 0 && leader.replica.leadership?.stage !== "gathering") return;
    tick(world, leader, longWaitMs);
    serveFetches(world, leader);
  }
  if (leader.replica.leadership?.stage !== "gathering") return;
  reconnect(stage, leader, peer);
  deliverNext(world, leader, peer, ["prepare"]);
  deliverNext(world, peer, leader, ["promise", "refusal"]);
  serveFetches(world, leader);
}

function serveFetches(world: World, leader: Process): void {
  for (;;) {
    const { leadership } = leader.replica;
    if (leadership?.stage !== "fetching" || !leader.isAlive) return;
    const holder = world.processes.get(leadership.from.bootKey) as Process;
    deliverNext(world, leader, holder, ["fetch"]);
    if (deliverNext(world, holder, leader, ["fetched", "fetch-failed"]) === null)
      closeChannel(world, leader, holder);
  }
}

/** The leader gets the first ack and the last. The follower learns only of a commit that the first has caused. */
function replicate(stage: Stage, leader: Process, follower: Process, endIndex: number): void {
  const { world } = stage;
  if (asLeader(leader.replica) === null) return;
  const isAllowed = ({ message }: Envelope) =>
    message.kind !== "append" || message.entries.every(({ index }) => index <= endIndex);
  reconnect(stage, leader, follower);
  for (let reply: Message | null = null; reply?.kind !== "ack";) {
    const [probe] = take(world, leader, follower, ["append", "snapshot-chunk"]);
    if (probe === undefined || !isAllowed(probe)) return;
    deliver(world, probe);
    reply = deliverNext(world, follower, leader, ["ack", "reject", "refusal"]);
  }
  let lastAck: Envelope | undefined;
  for (const envelope of take(world, leader, follower, ["append"])) {
    const { message } = envelope;
    if (message.kind !== "append" || message.entries.length === 0 || !isAllowed(envelope)) continue;
    deliver(world, envelope);
    [lastAck] = take(world, follower, leader, ["ack"]);
    if (lastAck === undefined) return;
  }
  if (lastAck !== undefined) deliver(world, lastAck);
}

/** The leader hears all its followers but one, until it appends an entry. */
function suspend({ world }: Stage, leader: Process, member: number): void {
  const silent = leader.channels.get(memberAt(member));
  if (silent !== undefined) closeChannel(world, leader, silent);
  const { log, membership } = leader.replica;
  for (let left = silenceTicks; left > 0; left -= 1) {
    tick(world, leader, tickMs);
    if (leader.replica.log !== log) return;
    for (const follower of leader.channels.values()) {
      if (membership.valid.get(follower.boot.member) !== follower.boot.bootKey) continue;
      deliverNext(world, leader, follower, ["append"]);
      deliverNext(world, follower, leader, ["ack"]);
    }
  }
}

function tick(world: World, process: Process, ms: number): void {
  world.nowMs += ms;
  give(world, process, {
    kind: "tick",
    monotonicMs: process.replica.nowMs + ms,
    wallMs: world.nowMs,
  });
}

/** A new channel makes the leader send its `prepare`, or a heartbeat. */
function reconnect(stage: Stage, leader: Process, peer: Process): void {
  const { world } = stage;
  if (leader.channels.get(peer.boot.member) === peer) closeChannel(world, leader, peer);
  dropMessages(stage);
  openChannel(world, leader, peer);
}

function dropMessages({ world, rejoinRequests }: Stage): void {
  rejoinRequests.push(...world.inFlight.filter(({ message }) => message.kind === "rejoin-request"));
  world.inFlight = [];
}

/** Removes these messages from the network, and returns them. */
function take(
  world: World,
  from: Process,
  to: Process,
  kinds: readonly Message["kind"][],
): Envelope[] {
  const isTaken = (one: Envelope) =>
    one.from === from && one.to === to && kinds.includes(one.message.kind);
  const taken = world.inFlight.filter(isTaken);
  world.inFlight = world.inFlight.filter((one) => !isTaken(one));
  return taken;
}

/** Delivers the first of these messages, and drops the others. */
function deliverNext(
  world: World,
  from: Process,
  to: Process,
  kinds: readonly Message["kind"][],
): Message | null {
  const [first] = take(world, from, to, kinds);
  if (first !== undefined) deliver(world, first);
  return first?.message ?? null;
}
