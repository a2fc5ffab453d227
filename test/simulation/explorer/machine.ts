/** One machine of a cluster: its inputs, its disk, its endpoint, its clock. */
import type { Effect, Write } from "../../../node/src/consensus/effect.ts";
import type { Input } from "../../../node/src/consensus/input.ts";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import { type Boot, bootKey, term } from "../../../node/src/consensus/state/ids.ts";
import {
  boot as bootReplica,
  type Setup,
  type Step,
} from "../../../node/src/consensus/state/replica.ts";
import { step } from "../../../node/src/consensus/step.ts";
import { newestVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import { type Ledger, toContractView } from "../contract/ledger.ts";
import { fastDigest, fastTree } from "../digest.ts";
import { memberAt } from "../names.ts";
import { Violation } from "../oracle/violation.ts";
import { applyWrite, copyDisk, type Disk, readDisk } from "../world/disk.ts";
import { currentLedger, type Draft, formatBootName, type Machine } from "./cluster.ts";
import { checkStep } from "./history.ts";

export const suspectAfterMs = 1_000;
export const suspendAfterMs = 1_000;
const wallMs = 1_700_000_000_000;
const never = Number.MAX_SAFE_INTEGER;

const calmSetup: Omit<Setup, "self"> = {
  clusterVersionMax: newestVersion,
  contractVersion: 2,
  digest: fastDigest,
  treeHash: fastTree,
  heartbeatMs: suspectAfterMs / 10,
  suspectAfterMs,
  voteFallbackMs: suspectAfterMs * 2,
  chainWaitMs: suspectAfterMs / 2,
  coldStart: "all",
  batchBytesMax: 100_000,
  chunkBytesMax: 100_000,
  batchesInFlightMax: 64,
  retainedEntries: 100,
  checkpointEvery: never,
  checkpointMs: never,
  anchorEveryMs: null,
  suspendAfterMs,
  removeAfterMs: null,
};

export function startMachine(site: number, ordinal: number, disk: Disk): Machine {
  const key = `b${site}${String(ordinal).padStart(4, "0")}`.padEnd(64, "0");
  const self: Boot = { member: memberAt(site), bootKey: bootKey(key) };
  return {
    site,
    boot: self,
    replica: bootReplica({ ...calmSetup, self }, readDisk(disk, fastDigest), 0),
    disk: copyDisk(disk),
    unwritten: null,
    clockMs: 0,
    shown: null,
    misled: false,
    ended: false,
  };
}

/**
 * Applies one input to the machine at this index, with all its consequences on that machine.
 *
 * @returns the effects for others; a message that waits for a slow disk is lost
 */
export function applyInput(draft: Draft, at: number, input: Input): Effect[] {
  const machine = draft.machines[at] as Machine;
  if (machine.ended) return [];
  const taken = runStep(machine, input);
  draft.history = checkStep(draft, machine, taken);
  const { replica, effects } = taken;
  const outgoing = machine.unwritten === null ? [...effects] : effects.filter(mayLeave);
  const writes = effects.flatMap((effect) => (effect.kind === "persist" ? effect.writes : []));
  const halt = effects.find(({ kind }) => kind === "halt");
  draft.machines[at] = { ...machine, replica, ended: halt !== undefined };
  if (writes.length > 0) outgoing.push(...write(draft, at, writes));
  if (effects.some(({ kind }) => kind === "refresh-view"))
    outgoing.push(...readContract(draft, at));
  return outgoing;
}

/** Whether an effect may leave while the disk does not write. */
function mayLeave(effect: Effect): boolean {
  if (effect.kind !== "send") return true;
  const { kind } = effect.message;
  if (effect.after === "now" && (kind === "promise" || kind === "ack")) {
    throw new Violation("durable before reply", `a ${kind} does not wait for the disk`);
  }
  return effect.after === "now";
}

function runStep({ replica, boot }: Machine, input: Input): Step {
  try {
    return step(replica, input);
  } catch (error) {
    throw new Violation(
      "the core does not throw",
      `${formatBootName(boot.bootKey)}: ${String(error)}`,
    );
  }
}

function write(draft: Draft, at: number, writes: readonly Write[]): Effect[] {
  const machine = draft.machines[at] as Machine;
  if (machine.unwritten !== null) {
    draft.machines[at] = { ...machine, unwritten: [...machine.unwritten, ...writes] };
    return [];
  }
  const disk = copyDisk(machine.disk);
  for (const one of writes) applyWrite(disk, one);
  draft.machines[at] = { ...machine, disk };
  const { log, promised } = machine.replica;
  return applyInput(draft, at, {
    kind: "persisted",
    promisedTerm: promised?.term ?? term(0),
    lastIndex: log.last.index,
    lastHash: log.last.hash,
  });
}

/** From now on the disk makes nothing durable, until `catchUp`. */
export function stall(draft: Draft, at: number): void {
  draft.machines[at] = { ...(draft.machines[at] as Machine), unwritten: [] };
}

export function catchUp(draft: Draft, at: number): void {
  const machine = draft.machines[at] as Machine;
  draft.machines[at] = { ...machine, unwritten: null };
  if (machine.unwritten !== null) write(draft, at, machine.unwritten);
}

/** The machine reads the contract through its endpoint. */
export function readContract(draft: Draft, at: number): Effect[] {
  const { shown, replica } = draft.machines[at] as Machine;
  const ledger = currentLedger(draft);
  if (shown === null && replica.permittedAbsent.join() !== ledger.permitted.join())
    applyInput(draft, at, { kind: "permit-read", absent: ledger.permitted });
  const view = shown ?? getView(ledger);
  return replica.elections.chainView === view ? [] : applyInput(draft, at, { kind: "view", view });
}

const views = new WeakMap<Ledger, ContractView>();

export function getView(ledger: Ledger): ContractView {
  const view = views.get(ledger) ?? toContractView(ledger, true);
  views.set(ledger, view);
  return view;
}

export function advanceTime(draft: Draft, at: number, byMs: number): Effect[] {
  const machine = draft.machines[at] as Machine;
  const clockMs = machine.clockMs + byMs;
  draft.machines[at] = { ...machine, clockMs };
  return applyInput(draft, at, { kind: "tick", monotonicMs: clockMs, wallMs });
}
