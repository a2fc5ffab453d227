/** Sites are the places of members' machines. A site has one wallet for good, whatever slot it gets. */
import { type MemberId, memberId } from "../../node/src/consensus/state/ids.ts";

const letters = "ABCDEFGHIJKLMNOP";

/** In runs with recoveries, each cluster has this many sites of its own. */
export const sitesPerCluster = 5;
export const clusterAt = (site: number): number => Math.floor(site / sitesPerCluster);

export const memberAt = (site: number): MemberId =>
  memberId(`0x${String(site + 1).padStart(40, "0")}`);

const sites = new Map<MemberId, number>();

export function siteOf(member: MemberId): number {
  const known = sites.get(member);
  if (known !== undefined) return known;
  const site = Number(member.slice(2)) - 1;
  sites.set(member, site);
  return site;
}

/** For people: sites are letters. A wallet without a site keeps its own name. */
export const letterAt = (site: number): string => letters[site] ?? `site ${site}`;
export const letterOf = (member: MemberId | null): string =>
  member === null ? "nobody" : letterAt(siteOf(member));
