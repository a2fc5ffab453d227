/**
 * Which boot is valid for each member, judged by what really happened: the last one that a committed entry names, or
 * the one that registered and had sent nothing before. This asks no replica, and reads no log that may still be cut,
 * so it can detect when the core misreads a log.
 */
import type { Entry, TermStart } from "../../../node/src/consensus/state/entry.ts";
import {
  type BootKey,
  isPlaceholder,
  type MemberId,
  noBoot,
} from "../../../node/src/consensus/state/ids.ts";

export type ValidBoots = {
  /** This boot registered with the contract, so it has nothing to forget. */
  registered(bootKey: BootKey): void;
  committed(entry: Entry): void;
  /** True if the committed entries leave this member without any boot. */
  isWithoutBoot(member: MemberId): boolean;
  /** The boots that can vouch for these entries, which follow the committed ones. */
  vouchingFor(entries: readonly Entry[]): ReadonlyMap<MemberId, BootKey>;
};

export function createValidBoots(): ValidBoots {
  const registered = new Set<BootKey>();
  /** Members that the others continued without: nothing depends on what these sent before. */
  const left = new Set<MemberId>();
  let validBoots: ReadonlyMap<MemberId, BootKey> = new Map();

  /** Nothing depends on what this boot's member sent before. */
  const isNew = (id: MemberId, bootKey: BootKey) =>
    bootKey !== noBoot && (registered.has(bootKey) || left.has(id));

  function namedBy({ roster, cold }: TermStart): ReadonlyMap<MemberId, BootKey> {
    const named = roster.members.map(({ id, bootKey }) => {
      const other = isNew(id, bootKey) ? bootKey : noBoot;
      return [id, cold ? bootKey : (validBoots.get(id) ?? other)] as const;
    });
    return new Map(named.filter(([, bootKey]) => bootKey !== noBoot));
  }

  return {
    registered: (bootKey) => registered.add(bootKey),
    isWithoutBoot: (member) => isPlaceholder(validBoots.get(member) ?? noBoot),
    committed({ body }) {
      if (body.kind === "rejoin") validBoots = new Map(validBoots).set(body.member, body.bootKey);
      if (body.kind !== "term-start") return;
      const before = validBoots;
      validBoots = namedBy(body);
      for (const id of before.keys()) left.add(id);
      for (const { id } of body.roster.members) left.delete(id);
    },
    vouchingFor(entries) {
      const vouching = new Map(validBoots);
      // A new member keeps the first boot that these entries name for it, even if later ones name another.
      const known = new Set(validBoots.keys());
      for (const { body } of entries) {
        // The new boot does not know what its member sent before, and the former one will not be asked again.
        if (body.kind === "rejoin") {
          vouching.delete(body.member);
          known.add(body.member);
        }
        if (body.kind !== "term-start") continue;
        if (body.cold) {
          // A boot that the cold start puts in place of another counts only once this is committed, and the other one
          // no longer counts.
          const named = namedBy(body);
          for (const [id, bootKey] of vouching) {
            if (named.has(id) && named.get(id) !== bootKey) vouching.delete(id);
          }
        }
        for (const { id, bootKey } of body.roster.members) {
          if (!known.has(id) && isNew(id, bootKey)) vouching.set(id, bootKey);
          known.add(id);
        }
      }
      return vouching;
    },
  };
}
