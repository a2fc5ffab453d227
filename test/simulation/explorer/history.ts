/** The invariants after every step, over everything ever committed (protocol.md, "Invariants"). */
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import type { Replica, Step } from "../../../node/src/consensus/state/replica.ts";
import { checkCommitted, checkHolds } from "../oracle/committed.ts";
import { Violation } from "../oracle/violation.ts";
import { type Draft, formatBootName, type History, type Machine } from "./cluster.ts";

export const noHistory: History = { committed: [], leaders: new Map() };

/** @throws Violation if this step of `machine` breaks an invariant */
export function checkStep(draft: Draft, machine: Machine, { replica, effects }: Step): History {
  const { history, machines } = draft;
  const { replica: before, misled } = machine;
  const name = formatBootName(machine.boot.bootKey);
  if (misled || replica === before) return history;
  if (replica.commitIndex < before.commitIndex) {
    const fall = `from ${before.commitIndex} to ${replica.commitIndex}`;
    throw new Violation("the commit index never falls within a boot", `${name} ${fall}`);
  }
  let known = history;
  for (const effect of effects) {
    if (effect.kind === "commit") known = withCommits(known, name, effect.entries, replica);
    // A read's ticket is the number of entries that were committed when it began.
    if (effect.kind === "read-ready" && effect.tickets.some((owed) => owed > effect.index)) {
      throw new Violation("no read is stale", `${name} reads at index ${effect.index}`);
    }
    if (effect.kind === "halt" && effect.reason === "invariant") {
      throw new Violation("no replica halts", `${name}: ${effect.detail}`);
    }
  }
  checkCommitted(known, name, replica);
  if (known !== history) {
    for (const other of machines) {
      if (other === machine || other.misled || other.ended) continue;
      checkHolds(known, formatBootName(other.boot.bootKey), other.replica);
    }
  }
  return replica.leadership === before.leadership ? known : withLeader(known, name, replica);
}

function withLeader(history: History, name: string, replica: Replica): History {
  const { leadership } = replica;
  if (leadership?.stage !== "active") return history;
  checkHolds(history, name, replica);
  const rival = history.leaders.get(leadership.term);
  if (rival === name) return history;
  if (rival !== undefined) {
    throw new Violation("one active leader a term", `${rival} and ${name} in ${leadership.term}`);
  }
  return { ...history, leaders: new Map(history.leaders).set(leadership.term, name) };
}

function withCommits(
  history: History,
  by: string,
  entries: readonly Entry[],
  after: Replica,
): History {
  const committed = [...history.committed];
  for (const { index, hash, term } of entries) {
    const inTerm = after.leadership?.term ?? after.following?.term ?? term;
    const known = committed[index - 1];
    if (known === undefined) committed.push({ hash, inTerm, by });
    else if (known.hash !== hash) {
      throw new Violation(
        "no two replicas commit different entries at one index",
        `${by} differs at ${index} from ${known.by} (committed in ${known.inTerm})`,
      );
    }
  }
  return committed.length === history.committed.length ? history : { ...history, committed };
}
