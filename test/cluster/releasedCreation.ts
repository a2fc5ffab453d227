/** Stands in for the testbed's `membershipCreation.ts`, and creates the contract of the last release. */
import type { Configuration } from "../../scripts/contracts/membershipCreation.ts";
import { type Release, releasedCreation } from "../support/releasedMembership.ts";

export const created: Release[] = [];

export function membershipCreation(configuration: Configuration): `0x${string}` {
  created.push("e48c7c7e");
  return releasedCreation("e48c7c7e", configuration);
}
