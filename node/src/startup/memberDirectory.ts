import type { NodeState } from "../runtime/nodeState.ts";
import type { MemberDirectory } from "../telemetry/withMemberNames.ts";

/**
 * The names and slots for log lines. A name that is still being looked up is left out, so that a member is not first
 * logged under another name.
 */
export function createMemberDirectory(nodeState: NodeState): MemberDirectory {
  const { names } = nodeState;
  return {
    ownWallet: () => nodeState.identity?.wallet,
    findName(wallet) {
      const tokenId = names.findToken(wallet);
      if (tokenId === undefined || nodeState.parts?.watch.nameLookup.isExpected(tokenId))
        return undefined;
      return names.forToken(tokenId);
    },
    findSlot: (wallet) =>
      nodeState.member?.chainView()?.view.members.find(({ id }) => id === wallet)?.slot,
  };
}
