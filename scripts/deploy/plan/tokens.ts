/**
 * Plans the token transactions for members that join and leave. The holder lends each token to one node. This file does
 * no I/O.
 */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { encodeMint, encodeTakeBack } from "../../contracts/tokens.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { gasLimits } from "../transactions/gas.ts";
import { findVoteContracts } from "../transactions/votes.ts";
import type { DesiredState, Step } from "./planTypes.ts";

type Deployment = DesiredState["deployment"];

const functions = {
  assign: AbiFunction.fromAbi(membershipAbi, "assign"),
  retire: AbiFunction.fromAbi(membershipAbi, "retire"),
};

/**
 * A lost node cannot leave by itself, and counts as a member until it has left. So the holder of its token requests its
 * removal. The node could register again with the token, so the holder takes the token back as soon as the contract
 * allows that.
 */
export function lossSteps(deployment: Deployment, membership: Membership): readonly Step[] {
  const { contract, lost } = deployment;
  const { remainingWallets: staying, nodes, tokens, owner } = membership;
  const call = { to: contract, value: 0n } as const;
  const removals = lost
    .filter((wallet) => staying.includes(wallet))
    .map((wallet) => {
      const id = nodes.get(wallet)?.tokenId ?? 0n;
      const by = (tokens.find((token) => token.id === id)?.holder ?? owner) as Address;
      const data = AbiFunction.encodeData(functions.retire, [id]);
      return { what: `request the removal of ${wallet}`, by, ...call, data, gas: gasLimits.retire };
    });
  const takeBacks = findLoans(deployment, membership)
    .filter(({ isMember }) => !isMember)
    .map(({ id, wallet, holder }) => {
      const what = `take back token ${id}, of ${wallet}`;
      return { what, by: holder, ...call, data: encodeTakeBack(id), gas: gasLimits.assign };
    });
  return [...removals, ...takeBacks];
}

/** The steps that `lossSteps` leaves to another run. */
export function listDeferredSteps(
  deployment: Deployment,
  membership: Membership,
): readonly string[] {
  return findLoans(deployment, membership)
    .filter(({ isMember }) => isMember)
    .map(
      ({ id, wallet }) =>
        `Once the leader has removed ${wallet}, run this again: it takes back token ${id}, with which ` +
        "that node could return.",
    );
}

type Loan = {
  readonly id: bigint;
  readonly holder: Address;
  readonly wallet: Address;
  /**
   * A member's token cannot be reassigned until the leader has removed that member. A node that is not a member is
   * removed at once.
   */
  readonly isMember: boolean;
};

/** The owner's tokens that are on loan to former wallets of members. */
function findLoans(deployment: Deployment, membership: Membership): readonly Loan[] {
  const own = [membership.owner, deployment.tokenHolder, ...listLenders(deployment, membership)];
  return deployment.lost.flatMap((wallet) => {
    const node = membership.nodes.get(wallet);
    const token = findOwnToken(wallet, membership);
    if (token === undefined || token.revoked || token.holder === wallet) return [];
    const holder = token.holder as Address;
    if (!own.includes(holder)) return [];
    return [{ id: token.id, holder, wallet, isMember: node?.standing === "active" }];
  });
}

/** Gives tokens to members. If a new token is minted for an account other than the owner, it is lent in a later run. */
export function tokenSteps(
  deployment: Deployment,
  membership: Membership,
  spareTokenIds: readonly bigint[],
): readonly Step[] {
  const { owner } = membership;
  const { holder, grants } = planGrants(deployment, membership, spareTokenIds);
  const call = { to: deployment.contract, value: 0n } as const;
  return grants.flatMap(({ name, tokenName = name, wallet, id, from }) => {
    if (from === "member") return [];
    const mintStep = {
      what: `mint token ${id}, for ${name}`,
      by: owner,
      ...call,
      data: encodeMint(holder, tokenName),
      gas: gasLimits.mint,
    };
    const isLentLater = wallet === null || (from === "mint" && holder !== owner);
    const lendSteps = isLentLater
      ? []
      : [
          {
            what: `lend token ${id} to ${name}, ${wallet}`,
            by: holder,
            ...call,
            data: AbiFunction.encodeData(functions.assign, [id, wallet]),
            gas: gasLimits.assign,
          },
        ];
    return [...(from === "mint" ? [mintStep] : []), ...lendSteps];
  });
}

/** The tokens of the members whose wallets are not known yet. */
export function listFutureLoans(
  deployment: Deployment,
  membership: Membership,
  spareTokenIds: readonly bigint[],
): readonly Pick<Grant, "name" | "id">[] {
  return planGrants(deployment, membership, spareTokenIds).grants.filter(
    ({ wallet }) => wallet === null,
  );
}

/** Lists the members that get no token yet. */
export function listWaitingMembers(
  deployment: Deployment,
  membership: Membership,
  spareTokenIds: readonly bigint[],
): readonly string[] {
  return planGrants(deployment, membership, spareTokenIds)
    .grants.filter(({ from }) => from === "member")
    .map(
      ({ name, id }) => `${name} gets token ${id} once the leader has removed its present member`,
    );
}

/** The names for `delayedTokens` in the folder. */
export function listDelayedTokens(
  deployment: Deployment,
  membership: Membership,
  spareTokenIds: readonly bigint[],
): readonly string[] {
  const { holder, grants } = planGrants(deployment, membership, spareTokenIds);
  if (holder === membership.owner || deployment.hosting === undefined) return [];
  return grants
    .filter(({ from }) => from === "mint")
    .map(({ name, tokenName = name }) => tokenName);
}

export type Lending = {
  /** The account that has yet to lend tokens; null if nobody has, or only the owner. */
  readonly lender: Address | null;
  /** The new members that get a token without a call by the owner. */
  readonly membersWithTokens: readonly string[];
};

export function planLending(
  deployment: Deployment,
  membership: Membership,
  spareTokenIds: readonly bigint[],
): Lending {
  const { holder, grants } = planGrants(deployment, membership, spareTokenIds);
  if (holder === membership.owner || grants.length === 0)
    return { lender: null, membersWithTokens: [] };
  const membersWithTokens = grants.filter(({ from }) => from !== "mint").map(({ name }) => name);
  return { lender: holder, membersWithTokens };
}

/** @returns how many unused tokens to look for, and their holder */
export function countNeededTokens(
  deployment: Deployment,
  membership: Membership,
): { readonly holder: Address; readonly count: number } {
  const { holder, grants } = planGrants(deployment, membership, []);
  return { holder, count: grants.filter(({ from }) => from !== "spare").length };
}

type Grant = {
  readonly name: string;
  /** For a token to mint, if it was scheduled under the name of a member that has been replaced since. */
  readonly tokenName?: string | undefined;
  readonly wallet: Address | null;
  readonly id: bigint;
  /**
   * Where the token comes from: it is unused, it belongs to a member that is about to be removed, or it has to be
   * minted.
   */
  readonly from: "spare" | "member" | "mint";
};

/**
 * A token has the name of the member for which it was minted, and `verify` shows that name. With a provider a new member
 * has a new name, so it needs a token of its own, unless minting takes a vote or a delay.
 */
export function needsOwnTokens(deployment: Deployment, membership: Membership): boolean {
  const { hosting, members } = deployment;
  const hasFormer = Object.keys(hosting?.members ?? {}).some(
    (name) => !Object.hasOwn(members, name),
  );
  return hasFormer && chooseHolder(deployment, membership) === membership.owner;
}

/** The token for each member that lacks one. */
function planGrants(
  deployment: Deployment,
  membership: Membership,
  spareTokenIds: readonly bigint[],
): { readonly holder: Address; readonly grants: readonly Grant[] } {
  const { members, lost, delayedTokens = [] } = deployment;
  const { owner, nodes, remainingWallets: staying, tokenCount } = membership;
  const holder = chooseHolder(deployment, membership);
  const loans = findLoans(deployment, membership).filter(
    (loan) => loan.holder === holder && !needsOwnTokens(deployment, membership),
  );
  // A vote to mint may take days, and a removal takes seconds. But the last member cannot be removed.
  const waitsForRemoval =
    holder !== owner && staying.some((wallet) => !lost.some((lostWallet) => lostWallet === wallet));
  const sources = [
    ...loans.filter(({ isMember }) => !isMember).map(({ id }) => ({ id, from: "spare" }) as const),
    ...spareTokenIds.map((id) => ({ id, from: "spare" }) as const),
    ...loans
      .filter(({ isMember }) => isMember && waitsForRemoval)
      .map(({ id }) => ({ id, from: "member" }) as const),
  ];
  const newcomers = Object.entries(members).filter(([, wallet]) => {
    const node = wallet === null ? undefined : nodes.get(wallet);
    return node === undefined || (node.tokenId === 0n && node.standing !== "revoked");
  });
  // The scheduled calls must stay the same, or the timelock would need another delay for them.
  const mustMint = newcomers.length > sources.length;
  const first = newcomers
    .filter(([name]) => !(mustMint && delayedTokens.includes(name)))
    .slice(0, sources.length);
  const grants = [...first, ...newcomers.filter((newcomer) => !first.includes(newcomer))].map(
    ([name, wallet], index): Grant => {
      const source = sources[index];
      if (source !== undefined) return { name, wallet, ...source };
      const at = index - sources.length;
      return {
        name,
        wallet,
        id: tokenCount + BigInt(at + 1),
        from: "mint",
        tokenName: delayedTokens[at],
      };
    },
  );
  return { holder, grants };
}

/**
 * Chooses the account that holds the tokens, normally the owner. If a timelock owns the contract, it is the holder of
 * the other members' tokens, who can act when a machine dies.
 */
export function chooseHolder(deployment: Deployment, membership: Membership): Address {
  const { recovery, tokenHolder, founder } = deployment;
  if (recovery?.unfinished) return recovery.unfinished.holder;
  if (!hasDelay(deployment, membership)) return membership.owner;
  return tokenHolder ?? listLenders(deployment, membership)[0] ?? founder ?? membership.owner;
}

/**
 * The value of `tokenHolder` in the folder. Former members' tokens name the account only until they are taken back. If the
 * tokens name several accounts, the signer says which one is meant.
 */
export function chooseRecordedHolder(
  deployment: Deployment,
  membership: Membership,
  signer: Address | null,
): Address | undefined {
  if (deployment.recovery?.unfinished || !hasDelay(deployment, membership)) return undefined;
  const lenders = listLenders(deployment, membership);
  if (lenders.length === 1 && listLenders({ ...deployment, lost: [] }, membership).length === 1)
    return undefined;
  return deployment.tokenHolder ?? lenders.find((one) => lenders.length === 1 || one === signer);
}

/** @returns a refusal if a member needs a token, and it is in doubt whose that should be */
export function findHolderDoubt(deployment: Deployment, membership: Membership): readonly string[] {
  const isKnown = deployment.recovery?.unfinished ?? deployment.tokenHolder;
  if (isKnown || !hasDelay(deployment, membership)) return [];
  const lenders = listLenders(deployment, membership);
  if (lenders.length < 2 || countNeededTokens(deployment, membership).count === 0) return [];
  return [
    `${lenders.join(" and ")} hold tokens of this folder's members: expected the one that should hold the new members' tokens as the signer`,
  ];
}

function hasDelay(deployment: Deployment, { owner }: Membership): boolean {
  return deployment.timelock !== undefined || owner === findVoteContracts(deployment)?.timelock;
}

/** The accounts besides the owner whose tokens are lent to the folder's members, or else to its former ones. */
function listLenders({ members, lost }: Deployment, membership: Membership): readonly Address[] {
  const [present = [], former = []] = [Object.values(members), lost].map((wallets) =>
    wallets
      .flatMap((wallet) => findOwnToken(wallet, membership)?.holder ?? [])
      .filter((holder) => holder !== membership.owner && !wallets.includes(holder as Address)),
  );
  return [...new Set(present.length > 0 ? present : former)] as Address[];
}

/** Any holder can lend a token to any wallet, which does not make the token one of this folder. */
function findOwnToken(wallet: Address | null, { nodes, tokens, invitedTokens = [] }: Membership) {
  const tokenId = nodes.get(wallet ?? "0x")?.tokenId;
  if (invitedTokens.some(({ id }) => id === tokenId)) return undefined;
  return tokens.find(({ id }) => id === tokenId);
}
