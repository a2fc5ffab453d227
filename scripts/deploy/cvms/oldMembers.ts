/**
 * Refuses a rolling upgrade that cannot work, or that would lock an app out. A node refuses peers before 0.7.0, so the
 * first member that restarts would stay out, and the second would stop the cluster.
 */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { listNames } from "../../../node/src/runtime/contract/memberNames.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import {
  adviseOnOsMismatch,
  describeOsMismatch,
  type OsMismatch,
} from "../../../node/src/runtime/report/osMismatch.ts";
import { fetchOsMismatches } from "../../diagnoses/appOs.ts";
import { isTooOld, oldestRelease } from "../../lib/oldestRelease.ts";
import { readMeasuredConfig } from "../../release/startProblems.ts";
import { createOthersObserver, type OtherMember } from "./otherMembers.ts";
import type { Rollout } from "./rollout.ts";

const statusTimeoutMs = 10_000;

/** For a run that restarts all members with this file. */
export async function checkRollingUpgrade(
  rpc: Endpoint,
  { contract, values, appCompose }: Pick<Rollout, "contract" | "values" | "appCompose">,
): Promise<readonly string[]> {
  const members = await createOthersObserver(rpc, contract)([]);
  const { APP_OS_MISMATCH: choice } = values;
  const refusesByDefault = !choice && readMeasuredConfig(appCompose)?.refusesAppOsMismatch;
  const endpoints = members.flatMap(({ endpoint, state }) => (state.version ? endpoint : []));
  const mismatches = refusesByDefault ? await fetchOsMismatches(endpoints, statusTimeoutMs) : [];
  return [
    // A single member has no peers.
    ...(members.length > 1 ? findOldMemberRefusals(members) : []),
    ...new Set(mismatches.filter(({ isRefused }) => !isRefused).map(describeLockout)),
  ];
}

function describeLockout(mismatch: OsMismatch): string {
  return printable(
    `this release would lock out the app ${mismatch.appId}, because ${describeOsMismatch(mismatch)}: ${adviseOnOsMismatch(mismatch)}. ` +
      "Members report it for an hour after its last sign-in. To go on now, pass APP_OS_MISMATCH=refuse to lock it out, or APP_OS_MISMATCH=report to let any OS sign in",
  );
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
      `first upgrade all members to ${oldestRelease} with the commands of ${oldestRelease}, as in docs/operate/upgrade.md#upgrade-from-a-release-before-070`,
  ];
}
