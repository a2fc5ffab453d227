/** The token, stakes and proposals as Fog Compute's clients read them. Amounts are numbers of whole tokens or coins. */
import * as Value from "ox/Value";
import { isOpen, type withPhase } from "../../../../../node/src/optional/governance/phases.ts";
import type { Market } from "../../../jobs/worker/market.ts";
import type { Views } from "./views.ts";

type Proposal = ReturnType<typeof withPhase>;
/** Each is null if the cluster does not follow the contract. */
export type TokenStats = {
  readonly supply: string | null;
  readonly circulating: string | null;
  readonly staked: string | null;
  readonly stakers: number | null;
  readonly proposals: number | null;
};
type Holdings = Readonly<Record<"balance" | "staked" | "cooling" | "claimable", string>>;

/** @param amount in the smallest unit. Tokens and coins both have 18 decimals. */
export function toWholeUnits(amount: string | bigint | null): number | null {
  return amount === null ? null : Number(Value.formatEther(BigInt(amount)));
}

export function createTokenViews(market: Pick<Market, "call">): Views {
  return {
    "GET /api/tokenomics/stats": async (stats: TokenStats) => ({
      totalSupply: toWholeUnits(stats.supply),
      circulatingSupply: toWholeUnits(stats.circulating),
      stakedTokens: toWholeUnits(stats.staked),
      activeStakers: stats.stakers,
      proposalsActive: await countActiveProposals(market, stats.proposals),
      proposalsTotal: stats.proposals,
      stakingAPR: null,
    }),
    "GET /api/tokenomics/balance": ({ balance, staked, cooling, claimable }: Holdings) => ({
      balance: toWholeUnits(balance),
      staked: toWholeUnits(staked),
      total: toWholeUnits(BigInt(balance) + BigInt(staked) + BigInt(cooling)),
      rewards: toWholeUnits(claimable),
    }),
    "GET /api/tokenomics/rewards": ({ claimable }: Holdings) => ({
      pendingRewards: toWholeUnits(claimable),
      rewardsRate: null,
    }),
    "GET /api/tokenomics/proposals": (proposals: readonly Proposal[]) => ({
      proposals: proposals
        .toSorted((one, other) => one.startsAt - other.startsAt)
        .map(toFogProposal),
    }),
  };
}

/** @returns null if there may be more than the members list */
async function countActiveProposals(market: Pick<Market, "call">, total: number | null) {
  if (total === null) return null;
  const listed = await market.call<readonly Proposal[]>("GET /api/v1/governance/proposals");
  // Open proposals are listed first.
  if (listed.length < total && listed.every(({ phase }) => isOpen(phase))) return null;
  return listed.filter(({ phase }) => phase === "active").length;
}

function toFogProposal({ id, description, proposer, phase, votes }: Proposal) {
  const [title, ...lines] = description.split("\n");
  return {
    id,
    title,
    description: lines.join("\n").trimStart(),
    proposer,
    status: phase,
    votesFor: toWholeUnits(votes.for),
    votesAgainst: toWholeUnits(votes.against),
    // Members store when a vote begins, but not when it was proposed.
    createdAt: null,
  };
}
