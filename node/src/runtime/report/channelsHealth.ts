/**
 * The members to which this node has no channel, as `/health?verbose` shows them. They do not decide the status code: the
 * node serves for as long as it reaches the leader, although the cluster may not survive the next fault.
 */
import type { MemberId } from "../../consensus/state/ids.ts";
import type { MemberNames } from "../contract/memberNames.ts";
import type { ChainView, ChannelProblem, Peers } from "../ports.ts";

export type ChannelsHealth = {
  readonly ok: boolean;
  readonly missing: readonly (ChannelProblem & {
    readonly name: string;
    readonly wallet: MemberId;
  })[];
};

/** @returns null until the node dials the members */
export function getChannelsHealth(
  peers: Peers | null,
  view: ChainView | null,
  names: MemberNames,
): ChannelsHealth | null {
  if (peers === null || view === null) return null;
  const missing = view.members.flatMap(({ id: wallet, tokenId }) => {
    const problem = peers.findChannelProblem(wallet);
    return problem === null ? [] : [{ name: names.forToken(tokenId), wallet, ...problem }];
  });
  return { ok: missing.length === 0, missing };
}
