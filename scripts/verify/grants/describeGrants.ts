/** Puts the list of grants into words. */
import { anyVersionHash } from "../../../node/src/stateMachine/etcd/anyVersion.ts";
import type { Warning } from "../audit/facts.ts";
import { describeController } from "../audit/summary.ts";
import type { Grant, PrivateGrants } from "./listPrivateGrants.ts";

export function formatGrants(list: PrivateGrants): readonly string[] {
  return [
    "Grants of the role private:",
    ...list.apps.flatMap(({ appId, grants }) => [
      `  app ${appId}`,
      ...grants.flatMap((grant) => [
        `    ${describeGrant(grant)}`,
        ...describeTrust(grant).map((line) => `      ${line}`),
      ]),
    ]),
    `  ${describeCoverage(list)}`,
    ...list.dropPermits.map((permit) => `Permit for root to drop data once: ${permit}`),
  ];
}

export function describeGrant({ composeHash, standing, contract, block }: Grant): string {
  const state = standing === "restored" ? `under the earlier contract ${contract}` : standing;
  const code =
    composeHash === anyVersionHash
      ? "any version that the app's contract allows"
      : `compose hash ${composeHash}`;
  return `${code}: ${state}, first seen at block ${block}`;
}

/** Lists the parties that the app must trust under a grant by app id. Other grants get no lines. */
export function describeTrust({ appOwner }: Grant): readonly string[] {
  if (appOwner === undefined) return [];
  const powers =
    "allow code that reads the app's keys, and upgrade that contract unless its upgrades are disabled";
  if ("unknown" in appOwner)
    return [
      `the app trusts that contract's owner, who is not known: ${appOwner.unknown}`,
      `that owner can ${powers}`,
    ];
  if (appOwner.kind === "nobody")
    return ["that contract reports that it has no owner; its code is not checked"];
  const when = appOwner.kind === "timelock" ? "after that delay" : "without a delay";
  return [
    `the app trusts that contract's owner: ${describeController(appOwner)}`,
    `${when}, that owner can ${powers}`,
  ];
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
  const remedy =
    "run `verify` with a further --rpc that returns the events of all blocks in one query, or move to a new contract, as in docs/operate/migrate.md";
  return [{ topic: "private grants", found: describeCoverage(list), remedy }];
}
