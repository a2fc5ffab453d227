/**
 * Fetches the greatest promised log from the boot that holds it, next to this replica's own (protocol.md, 4.9 and
 * 4.10). When it has arrived or is set aside, takeover.ts evaluates the promises again.
 */

import type { Fetch, Fetched } from "../message.ts";
import type { Boot } from "../state/ids.ts";
import { type Position, positionAt } from "../state/log.ts";
import {
  emit,
  type Fetching,
  type Gathering,
  type Replica,
  type Step,
  stay,
} from "../state/replica.ts";

/** For this many suspicion times, a log that could not be fetched is left out. */
const setAsideTimeouts = 4;

/** Asks for all entries after this replica's commit index. Up to there all logs are the same. */
export function fetchFrom(
  replica: Replica,
  leadership: Gathering,
  { from, last }: { readonly from: Boot; readonly last: Position },
): Step {
  const base = positionAt(replica.log, replica.commitIndex);
  if (base === null) return stay(replica);
  const { nowMs: sentMs } = replica;
  const fetching = { ...leadership, stage: "fetching", from, target: last, base, sentMs } as const;
  return sendFetch(replica, { ...fetching, fetched: [] });
}

function sendFetch(replica: Replica, leadership: Fetching): Step {
  const { from, term } = leadership;
  const message: Fetch = { kind: "fetch", term, after: fetchedUpTo(leadership) };
  return emit(
    { ...replica, leadership: { ...leadership, sentMs: replica.nowMs } },
    { kind: "send", to: from, message, after: "durable" },
  );
}

function fetchedUpTo({ fetched, base }: Fetching): Position {
  const newest = fetched.at(-1);
  if (newest === undefined) return base;
  return { index: newest.index, term: newest.term, hash: newest.hash };
}

export function onFetched(replica: Replica, from: Boot, { after, entries }: Fetched): Step {
  const { leadership } = replica;
  if (leadership?.stage !== "fetching") return stay(replica);
  if (leadership.from.bootKey !== from.bootKey) return stay(replica);
  if (fetchedUpTo(leadership).hash !== after.hash) return stay(replica);
  const last = entries.at(-1);
  if (last === undefined) return stay(setAsideLog(replica));
  const more = { ...leadership, fetched: [...leadership.fetched, ...entries] };
  if (last.index < leadership.target.index) return sendFetch(replica, more);
  return last.hash === leadership.target.hash
    ? stay({ ...replica, leadership: resumeGathering(more) })
    : stay(setAsideLog(replica));
}

export function onFetchFailed(replica: Replica, from: Boot): Step {
  const { leadership } = replica;
  if (leadership?.stage !== "fetching" || leadership.from.bootKey !== from.bootKey) {
    return stay(replica);
  }
  const base = findLaterBase(replica, leadership);
  return base === null ? stay(setAsideLog(replica)) : sendFetch(replica, { ...leadership, base });
}

/**
 * The holder has compacted the entries after this replica's commit index. It still has what it reported as committed,
 * and this replica may hold the same entries without knowing that they are committed.
 */
function findLaterBase(
  { log }: Replica,
  { from, base, fetched, promises }: Fetching,
): Position | null {
  const known = promises.get(from.bootKey)?.made.commitIndex ?? 0;
  const later = positionAt(log, Math.min(known, log.last.index));
  return fetched.length === 0 && later !== null && later.index > base.index ? later : null;
}

/** Leaves out a log that can no longer be fetched, if a quorum remains without its promise. */
export function setAsideLog(replica: Replica): Replica {
  const { leadership } = replica;
  if (leadership?.stage !== "fetching") return replica;
  const setAside = new Map(leadership.setAside).set(leadership.from.bootKey, replica.nowMs);
  return { ...replica, leadership: { ...resumeGathering(leadership), fetched: [], setAside } };
}

function resumeGathering({ from, target, base, sentMs, ...gathered }: Fetching): Gathering {
  return { ...gathered, stage: "gathering" };
}

/** Tries again, after some time, the logs that were set aside: messages get lost, and holders come back. */
export function retrySetAsideLogs(replica: Replica): Replica {
  const { leadership, nowMs, setup } = replica;
  if (leadership?.stage !== "gathering" || leadership.setAside.size === 0) return replica;
  const stillSetAside = [...leadership.setAside].filter(
    ([, sinceMs]) => nowMs - sinceMs < setup.suspectAfterMs * setAsideTimeouts,
  );
  if (stillSetAside.length === leadership.setAside.size) return replica;
  return { ...replica, leadership: { ...leadership, setAside: new Map(stillSetAside) } };
}
