/** One boot: the real core without a store, on a disk whose writes are durable at once. */
import { BrokenInvariant } from "../../../node/src/consensus/assertions/brokenInvariant.ts";
import type { Effect, Write } from "../../../node/src/consensus/effect.ts";
import type { Input } from "../../../node/src/consensus/input.ts";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { type Boot, bootKey, type MemberId, term } from "../../../node/src/consensus/state/ids.ts";
import {
  boot as bootReplica,
  type Setup,
  type Step,
} from "../../../node/src/consensus/state/replica.ts";
import { step } from "../../../node/src/consensus/step.ts";
import { newestVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import { signCheckpoint } from "../contract/checkpoints.ts";
import { signVote } from "../contract/mandates.ts";
import { fastDigest, fastTree } from "../digest.ts";
import { letterOf } from "../names.ts";
import { describeDisk, traceStep } from "../tracing/observer.ts";
import { toTransaction } from "../world/contractRequests.ts";
import { applyWrite, copyDisk, type Disk } from "../world/disk.ts";
import { recordSignature, toKey } from "./chain.ts";
import { getEntry } from "./history.ts";
import { observeStep, observeWrite } from "./observer.ts";
import type { Block, Process, Settings, World } from "./world.ts";

export const tickMs = 100;

/** Starts a new boot on a copy of the disk. */
export function startProcess(world: World, member: MemberId, disk: Disk): Process {
  const { processes, settings } = world;
  const boot = { member, bootKey: bootKey(`b${processes.size}b`.padEnd(64, "0")) };
  const earlier = [...processes.values()].filter((other) => other.boot.member === member);
  const { promised, snapshot, omissions, damage } = disk;
  const entries = disk.entries.slice((snapshot?.at.index ?? 0) - disk.beforeIndex);
  const persisted = {
    promised,
    snapshot,
    entries,
    omissions,
    ...(damage === null ? {} : { damage }),
  };
  const process: Process = {
    boot,
    name: `${letterOf(member)}${earlier.length + 1}`,
    disk: copyDisk(disk),
    replica: bootReplica(createSetup(settings, boot), persisted, 0),
    isAlive: true,
    block: null,
    channels: new Map(),
    marks: new Map(),
    checkpoints: new Map(),
    lastAck: { said: "" },
  };
  processes.set(boot.bootKey, process);
  world.trace.note(() => `${process.name} starts${describeDisk(process.replica)}`);
  return process;
}

/** The times are as short as the core allows, so that few ticks pass in which nothing happens. */
function createSetup(settings: Settings, self: Boot): Setup {
  return {
    ...settings,
    self,
    clusterVersionMax: newestVersion,
    contractVersion: 2,
    digest: fastDigest,
    treeHash: fastTree,
    heartbeatMs: tickMs,
    suspectAfterMs: tickMs * 4,
    voteFallbackMs: tickMs * 8,
    chunkBytesMax: 1_000,
    batchesInFlightMax: 8,
    checkpointEvery: 1_000,
    checkpointMs: tickMs,
    anchorEveryMs: tickMs,
    removeAfterMs: null,
    ...settings.setup,
  };
}

/** Lets the process read the contract at this block, which may be older than the last one that it read. */
export function show(world: World, process: Process, block: Block): void {
  if (process.block === block || !process.isAlive) return;
  if (block.number < (process.block?.number ?? 0)) world.counts["views older than the last"] += 1;
  process.block = block;
  world.trace.note(() => `${process.name} reads block ${block.number}`);
  give(world, process, { kind: "view", view: block.view });
  const { permitted } = block.ledger;
  if (permitted.join() !== process.replica.permittedAbsent.join())
    give(world, process, { kind: "permit-read", absent: permitted });
}

/** Gives the process an input, and then the results of its writes, hashes and signatures. */
export function give(world: World, process: Process, first: Input): void {
  const inputs = [first];
  for (const input of inputs) {
    const before = process.replica;
    const taken = process.isAlive ? tryStep(world, process, input) : null;
    if (taken === null) return;
    process.replica = taken.replica;
    if (world.trace.recording) traceStep(world, process.lastAck, { process, before, input, taken });
    for (const effect of taken.effects)
      if (process.isAlive) perform(world, process, effect, inputs);
    if (process.isAlive) observeStep(world, process, taken.effects);
  }
}

function tryStep(world: World, process: Process, input: Input): Step | null {
  world.stepCount += 1;
  try {
    return step(process.replica, input);
  } catch (error) {
    if (!(error instanceof BrokenInvariant)) throw error;
    world.trace.note(() => `${process.name} fails an assertion: ${error.message}`);
    world.assertions.add(error.invariant);
    process.isAlive = false;
    return null;
  }
}

function perform(world: World, process: Process, effect: Effect, inputs: Input[]): void {
  const { boot, name, replica } = process;
  switch (effect.kind) {
    case "send": {
      const to = world.processes.get(effect.to.bootKey);
      if (to !== undefined) world.inFlight.push({ from: process, to, message: effect.message });
      return;
    }
    case "persist":
      inputs.push(persist(world, process, effect.writes));
      return;
    case "commit":
      for (const entry of effect.entries) apply(world, process, entry, inputs);
      return;
    case "sign-checkpoint": {
      const { checkpoint } = effect;
      // Like the runtime, it signs no state that it has not hashed itself.
      if (process.marks.get(checkpoint.index) !== checkpoint.stateHash) return;
      recordSignature(world, process, checkpoint);
      const signature = signCheckpoint(boot.member, checkpoint);
      inputs.push({ kind: "checkpoint-signed", signed: { checkpoint, signature } });
      return;
    }
    case "sign-vote": {
      const { mandate, successor, deadline } = effect;
      const signature = signVote(boot.member, effect);
      inputs.push({
        kind: "vote-signed",
        vote: { kind: "no-confidence", mandate, successor, deadline, signature },
      });
      return;
    }
    case "anchor": {
      const signed = world.signed.get(toKey(effect.checkpoint));
      if (signed !== undefined) signed.isSentByLeader = true;
      return;
    }
    case "submit-no-confidence":
    case "cast-vote":
    case "hand-over":
    case "cold-start":
    case "admit":
    case "remove": {
      const transaction = toTransaction(world, { boot, name, replica: () => replica }, effect);
      if (transaction !== null) world.requested.push(transaction);
      return;
    }
    case "halt":
      world.counts.halts += 1;
      process.isAlive = false;
      return;
    default:
      // The hosts ignore requests for a new view, and never pass on a report of equivocation.
      return;
  }
}

function persist(world: World, process: Process, writes: readonly Write[]): Input {
  const { disk, replica } = process;
  for (const write of writes) {
    observeWrite(world, process, write);
    applyWrite(disk, write);
  }
  const { promised, log } = replica;
  return {
    kind: "persisted",
    promisedTerm: promised?.term ?? term(0),
    lastIndex: log.last.index,
    lastHash: log.last.hash,
  };
}

function apply(
  { history }: World,
  process: Process,
  { index, hash, body }: Entry,
  inputs: Input[],
): void {
  if (body.kind === "checkpoint")
    process.checkpoints.set(body.checkpoint.index, getEntry(history, hash));
  if (body.kind !== "mark") return;
  process.marks.set(index, hash);
  inputs.push({ kind: "state-hashed", index, stateHash: hash });
}
