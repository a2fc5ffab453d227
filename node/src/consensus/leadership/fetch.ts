/**
 * Fetches the greatest promised log from the boot that holds it, and keeps it apart from this replica's log
 * (protocol.md, 4.9 and 4.10). Once the log has arrived or the fetch has failed, takeover.ts evaluates the promises
 * again.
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

/** A log that could not be fetched is excluded for this many suspicion times. */
const exclusionTimeouts = 4;

/** Requests all entries after this replica's commit index. All logs are identical up to that index. */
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
  if (last === undefined) return stay(excludeLog(replica));
  const extended = { ...leadership, fetched: [...leadership.fetched, ...entries] };
  if (last.index < leadership.target.index) return sendFetch(replica, extended);
  return last.hash === leadership.target.hash
    ? stay({ ...replica, leadership: resumeGathering(extended) })
    : stay(excludeLog(replica));
}

export function onFetchFailed(replica: Replica, from: Boot): Step {
  const { leadership } = replica;
  if (leadership?.stage !== "fetching" || leadership.from.bootKey !== from.bootKey) {
    return stay(replica);
  }
  const base = findLaterBase(replica, leadership);
  return base === null ? stay(excludeLog(replica)) : sendFetch(replica, { ...leadership, base });
}

/**
 * Finds a later position to fetch from, after the holder has compacted the entries that follow this replica's commit
 * index. The holder still has what it reported as committed, and this replica may have the same entries without knowing
 * that they are committed.
 */
function findLaterBase(
  { log }: Replica,
  { from, base, fetched, promises }: Fetching,
): Position | null {
  const holderCommitIndex = promises.get(from.bootKey)?.promise.commitIndex ?? 0;
  const laterBase = positionAt(log, Math.min(holderCommitIndex, log.last.index));
  return fetched.length === 0 && laterBase !== null && laterBase.index > base.index
    ? laterBase
    : null;
}

/**
 * Excludes a log that can no longer be fetched. The takeover continues if a quorum remains without that log's promise.
 */
export function excludeLog(replica: Replica): Replica {
  const { leadership } = replica;
  if (leadership?.stage !== "fetching") return replica;
  const excludedLogs = new Map(leadership.excludedLogs).set(leadership.from.bootKey, replica.nowMs);
  return { ...replica, leadership: { ...resumeGathering(leadership), fetched: [], excludedLogs } };
}

function resumeGathering({ from, target, base, sentMs, ...gathered }: Fetching): Gathering {
  return { ...gathered, stage: "gathering" };
}

/**
 * Retries the excluded logs after some time, because messages may have been lost and a holder may be reachable again.
 */
export function retryExcludedLogs(replica: Replica): Replica {
  const { leadership, nowMs, setup } = replica;
  if (leadership?.stage !== "gathering" || leadership.excludedLogs.size === 0) return replica;
  const stillExcluded = [...leadership.excludedLogs].filter(
    ([, sinceMs]) => nowMs - sinceMs < setup.suspectAfterMs * exclusionTimeouts,
  );
  if (stillExcluded.length === leadership.excludedLogs.size) return replica;
  return { ...replica, leadership: { ...leadership, excludedLogs: new Map(stillExcluded) } };
}
