import type { NodeState } from "../runtime/nodeState.ts";
import type { MemberDirectory } from "../telemetry/withMemberNames.ts";

/** The names and slots for log lines. A name that is about to arrive is left out, so that it does not change later. */
export function createMemberDirectory(nodeState: NodeState): MemberDirectory {
  const { names } = nodeState;
  return {
    ownWallet: () => nodeState.identity?.wallet,
    findName(wallet) {
      const tokenId = names.findToken(wallet);
      if (tokenId === undefined || nodeState.nameLookup?.isExpected(tokenId)) return undefined;
      return names.forToken(tokenId);
    },
    findSlot: (wallet) =>
      nodeState.member?.chainView()?.view.members.find(({ id }) => id === wallet)?.slot,
  };
}
