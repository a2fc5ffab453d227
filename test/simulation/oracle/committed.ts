/** Everything ever committed, by index from 1, and the checks that replicas keep it. */
import type { Hash, Term } from "../../../node/src/consensus/state/ids.ts";
import { positionAt } from "../../../node/src/consensus/state/log.ts";
import { asLeader, type Replica } from "../../../node/src/consensus/state/replica.ts";
import { Violation } from "./violation.ts";

/** The first replica that reported an index as committed, and in which term. */
export type Committed = { readonly hash: Hash; readonly inTerm: Term; readonly by: string };

type Known = { readonly committed: readonly Committed[] };

/**
 * A leader with enough promises to begin its term must hold everything committed before, or that would be lost. Equal
 * hashes mean equal prefixes, so it is enough to check the newest entry that it must hold.
 */
export function checkHolds({ committed }: Known, name: string, replica: Replica): void {
  const leadership = asLeader(replica);
  if (leadership === null) return;
  const { log } = replica;
  const index = committed.findLastIndex(({ inTerm }) => inTerm <= leadership.term) + 1;
  const owed = committed[index - 1];
  if (owed === undefined || index < log.before.index) return;
  if (positionAt(log, index)?.hash === owed.hash) return;
  throw new Violation(
    "a leader holds every committed entry",
    `${name}, ${leadership.stage} in ${leadership.term}, lacks index ${index} that ${owed.by} ` +
      `committed in ${owed.inTerm}`,
  );
}

/** Checks that what a replica considers committed was really committed. */
export function checkCommitted({ committed }: Known, name: string, replica: Replica): void {
  const { log, commitIndex } = replica;
  if (commitIndex === 0) return;
  const held = positionAt(log, commitIndex);
  if (held !== null && held.hash === committed[commitIndex - 1]?.hash) return;
  throw new Violation(
    "nothing at or below the commit index is cut or replaced",
    `${name} at its commit index ${commitIndex}: ${held?.hash.slice(0, 8) ?? "nothing"}`,
  );
}
