/**
 * Refuses a rolling upgrade that cannot work. A node refuses peers before 0.7.0, so the first member that restarts would
 * stay out, and the second would stop the cluster.
 */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { listNames } from "../../../node/src/runtime/contract/memberNames.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import { isTooOld, oldestRelease } from "../../lib/oldestRelease.ts";
import { createOthersObserver, type OtherMember } from "./otherMembers.ts";

/** For a run that restarts all members. A single member has no peers. */
export async function checkRollingUpgrade(
  rpc: Endpoint,
  contract: string,
): Promise<readonly string[]> {
  const members = await createOthersObserver(rpc, contract)([]);
  return members.length > 1 ? findOldMemberRefusals(members) : [];
}

/**
 * A silent member is no obstacle, because members that were all stopped can start with any later release.
 *
 * @param members those that would run beside a restarted member
 */
export function findOldMemberRefusals(members: readonly OtherMember[]): readonly string[] {
  const old = members.filter(
    ({ departing, revoked, state: { version } }) =>
      !departing && !revoked && version !== null && isTooOld(version),
  );
  if (old.length === 0) return [];
  const names = listNames(old.map(({ name }) => printable(name)));
  return [
    `${names} ${old.length === 1 ? "runs" : "run"} a release before ${oldestRelease}, so members cannot restart one by one with this release: ` +
      `first upgrade all members to ${oldestRelease} with the commands of ${oldestRelease}, as in docs/upgrade.md`,
  ];
}
