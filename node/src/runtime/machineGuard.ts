/**
 * Keeps a write from being committed on one machine alone, if that machine has a quorum of the members.
 *
 * A leader on such a machine holds back the acks of its neighbours, until a member on another machine has acknowledged
 * the same entries. The core sees only a late message, which it must tolerate anyway. Responses, watches and effects all
 * wait for the commit, so they need no code of their own. In place of a held ack, the core gets a copy with the position
 * that it knows already. That copy still confirms the leader and its reads.
 *
 * An ack waits for one suspicion time at most. The leader then goes on alone, until a member on another machine has
 * caught up. A term-start never waits, because that could cost an election.
 */
import type { Input } from "../consensus/input.ts";
import type { BootKey } from "../consensus/state/ids.ts";
import { positionAt } from "../consensus/state/log.ts";
import { validBoot } from "../consensus/state/membership.ts";
import { quorumSize } from "../consensus/state/quorum.ts";
import { asLeader, type Leading, type Replica } from "../consensus/state/replica.ts";
import { findMember } from "../consensus/state/roster.ts";
import type { Log } from "./ports.ts";

export type MachineGuard = {
  /** @returns what the core gets in place of this input */
  filter(input: Input, replica: Replica): Input;
  /** Call this after each turn's inputs. @returns the acks that have waited long enough */
  release(replica: Replica): readonly Input[];
  /** Whether this leader commits writes on its own machine alone, although the cluster has another. */
  isAlone(): boolean;
};

export type MachineGuardOptions = {
  /** The device in a boot's quote; null until that is verified. */
  readonly findDevice: (bootKey: BootKey) => string | null;
  readonly log: Pick<Log, "info" | "warn">;
};

/** `others` are the connected members on other machines. */
type Layout = { readonly neighbours: readonly BootKey[]; readonly others: readonly BootKey[] };
/** A log index that another machine should have within one suspicion time. */
type Goal = { readonly index: number; readonly sinceMs: number };

export function createMachineGuard({ findDevice, log }: MachineGuardOptions): MachineGuard {
  /** Read at each tick, and until the leader is active; null if there is nothing to guard. */
  let layout: Layout | null = null;
  /** Set while the leader goes on alone. */
  let catchUp: Goal | null = null;
  let held: (Goal & { readonly input: Input })[] = [];

  function updateCatchUp(replica: Replica, { others }: Layout, reachedIndex: number): void {
    const { awakeMs, setup } = replica;
    const isOverdue = (goal?: Goal) => awakeMs - (goal?.sinceMs ?? awakeMs) >= setup.suspectAfterMs;
    const newGoal = { index: replica.log.last.index, sinceMs: awakeMs };
    if (catchUp === null) {
      if (others.length > 0 && !isOverdue(held.find(({ index }) => index > reachedIndex))) return;
      catchUp = newGoal;
      log.warn({}, "writes are stored on one machine only, until a member on another catches up");
    } else if (isOverdue(catchUp)) catchUp = newGoal;
    else if (reachedIndex >= catchUp.index) {
      catchUp = null;
      log.info({}, "writes wait for a member on another machine again");
    }
  }

  return {
    filter(input, replica) {
      const { leadership, log: entries, awakeMs } = replica;
      if (input.kind === "tick" || leadership?.stage !== "active")
        layout = readLayout(replica, findDevice);
      if (layout === null || catchUp !== null || input.kind !== "received") return input;
      const { from, message } = input;
      if (message.kind !== "ack" || !layout.neighbours.includes(from.bootKey)) return input;
      if (leadership?.stage !== "active" || message.term !== leadership.term) return input;
      const index = message.matchIndex;
      const matchIndex = leadership.progress.get(from.bootKey)?.matchIndex ?? index;
      if (index <= Math.max(matchIndex, findReachedIndex(leadership, layout))) return input;
      // The core ignores such an ack, and must not get a valid copy.
      if (positionAt(entries, index)?.hash !== message.matchHash) return input;
      held.push({ input, index, sinceMs: awakeMs });
      const matchHash = positionAt(entries, matchIndex)?.hash ?? message.matchHash;
      return { ...input, message: { ...message, matchIndex, matchHash } };
    },
    release(replica) {
      const { leadership } = replica;
      if (layout === null && leadership === null) catchUp = null;
      let reachedIndex = Number.POSITIVE_INFINITY;
      if (layout !== null && leadership?.stage === "active") {
        const index = findReachedIndex(leadership, layout);
        updateCatchUp(replica, layout, index);
        if (catchUp === null) reachedIndex = index;
      }
      if (held.length === 0) return [];
      const due = held.filter(({ index }) => index <= reachedIndex);
      held = held.filter(({ index }) => index > reachedIndex);
      return due.map(({ input }) => input);
    },
    isAlone: () => layout !== null && catchUp !== null,
  };
}

/** @returns null unless this replica leads, and its machine has a quorum of the members, but not all */
function readLayout(
  replica: Replica,
  findDevice: MachineGuardOptions["findDevice"],
): Layout | null {
  const leadership = asLeader(replica);
  const device = leadership && findDevice(replica.setup.self.bootKey);
  if (leadership === null || device === null) return null;
  const { roster, progress } = leadership;
  const neighbours = roster.members
    .flatMap(({ id }) => validBoot(replica.membership, roster, id) ?? [])
    .filter((bootKey) => findDevice(bootKey) === device);
  const size = roster.members.length;
  if (neighbours.length < quorumSize(size) || neighbours.length === size) return null;
  const others = [...progress.values()]
    .filter(({ boot }) => findMember(roster, boot.member) !== undefined)
    .map(({ boot }) => boot.bootKey)
    .filter((bootKey) => replica.peers.get(bootKey)?.connected && findDevice(bootKey) !== device);
  return { neighbours, others };
}

/** The highest index that another machine has on its disk. */
function findReachedIndex({ progress }: Leading, { others }: Layout): number {
  return Math.max(0, ...others.map((bootKey) => progress.get(bootKey)?.matchIndex ?? 0));
}
