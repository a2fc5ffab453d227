/**
 * Counts a leader's quorums a second time. This deliberately uses neither state/quorum.ts nor `isCounted`, so that one
 * bug cannot be in both counts.
 */
import type { ReadReady } from "../effect.ts";
import type { Input } from "../input.ts";
import type { Status } from "../message.ts";
import type { Boot, MemberId } from "../state/ids.ts";
import { conflictsWith, hashAt, positionAt } from "../state/log.ts";
import { validBoot } from "../state/membership.ts";
import {
  asCandidate,
  asLeader,
  type Leadership,
  type Leading,
  type Replica,
  type Step,
} from "../state/replica.ts";
import type { Roster } from "../state/roster.ts";
import { BrokenInvariant } from "./brokenInvariant.ts";

/** @param leadership the leadership after the step */
export function assertLeader(
  before: Replica,
  input: Input,
  { replica: after, effects }: Step,
  leadership: Leadership,
): void {
  const { promised, log, commitIndex } = after;
  const { term } = leadership;
  if (promised?.term !== term)
    throw new BrokenInvariant("keepsPromise", { term, promisedTerm: promised?.term ?? 0 });
  if (leadership.stage !== "active" && leadership.stage !== "starting") return;
  const { startIndex } = leadership;
  if (leadership.stage === "active" && commitIndex < startIndex)
    throw new BrokenInvariant("activeAfterStart", { term, startIndex, commitIndex });
  const previous = asLeader(before);
  if (previous?.term !== term) {
    assertTakeover(before, input, after, leadership);
    if (commitIndex !== before.commitIndex) assertCommit(before, leadership, after, leadership);
    return;
  }
  const { last } = before.log;
  if (log !== before.log && (log.last.term !== term || conflictsWith(log, last.index, last.hash)))
    throw new BrokenInvariant("leaderAppends", {
      term,
      lastTerm: log.last.term,
      lastIndexBefore: last.index,
    });
  if (commitIndex !== before.commitIndex) assertCommit(before, previous, after, leadership);
  for (const effect of effects) {
    if (effect.kind === "read-ready") assertRead(previous, effect, after, leadership);
  }
}

function assertTakeover(
  before: Replica,
  input: Input,
  { log, setup }: Replica,
  { term, startIndex, roster, jointRosters }: Leading,
): void {
  const adoptedTerm = positionAt(log, startIndex - 1)?.term ?? 0;
  if (adoptedTerm >= term || log.last.term !== term)
    throw new BrokenInvariant("leaderAppends", { term, lastTerm: log.last.term, adoptedTerm });
  const promising = [setup.self.member];
  for (const { from, promise } of asCandidate(before)?.promises.values() ?? []) {
    if (promise.term === term) promising.push(from.member);
  }
  if (input.kind === "received" && input.message.kind === "promise" && input.message.term === term)
    promising.push(input.from.member);
  if (!isMajorityOfEach([roster, ...jointRosters], promising))
    throw new BrokenInvariant("promiseQuorum", { term, promises: promising.length });
}

/** Counts the boots that were valid before the step, because the commit itself may replace one. */
function assertCommit(
  before: Replica,
  previous: Leading,
  { commitIndex, durable, log, setup }: Replica,
  { term, startIndex, progress }: Leading,
): void {
  const holders: MemberId[] = [];
  for (const { boot, status, matchIndex } of progress.values()) {
    if (matchIndex >= commitIndex && mayCount(before, previous, boot, status))
      holders.push(boot.member);
  }
  const isDurable =
    durable.lastIndex >= commitIndex && hashAt(log, durable.lastIndex) === durable.lastHash;
  if (isDurable && mayCount(before, previous, setup.self, before.status))
    holders.push(setup.self.member);
  if (commitIndex < startIndex || !isMajorityOfEach(previous.jointRosters, holders))
    throw new BrokenInvariant("commitQuorum", {
      term,
      startIndex,
      commitIndex,
      holders: holders.length,
    });
}

function mayCount(
  { membership }: Replica,
  { cold, stage, roster }: Leading,
  { member, bootKey }: Boot,
  status: Status,
): boolean {
  if (cold && stage === "starting")
    return roster.members.every((listed) => listed.id !== member || listed.bootKey === bootKey);
  return status === "normal" && validBoot(membership, roster, member) === bootKey;
}

function assertRead(
  previous: Leading,
  { tickets, index }: ReadReady,
  { setup }: Replica,
  { term, startIndex, progress, jointRosters }: Leading,
): void {
  // Reads that had no round before this step need a new one.
  const round =
    previous.readRounds.find((open) => open.tickets === tickets)?.round ?? previous.round + 1;
  const confirming = [setup.self.member];
  for (const follower of progress.values()) {
    if (follower.round >= round) confirming.push(follower.boot.member);
  }
  if (index < startIndex || !isMajorityOfEach(jointRosters, confirming))
    throw new BrokenInvariant("readQuorum", {
      term,
      index,
      round,
      confirmations: confirming.length,
    });
}

function isMajorityOfEach(rosters: readonly Roster[], voters: readonly MemberId[]): boolean {
  for (const { members } of rosters) {
    let count = 0;
    for (const { id } of members) if (voters.includes(id)) count += 1;
    if (count * 2 <= members.length) return false;
  }
  return true;
}
