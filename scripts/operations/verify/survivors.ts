/** Finds the TLS keys of members that have lost their quorum, so that root's password reaches only their enclaves. */
import type { MemberVerdict } from "./examine.ts";

/** These show that a boot serves in the cluster now. The quote, its wallet and its TLS key are checked without them. */
const quorumChecks = ["boot key", "leader", "log root"];

/** @returns null unless the member passes every check that needs no quorum. Use it only for `backup --last-signed`. */
export function findSurvivorPin({ findings }: Pick<MemberVerdict, "findings">): string | null {
  if (findings.some(({ result, check }) => result === "failed" && !quorumChecks.includes(check)))
    return null;
  return (
    findings.find(({ group, result }) => group === "channel" && result === "ok")?.actual ?? null
  );
}
