/** Finds the TLS keys of members that fail verification only because they are cut off from a quorum or the chain. */
import type { MemberVerdict } from "./examine.ts";

/** These show that a boot serves in the cluster now. The quote, its wallet and its TLS key are checked without them. */
const quorumChecks = ["boot key", "leader", "log root", "recovery"];
/** These show that a member has kept up with the chain. */
const viewChecks = ["cluster", "mandate", "members", "block"];

/** @returns null unless the member passes every check that needs no quorum. Use it only for `backup --last-signed`, and for the restore of a recovery. */
export function findSurvivorPin(member: Pick<MemberVerdict, "findings">): string | null {
  return findPin(member, quorumChecks);
}

/** @returns null unless a fresh quote binds the key to this member and to allowed code. Send it no secret. */
export function findEnclavePin(member: Pick<MemberVerdict, "findings">): string | null {
  return findPin(member, [...quorumChecks, ...viewChecks]);
}

function findPin(
  { findings }: Pick<MemberVerdict, "findings">,
  waived: readonly string[],
): string | null {
  if (findings.some(({ result, check }) => result === "failed" && !waived.includes(check)))
    return null;
  return (
    findings.find(({ group, result }) => group === "channel" && result === "ok")?.actual ?? null
  );
}
