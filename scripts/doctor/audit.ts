/** Shows the weaknesses that `verify` warns of. Unlike `verify`, `doctor` does not check the signatures of the quotes. */

import { isCrowded } from "../deploy/cvms/placement.ts";
import type { Bytes32 } from "../deploymentState/deployment.ts";
import { type Diagnosis, doubtful, healthy } from "../diagnoses/diagnosis.ts";
import { type AuditOptions, audit } from "../verify/audit/audit.ts";
import { describeSharedMachines } from "../verify/audit/summary.ts";

/** @param ownHash the hash of the deployment's app-compose.json; null if there is none */
export async function checkWeaknesses(
  options: AuditOptions,
  ownHash: Bytes32 | null,
): Promise<readonly Diagnosis[]> {
  const composeHashes = [...options.composeHashes, ...(ownHash === null ? [] : [ownHash])];
  const { facts, summary, warnings } = await audit({ ...options, composeHashes });
  // The audit has sorted them by name.
  const { members } = facts ?? options;
  const names = members.flatMap(({ name, composeHash }) => (composeHash === ownHash ? name : []));
  const memberCount = members.length + options.otherMembers.length;
  const isReleaseKnown = !warnings.some(({ topic }) => topic === "release");
  return [
    ...(names.length === 0
      ? []
      : [healthy("compose hash", `${ownHash} runs on ${names.join(", ")}`)]),
    ...summary.flatMap(([topic, text]) =>
      topic === "release" && isReleaseKnown ? healthy(topic, text) : [],
    ),
    ...warnings.map(({ topic, found, remedy }) => doubtful(topic, found, remedy)),
    ...describeSharedMachines(members, (count) => isCrowded(count, memberCount)).map((found) =>
      doubtful("machines", found, "keep backups, and spread the members if you get more machines"),
    ),
  ];
}
