/** The members that this node's log shows as suspended (protocol.md, section 15). */
import { listSuspended } from "../../consensus/state/membership.ts";
import type { SuspendedMember } from "../api/status.ts";
import type { NodeState } from "../nodeState.ts";

export function describeSuspended({ member, names }: NodeState): readonly SuspendedMember[] {
  if (member === null) return [];
  const suspended = listSuspended(member.runner.replica().membership);
  return (member.chainView()?.view.members ?? [])
    .filter(({ id }) => suspended.includes(id))
    .map(({ id: wallet, tokenId, endpoint }) => {
      const name = names.forToken(tokenId);
      const message =
        `The cluster has suspended ${name} because it was silent: ` +
        "it rejoins by itself once it reaches a cluster that serves, so bring it back, or replace it if it is lost";
      return { name, wallet, endpoint, message };
    });
}
