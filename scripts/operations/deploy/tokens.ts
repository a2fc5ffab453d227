/**
 * Plans the token transactions for members that join and leave. The holder lends each token to one node. This file does
 * no I/O.
 */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { encodeMint, encodeTakeBack } from "../../contracts/tokens.ts";
import type { Address } from "./deployment.ts";
import { gasLimits } from "./gas.ts";
import type { Membership } from "./membership.ts";
import type { DesiredState, Step } from "./planTypes.ts";
import { findVoteContracts } from "./votes.ts";

type Deployment = DesiredState["deployment"];

const functions = {
  assign: AbiFunction.fromAbi(membershipAbi, "assign"),
  retire: AbiFunction.fromAbi(membershipAbi, "retire"),
};

/**
 * A node that is gone cannot leave by itself, and counts until it has left. So the holder of its token asks for its
 * removal. With the token the node could come back, so the holder takes it back as soon as the contract allows that.
 */
export function lossSteps(deployment: Deployment, membership: Membership): readonly Step[] {
  const { contract, lost } = deployment;
  const { staying, nodes, tokens, owner } = membership;
  const call = { to: contract, value: 0n } as const;
  const removals = lost
    .filter((wallet) => staying.includes(wallet))
    .map((wallet) => {
      const id = nodes.get(wallet)?.tokenId ?? 0n;
      const by = (tokens.find((token) => token.id === id)?.holder ?? owner) as Address;
      const data = AbiFunction.encodeData(functions.retire, [id]);
      return { what: `ask for the removal of ${wallet}`, by, ...call, data, gas: gasLimits.retire };
    });
  const returns = findLoans(deployment, membership)
    .filter(({ isMember }) => !isMember)
    .map(({ id, wallet, holder }) => {
      const what = `take back token ${id}, of ${wallet}`;
      return { what, by: holder, ...call, data: encodeTakeBack(id), gas: gasLimits.assign };
    });
  return [...removals, ...returns];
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
  /** Until the leader has removed it, nobody can assign its token. A node that is not a member is removed at once. */
  readonly isMember: boolean;
};

/** Tokens on loan to former wallets of members. */
function findLoans({ lost }: Deployment, { nodes, tokens }: Membership): readonly Loan[] {
  return lost.flatMap((wallet) => {
    const node = nodes.get(wallet);
    const token = tokens.find(({ id }) => id === node?.tokenId);
    if (token === undefined || token.revoked || token.holder === wallet) return [];
    const holder = token.holder as Address;
    return [{ id: token.id, holder, wallet, isMember: node?.standing === "active" }];
  });
}

/** Gives tokens to members. If another account than the owner gets a new one, it is lent in a later run. */
export function tokenSteps(
  deployment: Deployment,
  membership: Membership,
  spare: readonly bigint[],
): readonly Step[] {
  const { owner } = membership;
  const { holder, grants } = planGrants(deployment, membership, spare);
  const call = { to: deployment.contract, value: 0n } as const;
  return grants.flatMap(({ name, wallet, id, from }) => {
    if (from === "member") return [];
    const minting = {
      what: `mint token ${id}, for ${name}`,
      by: owner,
      ...call,
      data: encodeMint(holder, name),
      gas: gasLimits.mint,
    };
    const isLentLater = wallet === null || (from === "mint" && holder !== owner);
    const lending = isLentLater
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
    return [...(from === "mint" ? [minting] : []), ...lending];
  });
}

/** Lists the members that get no token yet. */
export function listWaitingMembers(
  deployment: Deployment,
  membership: Membership,
  spare: readonly bigint[],
): readonly string[] {
  return planGrants(deployment, membership, spare)
    .grants.filter(({ from }) => from === "member")
    .map(
      ({ name, id }) => `${name} gets token ${id} once the leader has removed its present member`,
    );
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
  readonly wallet: Address | null;
  readonly id: bigint;
  /** The token is unused, or a member that is to be removed has it, or it has to be minted. */
  readonly from: "spare" | "member" | "mint";
};

/** The token for each member that lacks one. */
function planGrants(
  deployment: Deployment,
  membership: Membership,
  spare: readonly bigint[],
): { readonly holder: Address; readonly grants: readonly Grant[] } {
  const { members, lost } = deployment;
  const { owner, nodes, staying, tokenCount } = membership;
  const holder = chooseHolder(deployment, membership);
  const loans = findLoans(deployment, membership).filter((loan) => loan.holder === holder);
  // A vote to mint may take days, and a removal takes seconds. But the last member cannot be removed.
  const isAwaited = holder !== owner && staying.some((wallet) => !lost.some((is) => is === wallet));
  const sources = [
    ...loans.filter(({ isMember }) => !isMember).map(({ id }) => ({ id, from: "spare" }) as const),
    ...spare.map((id) => ({ id, from: "spare" }) as const),
    ...loans
      .filter(({ isMember }) => isMember && isAwaited)
      .map(({ id }) => ({ id, from: "member" }) as const),
  ];
  const newcomers = Object.entries(members).filter(([, wallet]) => {
    const node = wallet === null ? undefined : nodes.get(wallet);
    return node === undefined || (node.tokenId === 0n && node.standing !== "revoked");
  });
  const grants = newcomers.map(([name, wallet], at) => {
    const minted = { id: tokenCount + BigInt(at - sources.length + 1), from: "mint" } as const;
    return { name, wallet, ...(sources[at] ?? minted) };
  });
  return { holder, grants };
}

/** The owner. If votes own the contract, the holder of other members' tokens, who can act when a machine dies. */
function chooseHolder(deployment: Deployment, { owner, tokens, nodes }: Membership): Address {
  if (owner !== findVoteContracts(deployment)?.timelock) return owner;
  const ids = Object.values(deployment.members).map((wallet) => nodes.get(wallet ?? "0x")?.tokenId);
  const held = tokens.find(({ id }) => ids.includes(id));
  return (held?.holder ?? deployment.founder ?? owner) as Address;
}
