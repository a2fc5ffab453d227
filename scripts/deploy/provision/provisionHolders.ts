/** Other holders update their members themselves, so an upgrade leaves them behind. Their code stays allowed until `--prune`. */

import type { Bytes32, Deployment } from "../../deploymentState/deployment.ts";
import type { OtherMember } from "../cvms/otherMembers.ts";
import { findEvictionProblems, isBehind, type RunningMember } from "../plan/allowlists.ts";
import { listSeats } from "../plan/invitations.ts";
import type { DesiredState } from "../plan/planTypes.ts";
import { fetchRunningMembers } from "../plan/running.ts";
import type { Run } from "../run.ts";

export type Holders = {
  /** The registered members that the folder does not run. */
  readonly count: number;
  readonly behind: readonly RunningMember[];
  /** The former compose hashes and OS images that stay allowed for them. */
  readonly kept: readonly Bytes32[];
  /** Why `--prune` must not evict them, even once the folder's members are up to date. */
  readonly refusals: readonly string[];
};

export const noHolders: Holders = { count: 0, behind: [], kept: [], refusals: [] };
const joinCommand = "git pull && npx dstack-cluster join --vmm HOST --account NAME";

/** @param entries the allowed compose hashes and OS images that the folder's members no longer need after this run */
export async function readHolders(
  { rpc, options: { prune, removeOsImage = [] } }: Run,
  deployment: DesiredState["deployment"],
  composeHash: Bytes32,
  entries: readonly Bytes32[],
): Promise<Holders> {
  const others = await fetchRunningMembers(rpc, deployment, { onlyForeign: true });
  const wanted = { composeHashes: [composeHash], osImages: deployment.osImages };
  // A silent member may run any of them.
  const needs = ({ measurements: runs }: RunningMember, entry: Bytes32) =>
    "unknown" in runs || runs.composeHash === entry || runs.osImageHash === entry;
  const behind = others.filter(
    (one) => isBehind(one, wanted) && (entries.length > 0 || !("unknown" in one.measurements)),
  );
  const needed = entries.filter((entry) => behind.some((one) => needs(one, entry)));
  const evicted = prune ? behind.filter((one) => needed.some((entry) => needs(one, entry))) : [];
  const ownCount = Object.keys(deployment.members).length;
  const staying = others.filter((one) => one.isHealthy && !evicted.includes(one));
  return {
    count: others.length,
    behind,
    kept: prune ? [] : needed.filter((entry) => !removeOsImage.includes(entry)),
    refusals: findEvictionProblems(evicted, ownCount + staying.length, ownCount + others.length),
  };
}

/** An invited holder may not have joined yet, and a holder may have got its token in another way. */
export function countOtherSeats(plan: { deployment: Deployment; holders: Holders }): number {
  return Math.max(listSeats(plan.deployment).length, plan.holders.count);
}

export function formatBehind({ options }: Run, { behind }: Holders): readonly string[] {
  if (behind.length === 0) return [];
  const names = behind.map(({ name, measurements }) =>
    "unknown" in measurements ? `${name} (does not respond)` : name,
  );
  return [
    `These members of other holders are behind: ${names.join(", ")}. Publish ${options.dir}, and have each holder run:`,
    `  ${joinCommand}`,
    options.prune
      ? "--prune evicts those whose code it removes. They rejoin after that command."
      : "What they run stays allowed. Afterwards run this again, which removes it. --prune removes it now, and evicts them.",
  ];
}

/** A token that was not minted by an invitation may have the name of one of the folder's members. */
export function adviseRevocation(
  { invited = {} }: Deployment,
  down: readonly OtherMember[],
): string {
  const names = down.map(({ name, tokenId }) =>
    Object.hasOwn(invited, name) ? name : `token-${tokenId}`,
  );
  return `you can revoke the seat with ${names.map((name) => `--remove ${name}`).join(" ")}`;
}

export function behindToJson({ behind }: Holders): readonly object[] {
  return behind.map(({ name, measurements }) => ({
    name,
    runs: "unknown" in measurements ? null : measurements,
    command: joinCommand,
  }));
}
