/** The responses of a lying endpoint. */
import { hashBeginning } from "../../../node/src/consensus/state/beginning.ts";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import {
  bootKey,
  hash,
  type Mandate,
  type MemberId,
  mandate,
  noHash,
} from "../../../node/src/consensus/state/ids.ts";
import {
  createRoster,
  type Member,
  type Roster,
} from "../../../node/src/consensus/state/roster.ts";
import { fastDigest } from "../digest.ts";
import { memberAt } from "../names.ts";
import type { Caller, Lie } from "../world/chain.ts";
import type { Fault } from "./plan.ts";

type LieFault = Extract<Fault, { kind: "endpoint-lies" }>;
type MadeUp = Extract<Fault, { kind: "made-up" }>;

/** A wallet and a boot that do not exist. */
const stranger: Member = { slot: 200, id: memberAt(900), bootKey: bootKey("e".repeat(64)) };

export function createLie(fault: LieFault): Lie {
  let from: Mandate | null = null;
  return (truth, caller) => {
    if (truth.mandate === 0) return truth;
    from ??= truth.mandate;
    switch (fault.about) {
      case "leader":
        return {
          ...truth,
          mandate: fakeMandate(from, truth, fault),
          leader: fakeLeader(truth, fault),
        };
      case "roster": {
        const roster = fakeRoster(truth, fault);
        const leader = roster.members[fault.nth % roster.members.length]?.id ?? null;
        return { ...truth, mandate: fakeMandate(from, truth, fault), leader, roster };
      }
      case "members":
        return fakeMembers(truth, fault, caller.boot.member);
      case "anchor":
        return { ...truth, anchor: fakeAnchor(fault), confirmed: fakeConfirmed(truth) };
      case "recoveries":
        return { ...truth, recoveries: 0 };
      default:
        return fault.about satisfies never;
    }
  };
}

/** Shows the same mandate for as long as the lie lasts, and never that of a cold start. */
function fakeMandate(from: Mandate, { coldMandate }: ContractView, { ahead }: LieFault): Mandate {
  return mandate(Math.max(from + ahead, coldMandate + 1));
}

function fakeLeader({ roster, leader }: ContractView, { nth }: LieFault) {
  return roster.members[nth]?.id ?? leader;
}

/** One member fewer, one more, or one with a boot that does not exist. */
function fakeRoster({ roster: { members }, pending }: ContractView, { nth }: LieFault): Roster {
  const at = nth % members.length;
  const lies = [
    members.length > 1 ? members.toSpliced(at, 1) : members,
    [...members, pending[0] ?? stranger],
    members.map((member, place) =>
      place === at ? { ...member, bootKey: stranger.bootKey } : member,
    ),
  ];
  return createRoster(lies[nth % lies.length] ?? members, fastDigest);
}

/** Shows all others as departing or revoked, or a pending member that nobody knows. */
function fakeMembers(truth: ContractView, { nth }: LieFault, self: MemberId): ContractView {
  const others = truth.roster.members.map(({ id }) => id).filter((id) => id !== self);
  const lies: readonly Partial<ContractView>[] = [
    { departing: others, pending: [] },
    { departing: [], pending: [...truth.pending, stranger] },
    { revoked: others },
  ];
  return { ...truth, ...lies[nth % lies.length] };
}

function fakeAnchor({ nth }: LieFault): ContractView["anchor"] {
  if (nth % 2 === 0) return null;
  return { beginning: noHash, index: 10 ** nth, logRoot: hash("a".repeat(64)) };
}

/** "A cold start of you alone", following whatever its log began with. */
export function fakeSoleColdStart(
  truth: ContractView,
  { boot, beginning }: Caller,
  names: MadeUp["names"],
): ContractView {
  const { member, bootKey } = boot;
  const roster = createRoster([{ slot: 0, id: member, bootKey }], fastDigest);
  const since = truth.mandate;
  const own = hashBeginning({ former: beginning, mandate: since, roster }, fastDigest);
  const beginnings = names === "its own" ? [...truth.beginnings, own] : truth.beginnings;
  const sole = { leader: member, roster, genesisSize: 1, revoked: [], departing: [], pending: [] };
  return {
    ...truth,
    ...sole,
    mandate: since,
    coldMandate: since,
    beginnings,
    confirmed: true,
    anchor: null,
  };
}

/** Claims: "This cluster began with you, and you are its only member." */
export function fakeSoleGenesis(truth: ContractView, caller: Caller): ContractView {
  const view = fakeSoleColdStart(truth, caller, "its own");
  const since = mandate(1);
  const own = hashBeginning({ former: noHash, mandate: since, roster: view.roster }, fastDigest);
  return { ...view, mandate: since, coldMandate: mandate(0), beginnings: [own] };
}

/** The next mandate after the one shown before, which claims that the true beginnings followed its own. */
export function withTrueBeginnings(
  previous: ContractView,
  { beginnings }: ContractView,
): ContractView {
  const own = previous.beginnings.filter((one) => !beginnings.includes(one));
  return {
    ...previous,
    mandate: mandate(previous.mandate + 1),
    beginnings: [...own, ...beginnings],
  };
}

/** The truth, except that the contract also lists the beginning of the caller's own log. */
export const withOwnBeginning: Lie = (truth, { beginning }) =>
  beginning === noHash || truth.beginnings.includes(beginning)
    ? truth
    : { ...truth, beginnings: [beginning, ...truth.beginnings] };

/**
 * A member that begins too early follows the others later. Alone it has nobody to follow, so this does not lie to it:
 * fewer hosts than a quorum are bad at a time, and for one member that is none.
 */
function fakeConfirmed({ roster, confirmed }: ContractView): boolean {
  return roster.members.length === 1 ? confirmed : !confirmed;
}
