/**
 * The peer channels of one process, as its transport keeps them: one to the boot that responds at each known site.
 * They are checked at intervals, so they open and close late, like real ones.
 */
import type { Boot, MemberId } from "../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../node/src/consensus/state/replica.ts";
import { relevantMembers } from "../../../node/src/consensus/state/replica.ts";
import { siteOf } from "../names.ts";
import type { Process } from "../process/process.ts";

export type Channels = {
  /** True if messages for `boot` can be sent. */
  reaches(boot: Boot): boolean;
  review(): void;
};

export type ChannelsOptions = {
  /** The boot that responds at a site; null if this process reaches none. */
  readonly answering: (site: number) => Boot | null;
  /** False while messages from this site get lost. */
  readonly isHeard: (site: number) => boolean;
  /** The processes of other clusters that this one reaches, whatever its view lists. */
  readonly strangers: () => readonly Process[];
};

export function createChannels(process: Process, options: ChannelsOptions): Channels {
  const { isHeard } = options;
  const open = new Map<number, Boot>();
  const unheard = new Set<number>();

  /** Real channels detect this by their pings. */
  function reportResponsiveness(site: number, boot: Boot): void {
    const answers = isHeard(site);
    if (answers !== unheard.has(site)) return;
    if (answers) unheard.delete(site);
    else unheard.add(site);
    process.input({ kind: "responsiveness-changed", boot, isResponsive: answers });
  }

  function review(): void {
    const strangers = new Map(options.strangers().map(({ site, boot }) => [site, boot]));
    const answering = (site: number) => strangers.get(site) ?? options.answering(site);
    const known = new Set([...sitesKnownTo(process.replica()), ...strangers.keys()]);
    for (const [site, present] of open) {
      if (known.has(site) && answering(site)?.bootKey === present.bootKey) {
        reportResponsiveness(site, present);
        continue;
      }
      open.delete(site);
      unheard.delete(site);
      process.input({ kind: "disconnected", boot: present });
    }
    for (const site of known) {
      if (site === process.site || open.has(site)) continue;
      const boot = answering(site);
      if (boot === null) continue;
      open.set(site, boot);
      process.input({ kind: "connected", boot });
    }
  }

  return {
    review,
    reaches({ member, bootKey }) {
      for (const boot of open.values()) {
        if (boot.bootKey === bootKey && boot.member === member) return true;
      }
      return false;
    },
  };
}

/**
 * The sites that this process accepts connections from and dials: members and pending members in its view, and the
 * members of rosters that may still matter.
 */
export function sitesKnownTo(replica: Replica): ReadonlySet<number> {
  const { view } = replica;
  if (view === null) return new Set();
  const listed = [...view.roster.members, ...view.pending].map(({ id }) => id);
  return new Set([...listed, ...relevantMembers(replica)].map(siteOf));
}

/** Whether this member is among them. Much faster than computing all, because it is needed far more often. */
export function isKnownTo(replica: Replica, member: MemberId): boolean {
  const { view } = replica;
  if (view === null) return false;
  const isIt = ({ id }: { readonly id: MemberId }) => id === member;
  return (
    view.roster.members.some(isIt) ||
    view.pending.some(isIt) ||
    relevantMembers(replica).includes(member)
  );
}
