import { asciiBytes } from "./ascii.ts";
import { type BootKey, type Digest, type Hash, type MemberId, noHash } from "./ids.ts";

/** One active member as the contract lists it. The core does not need its endpoints. */
export type Member = {
  /** Slot number in the contract, 0 to 255. Orders signatures and breaks ties. */
  readonly slot: number;
  readonly id: MemberId;
  readonly bootKey: BootKey;
};

/** The members of one term, ascending by slot. */
export type Roster = { readonly hash: Hash; readonly members: readonly Member[] };

/** Builds a roster with its hash, so that a promise can bind to exactly these members. */
export function createRoster(members: readonly Member[], digest: Digest): Roster {
  // Keep only the fields that the hash covers. Anything else that the caller knows of
  // its members stays out of the log.
  const ordered = members
    .map(({ slot, id, bootKey }) => ({ slot, id, bootKey }))
    .sort((a, b) => a.slot - b.slot);
  const text = ordered.map(({ slot, id, bootKey }) => `${slot} ${id} ${bootKey}\n`).join("");
  return { hash: digest(noHash, asciiBytes(text)), members: ordered };
}

export function findMember(roster: Roster, id: MemberId): Member | undefined {
  return roster.members.find((member) => member.id === id);
}
