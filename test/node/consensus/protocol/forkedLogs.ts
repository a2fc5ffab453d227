/** A, B and C began a log with the genesis. In mandate 2, the contract has a cold start that names A2, B and C2. */
import type { Anchor } from "../../../../node/src/consensus/checkpoints/checkpoint.ts";
import { emptyFrontier, extend } from "../../../../node/src/consensus/checkpoints/merkle.ts";
import { newestBeginning } from "../../../../node/src/consensus/state/beginning.ts";
import type { Entry } from "../../../../node/src/consensus/state/entry.ts";
import { type Hash, hash } from "../../../../node/src/consensus/state/ids.ts";
import {
  closedMembership,
  membershipAfter,
  noMembership,
} from "../../../../node/src/consensus/state/membership.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import type { Snapshot } from "../../../../node/src/consensus/state/snapshot.ts";
import { sha256Tree } from "../../../../node/src/storage/digest.ts";
import { a, a2, b, c, c2 } from "../boots.ts";
import {
  command,
  lastPosition,
  makeAppend,
  makeEntries,
  makeRoster,
  makeView,
  receive,
  registered,
  stepAll,
  termStart,
  treeHead,
  withColdStart,
} from "../support.ts";

export const view = makeView(makeRoster([a, b, c]), 1, a);
export const cold = withColdStart(view, [a2, b, c2], 2);
export const genesis = newestBeginning(view);
export const coldBeginning = newestBeginning(cold);
export const coldTermStart = termStart(cold.roster, { cold: true, beginning: coldBeginning });
export const ordinaryTermStart = { ...coldTermStart, cold: false };
export const log = makeEntries([
  [1, termStart(view.roster)],
  [1, command(1)],
  [1, command(2)],
]);

const anyHash = hash("5e".repeat(32));

export function extendLog(
  entries: readonly Entry[],
  ...bodies: Parameters<typeof makeEntries>[0]
): Entry[] {
  return [...entries, ...makeEntries(bodies, lastPosition(entries))];
}

export function addCheckpoint(entries: readonly Entry[], beginning: Hash): Entry[] {
  const { index, term } = lastPosition(entries);
  const logRoot = treeHead(entries.map((entry) => entry.hash));
  const checkpoint = { beginning, index, logRoot, stateHash: anyHash };
  return extendLog(entries, [term, { kind: "checkpoint", checkpoint }]);
}

export function makeSnapshot(entries: readonly Entry[]): Snapshot {
  return {
    at: lastPosition(entries),
    membership: closedMembership(membershipAfter(noMembership, entries)),
    tree: extend(
      emptyFrontier,
      entries.map((entry) => entry.hash),
      sha256Tree,
    ),
    state: new Uint8Array(),
  };
}

/** Its index is within `log`, so a snapshot of that log passes by its length. */
export function makeAnchor(name: Hash): Anchor {
  return { beginning: name, index: 2, logRoot: anyHash };
}

/** B, which has acknowledged these entries to A, and knows only the first to be committed. */
export function createFollower(entries = log): Replica {
  const append = makeAppend(view, { term: lastPosition(entries).term, entries, commitIndex: 1 });
  return stepAll(registered(b, view, [a, c, a2, c2]), [receive(a, append)]).replica;
}
