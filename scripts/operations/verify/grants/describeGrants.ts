/** Puts the list of grants into words. */
import type { Warning } from "../audit/facts.ts";
import { oldEventsRemedy } from "../searchBackwards.ts";
import type { Grant, PrivateGrants } from "./listPrivateGrants.ts";

export function formatGrants(list: PrivateGrants): readonly string[] {
  return [
    "Grants of the role private:",
    ...list.apps.flatMap(({ appId, grants }) => [
      `  app ${appId}`,
      ...grants.map((grant) => `    ${describeGrant(grant)}`),
    ]),
    `  ${describeCoverage(list)}`,
    ...list.dropPermits.map((permit) => `Permit for root to drop data once: ${permit}`),
  ];
}

export function describeGrant({ composeHash, standing, contract, block }: Grant): string {
  const state = standing === "restored" ? `under the earlier contract ${contract}` : standing;
  return `compose hash ${composeHash}: ${state}, first seen at block ${block}`;
}

export function describeCoverage({
  apps,
  isComplete,
  hasAllEvents,
  eventSources,
  gaps,
}: PrivateGrants): string {
  const subject = apps.length === 0 ? "none found; the list" : "the list";
  const sources =
    eventSources === undefined ? "" : `, which only ${eventSources.join(", ")} returned`;
  if (isComplete && hasAllEvents) return `${subject} is complete, by the chain's events${sources}`;
  if (isComplete)
    return `${subject} has every grant that the members have honoured, by their record`;
  const reasons = hasAllEvents ? gaps : ["not all of the chain's events could be read", ...gaps];
  return `${subject} may lack past grants: ${reasons.join("; ")}`;
}

/** A restore alone is not a warning, because nothing could ever remove it. */
export function findGrantWarnings(list: PrivateGrants): readonly Warning[] {
  if (list.isComplete || list.hasAllEvents) return [];
  return [{ topic: "private grants", found: describeCoverage(list), remedy: oldEventsRemedy }];
}
