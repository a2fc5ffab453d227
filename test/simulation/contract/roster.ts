/** The members: models Roster.sol. */
import {
  type BootKey,
  type Digest,
  type MemberId,
  mandate,
  noHash,
} from "../../../node/src/consensus/state/ids.ts";
import {
  createRoster,
  type Member,
  type Roster,
} from "../../../node/src/consensus/state/roster.ts";
import { begin, type Call, isSeated, type Ledger, startTerm } from "./ledger.ts";

export const slotCount = 256;

type Registration = { readonly id: MemberId; readonly bootKey: BootKey };

/** Before mandate 1, a node that registers is a member at once. Later it is pending first. */
export function register({ id, bootKey }: Registration, digest: Digest): Call {
  return (before) => {
    if (before.revoked.has(id) || isRegistered(before, id)) return null;
    const slot = freeSlot(before);
    const member = { slot, id, bootKey };
    const after = { ...before, nextSlot: (slot + 1) % slotCount };
    if (before.mandate > 0) return { ...after, pending: bySlot([...before.pending, member]) };
    const roster = createRoster([...before.roster.members, member], digest);
    const first = roster.members[0]?.id ?? null;
    const isComplete = roster.members.length === before.genesisSize;
    if (!isComplete) return { ...after, roster };
    return begin(startGenesis({ ...after, roster }, first), noHash, digest);
  };
}

/** After a recovery, the genesis is shown as a cold start. */
function startGenesis(before: Ledger, leader: MemberId | null): Ledger {
  if (before.abandoned === undefined) return startTerm(before, leader);
  const lastMandate = Math.max(...before.abandoned.map((ended) => ended.mandate));
  const next = mandate(lastMandate + 1);
  return { ...before, mandate: next, coldMandate: next, leader };
}

/** Registers another boot, unless the member already counts in a mandate. */
export function reregister({ id, bootKey }: Registration, digest: Digest): Call {
  return (before) => {
    const isCounted = before.mandate > 0 && isSeated(before, id);
    if (isCounted || !isRegistered(before, id)) return null;
    const renamed = (member: Member) => (member.id === id ? { ...member, bootKey } : member);
    const pending = before.pending.map(renamed);
    const roster = createRoster(before.roster.members.map(renamed), digest);
    return before.mandate > 0 ? { ...before, pending } : { ...before, roster };
  };
}

/** Drops a pending member at once. A full member waits until the leader removes it. */
export function leave(member: MemberId): Call {
  return (before) => {
    if (!isSeated(before, member)) return dropPending(before, member);
    if (before.departing.has(member)) return null;
    return { ...before, departing: new Set(before.departing).add(member) };
  };
}

/** Called by the owner. */
export function revoke(member: MemberId): Call {
  return (before) => {
    if (before.revoked.has(member)) return null;
    const after = { ...before, revoked: new Set(before.revoked).add(member) };
    return dropPending(after, member) ?? after;
  };
}

export function withSeat(ledger: Ledger, member: Member, digest: Digest): Ledger {
  return {
    ...ledger,
    pending: ledger.pending.filter(({ id }) => id !== member.id),
    roster: createRoster([...ledger.roster.members, member], digest),
  };
}

/** Frees the seat and everything bound to it. A revocation stays in force. */
export function withoutSeat(ledger: Ledger, member: MemberId, digest: Digest): Ledger {
  const departing = new Set(ledger.departing);
  departing.delete(member);
  return { ...ledger, departing, roster: without(ledger.roster, member, digest) };
}

export function without(roster: Roster, member: MemberId, digest: Digest): Roster {
  return createRoster(
    roster.members.filter(({ id }) => id !== member),
    digest,
  );
}

export function dropPending(before: Ledger, member: MemberId): Ledger | null {
  const pending = before.pending.filter(({ id }) => id !== member);
  return pending.length === before.pending.length ? null : { ...before, pending };
}

function isRegistered(ledger: Ledger, member: MemberId): boolean {
  return isSeated(ledger, member) || ledger.pending.some(({ id }) => id === member);
}

function freeSlot({ roster, pending, nextSlot }: Ledger): number {
  const taken = new Set([...roster.members, ...pending].map(({ slot }) => slot));
  let slot = nextSlot;
  while (taken.has(slot)) slot = (slot + 1) % slotCount;
  return slot;
}

const bySlot = (members: readonly Member[]): readonly Member[] =>
  members.toSorted((a, b) => a.slot - b.slot);
