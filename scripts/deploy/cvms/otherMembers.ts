/** The contract's members that a folder does not run. They count for the quorum, but only their holders can restart them. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import {
  createMemberNames,
  type MemberNames,
} from "../../../node/src/runtime/contract/memberNames.ts";
import { membershipReader, type RegisteredNode } from "../../contracts/membership.ts";
import { readTokenNames } from "../../lib/memberNames.ts";
import { fetchMemberState, type MemberState } from "./memberState.ts";

export type OtherMember = RegisteredNode & {
  /** Its token's name, or `token-ID`. Names need not be unique. */
  readonly name: string;
  /** A member that is leaving has a problem, because no quorum can count on it. */
  readonly state: MemberState;
};

/** @returns a function for polling: it reads the members each time, but each name only once */
export function createOthersObserver(
  rpc: Endpoint,
  contract: string,
): (ownWallets: readonly (string | null)[]) => Promise<readonly OtherMember[]> {
  const names = createMemberNames();
  return async (ownWallets) => {
    const { members } = await membershipReader(rpc, contract).membership();
    const others = members.filter(({ wallet }) => !ownWallets.includes(wallet));
    await addTokenNames(rpc, contract, others, names);
    return await Promise.all(
      others.map(async (member) => {
        const state = await fetchMemberState(member.endpoint);
        const problem = member.departing || member.revoked ? "it is leaving" : state.problem;
        return { ...member, name: names.forToken(member.tokenId), state: { ...state, problem } };
      }),
    );
  };
}

/** A name that is not found is not looked for again. */
export async function addTokenNames(
  rpc: Endpoint,
  contract: string,
  nodes: readonly RegisteredNode[],
  names = createMemberNames(),
): Promise<MemberNames> {
  const ids = nodes.map(({ tokenId }) => tokenId).filter((id) => !names.has(id));
  const found =
    ids.length === 0 ? null : await readTokenNames(rpc, contract, ids).catch(() => null);
  for (const id of ids) names.add(id, found?.get(id) ?? "");
  return names;
}
