/** Names the contract's members, and finds out which of them other holders run. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { MemberRecord } from "../../node/src/runtime/ports.ts";
import { type Deployment, memberName } from "../deploymentState/deployment.ts";
import { type Diagnosis, doubtful, healthy, unjudged } from "../diagnoses/diagnosis.ts";
import { readMemberNames } from "../lib/memberNames.ts";
import type { ClusterOnChain } from "../verify/contract.ts";
import { formatHolders, readHolders } from "../verify/holders.ts";
import { holderUpdate } from "./behind.ts";

export type NamedMember = {
  readonly name: string;
  readonly member: MemberRecord;
  /** Present if the folder does not run it, so that `deploy` cannot repair it. "unknown" if the holder was not read. */
  readonly otherHolder?: string | undefined;
};

/** A member that has left, or was evicted, is no longer on the contract, so no other check names it. */
export function checkSeats(
  { invited = {} }: Pick<Deployment, "invited">,
  members: readonly Pick<NamedMember, "name">[],
): readonly Diagnosis[] {
  return Object.entries(invited).flatMap(([name, { revoked }]) => {
    if (revoked) return healthy(`${name}: seat`, "the owner has revoked it");
    if (members.some((member) => member.name === name)) return [];
    const found = "it has no member, because its holder has not joined, has left, or was evicted";
    return doubtful(`${name}: seat`, found, holderUpdate);
  });
}

/**
 * After a run that stopped halfway, the folder may list a member that exists nowhere else.
 *
 * @param checked the names of the members that other checks cover
 */
export function checkOwnSeats(
  { members, recovery }: Pick<Deployment, "members" | "recovery">,
  checked: readonly string[],
): readonly Diagnosis[] {
  // During a recovery the folder describes the new members, which `deploy` checks.
  if (recovery?.unfinished !== undefined) return [];
  const found = "the folder lists this member, but the contract does not";
  return Object.keys(members)
    .filter((name) => !checked.includes(name))
    .map((name) => doubtful(`${name}: seat`, found, "run the last `deploy` command again"));
}

/** @param deployment null inside a CVM */
export async function nameMembers(
  rpc: Endpoint,
  cluster: ClusterOnChain,
  deployment: Pick<Deployment, "members" | "lost"> | null,
): Promise<{
  readonly namedMembers: readonly NamedMember[];
  readonly holders: readonly Diagnosis[];
}> {
  const { members: wallets = {}, lost = [] } = deployment ?? {};
  const tokenNames = await readMemberNames(rpc, cluster.contract, cluster);
  const getName = (wallet: string) =>
    memberName(wallets, wallet) ?? tokenNames.get(wallet) ?? wallet;
  const holders = await readHolders([rpc], cluster, getName);
  const tokens = "unknown" in holders ? [] : holders.tokens;
  const ownWallets: readonly (string | null)[] = [...Object.values(wallets), ...lost];
  const namedMembers = [...cluster.members, ...cluster.pending].map((member) => {
    const name = getName(member.id);
    // The folder may not know a new member's wallet yet.
    if (deployment === null || ownWallets.includes(member.id) || wallets[name] === null)
      return { name, member };
    const token = tokens.find(({ tokenId }) => tokenId === `${member.tokenId}`);
    return { name, member, otherHolder: token?.holder ?? "unknown" };
  });
  if ("unknown" in holders)
    return { namedMembers, holders: [unjudged("holders", holders.unknown, "run this again")] };
  return { namedMembers, holders: formatHolders(holders).map((line) => healthy("holders", line)) };
}
