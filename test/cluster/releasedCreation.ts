/** Stands in for the testbed's `membershipCreation.ts`, and creates the contract of a release, which the URL's query may name. */
import type { Configuration } from "../../scripts/contracts/membershipCreation.ts";
import { type Release, releasedCreation } from "../support/releasedMembership.ts";

const release = (new URL(import.meta.url).search.slice(1) || "e48c7c7e") as Release;
export const created: Release[] = [];

export function membershipCreation(configuration: Configuration): `0x${string}` {
  created.push(release);
  return releasedCreation(release, configuration);
}
