/** Leaders and changes of members: models Mandates.sol. */
import {
  type BootKey,
  type Digest,
  excusedBoot,
  type Hash,
  type Mandate,
  type MemberId,
  noBoot,
  noHash,
} from "../../../node/src/consensus/state/ids.ts";
import { createRoster } from "../../../node/src/consensus/state/roster.ts";
import {
  begin,
  type Call,
  getQuorumSize,
  isInGoodStanding,
  isSeated,
  type Ledger,
  startTerm,
} from "./ledger.ts";
import { dropPending, withoutSeat, withSeat } from "./roster.ts";

type Signatures = readonly { readonly member: MemberId; readonly signature: string }[];

export function castVote(vote: {
  readonly voter: MemberId;
  readonly mandate: Mandate;
  readonly successor: MemberId;
  readonly noConfidence: boolean;
}): Call {
  return (before) => {
    if (vote.mandate !== before.mandate || !isInGoodStanding(before, vote.voter)) return null;
    const dissenters = new Set(before.dissenters);
    if (!vote.noConfidence) {
      return dissenters.delete(vote.voter) ? { ...before, dissenters } : null;
    }
    if (dissenters.has(vote.voter) || !maySucceed(before, vote.successor)) return null;
    dissenters.add(vote.voter);
    // Votes of members that were revoked since do not count.
    const counted = [...dissenters].filter((member) => isInGoodStanding(before, member));
    return counted.length >= getQuorumSize(before)
      ? startTerm(before, vote.successor)
      : { ...before, dissenters };
  };
}

export function submitNoConfidence(certificate: {
  readonly mandate: Mandate;
  readonly successor: MemberId;
  readonly deadline: number;
  readonly signatures: Signatures;
}): Call {
  return (before, chainTimeMs) => {
    const { successor, deadline, signatures } = certificate;
    if (certificate.mandate !== before.mandate || deadline * 1000 < chainTimeMs) return null;
    const isSigned = holdsCertificate(before, signatures, (member) =>
      signVote(member, { ...certificate, leader: before.leader }),
    );
    return isSigned && maySucceed(before, successor) ? startTerm(before, successor) : null;
  };
}

/** Replaces the EIP-712 signature. Only the member's own code calls this in its name. */
export function signVote(
  member: MemberId,
  vote: {
    readonly mandate: Mandate;
    readonly leader: MemberId | null;
    readonly successor: MemberId;
    readonly deadline: number;
  },
): string {
  const { mandate, leader, successor, deadline } = vote;
  return `${member} ends ${mandate} of ${leader} for ${successor} until ${deadline}`;
}

/** A quorum decides that one member should leave. The contract treats it like a member that asked to. */
export function submitRemoval(certificate: {
  readonly mandate: Mandate;
  readonly slot: number;
  readonly deadline: number;
  readonly signatures: Signatures;
}): Call {
  return (before, chainTimeMs) => {
    const { slot, deadline, signatures } = certificate;
    if (certificate.mandate !== before.mandate || deadline * 1000 < chainTimeMs) return null;
    const member = before.roster.members.find((one) => one.slot === slot);
    if (member === undefined || before.departing.has(member.id)) return null;
    const removal = { mandate: before.mandate, member: member.id, deadline };
    if (!holdsCertificate(before, signatures, (by) => signRemoval(by, removal))) return null;
    return { ...before, departing: new Set(before.departing).add(member.id) };
  };
}

export function signRemoval(
  by: MemberId,
  { mandate, member, deadline }: Readonly<{ mandate: Mandate; member: MemberId; deadline: number }>,
): string {
  return `${by} has ${member} leave in ${mandate}, until ${deadline}`;
}

/** Models Certificates.sol: needs a quorum of members in good standing, and no other signatures. */
export function holdsCertificate(
  ledger: Ledger,
  signatures: Signatures,
  expected: (member: MemberId) => string,
): boolean {
  const signers = new Set(signatures.map(({ member }) => member));
  return (
    signers.size >= getQuorumSize(ledger) &&
    signatures.every(
      ({ member, signature }) => isInGoodStanding(ledger, member) && signature === expected(member),
    )
  );
}

type ByLeader = { readonly sender: MemberId; readonly mandate: Mandate };

export function handOver(change: ByLeader & { readonly successor: MemberId }): Call {
  return (before) => {
    // Handing over is the only thing that a revoked leader may still do.
    if (change.mandate !== before.mandate || change.sender !== before.leader) return null;
    return maySucceed(before, change.successor) ? startTerm(before, change.successor) : null;
  };
}

export function admit(
  change: ByLeader & { readonly slot: number; readonly bootKey: BootKey },
  digest: Digest,
): Call {
  return (before) => {
    const member = before.pending.find(({ slot }) => slot === change.slot);
    if (!mayLead(before, change) || member?.bootKey !== change.bootKey) return null;
    return startTerm(withSeat(before, member, digest), before.leader);
  };
}

/** Removes a member only if it is departing. A pending node is dropped, without a new mandate. */
export function remove(change: ByLeader & { readonly slot: number }, digest: Digest): Call {
  return (before) => {
    if (!mayLead(before, change)) return null;
    const waiting = before.pending.find(({ slot }) => slot === change.slot);
    if (waiting !== undefined) return dropPending(before, waiting.id);
    const member = before.roster.members.find(({ slot }) => slot === change.slot);
    if (member === undefined || member.id === before.leader) return null;
    if (!isLeaving(before, member.id)) return null;
    return startTerm(withoutSeat(before, member.id, digest), before.leader);
  };
}

function isLeaving({ departing, revoked }: Ledger, member: MemberId): boolean {
  return departing.has(member) || revoked.has(member);
}

/** Takes one key per member, in slot order. A zero key stands for a member that did not respond. */
export function coldStart(
  start: ByLeader & { readonly bootKeys: readonly BootKey[]; readonly former: Hash },
  digest: Digest,
): Call {
  return (before) => {
    if (!mayLead(before, start) || !mayFollow(before, start.former)) return null;
    const { members } = before.roster;
    const named = start.bootKeys.filter((key) => key !== noBoot && key !== excusedBoot).length;
    if (start.bootKeys.length !== members.length || named < getQuorumSize(before)) return null;
    const renamed = members.map((member, at) => ({
      ...member,
      bootKey: start.bootKeys[at] ?? noBoot,
    }));
    const excused = renamed.filter(({ bootKey }) => bootKey === excusedBoot);
    if (!excused.every(({ id }) => before.permitted.includes(id))) return null;
    const leader = renamed.find(({ id }) => id === before.leader);
    if (leader === undefined || leader.bootKey === noBoot) return null;
    const cold = startTerm({ ...before, roster: createRoster(renamed, digest) }, before.leader);
    const permitted = before.permitted.filter((id) => !isSeated(before, id));
    return {
      ...begin(cold, start.former, digest),
      coldMandate: cold.mandate,
      permitted,
      mayChangeLog: true,
    };
  };
}

/** Called by the owner. A cold start uses up the permit for members, but not that for former members. */
export function permitColdStart(absent: readonly MemberId[]): Call {
  return (before) => {
    const remaining = before.roster.members.filter(({ id }) => !absent.includes(id));
    return remaining.length < getQuorumSize(before) ? null : { ...before, permitted: absent };
  };
}

/** A cold start may follow an empty log only while there is no anchor. */
function mayFollow({ beginnings, anchor }: Ledger, former: Hash): boolean {
  return former === noHash ? anchor === null : beginnings.includes(former);
}

function mayLead(before: Ledger, { sender, mandate }: ByLeader): boolean {
  return mandate === before.mandate && sender === before.leader && !before.revoked.has(sender);
}

function maySucceed(ledger: Ledger, successor: MemberId): boolean {
  return successor !== ledger.leader && isInGoodStanding(ledger, successor);
}
