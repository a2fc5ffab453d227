/**
 * Checks calls that change the voting rules. Calls to the governor cannot be simulated before their vote, and contracts
 * of earlier releases accept values that make all later votes impossible, such as days given in milliseconds.
 */
import * as AbiFunction from "ox/AbiFunction";
import { decodeData } from "../../../node/src/lib/abiDecoding.ts";
import { nullIfLacking } from "../../lib/viem.ts";
import {
  clusterGovernorAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../contracts/governance.abi.ts";
import type { Call } from "./proposals.ts";
import { type Address, type GovernanceContext, readChainTime, readView } from "./readView.ts";

const views = {
  votingDelay: AbiFunction.fromAbi(clusterGovernorAbi, "votingDelay"),
  votingPeriod: AbiFunction.fromAbi(clusterGovernorAbi, "votingPeriod"),
  voteMax: AbiFunction.fromAbi(clusterGovernorAbi, "VOTE_MAX"),
  periodMin: AbiFunction.fromAbi(clusterGovernorAbi, "PERIOD_MIN"),
  quorum: AbiFunction.fromAbi(clusterGovernorAbi, "quorum"),
  quorumPercent: AbiFunction.from("function quorumNumerator() view returns (uint256)"),
  supply: AbiFunction.fromAbi(clusterTokenAbi, "totalSupply"),
  staked: AbiFunction.fromAbi(clusterStakingAbi, "totalStaked"),
  coolDown: AbiFunction.fromAbi(clusterStakingAbi, "COOL_DOWN_SECONDS"),
};
const mutatingFunctions = clusterGovernorAbi.filter(
  (item) => item.type === "function" && !["view", "pure"].includes(item.stateMutability),
) as readonly AbiFunction.AbiFunction[];
const updateDelay = AbiFunction.from("function updateDelay(uint256 newDelay)");

/** The bounds that contracts of later releases enforce. */
const quorumPercent = { min: 1n, max: 50n };
const timelockDelayMax = 3n * 86_400n;

type Bounds = { readonly min: bigint; readonly max: bigint; readonly note?: string };
type Violation = {
  readonly reason: string;
  /** Whether the call is wrong whatever the earlier calls of its proposal change. */
  readonly isFinal: boolean;
};
/** The bounds of these settings depend on other settings. */
const dependentSettings = ["setVotingPeriod", "setVotingDelay", "setProposalThreshold"];

/** @returns what is wrong with a call to the governor or the timelock, or null if no problem can be detected now */
export async function findRuleViolation(
  { to, data }: Call,
  context: GovernanceContext,
): Promise<Violation | null> {
  const selector = data.slice(0, 10);
  const candidateFunctions = to === context.addresses.governor ? mutatingFunctions : [updateDelay];
  const calledFunction = candidateFunctions.find(
    (item) => AbiFunction.getSelector(item) === selector,
  );
  if (calledFunction === undefined) {
    if (to !== context.addresses.governor) return null;
    const reason = `the governor has no function ${selector} that changes anything: expected one such as 'setProposalGuardian(address)'`;
    return { reason, isFinal: true };
  }
  const bounds = await readBounds(calledFunction.name, context);
  if (bounds === null) return null;
  const [value] = [decodeData(calledFunction, data as Address) as unknown].flat();
  const requested = BigInt(value as bigint | number);
  if (requested >= bounds.min && requested <= bounds.max) return null;
  const { min, max, note = "" } = bounds;
  return {
    reason: `${calledFunction.name} ${requested}: expected a value from ${min} to ${max}${note}`,
    isFinal: !dependentSettings.includes(calledFunction.name),
  };
}

/** null: the setting has no bounds. Times are in seconds. */
async function readBounds(
  name: string,
  { rpc, addresses }: GovernanceContext,
): Promise<Bounds | null> {
  const { governor } = addresses;
  const readSetting = async (view: typeof views.votingDelay | typeof views.votingPeriod) =>
    BigInt(await readView(rpc, governor, view));
  switch (name) {
    case "setVotingPeriod": {
      const max = (await readVoteMax({ rpc, addresses })) - (await readSetting(views.votingDelay));
      // The minimum is a tenth of the current period, because somebody who means 5 days may write 5. A larger reduction
      // takes another vote.
      const tenthOfPeriod = (await readSetting(views.votingPeriod)) / 10n;
      const min = (await readView(rpc, governor, views.periodMin).catch(nullIfLacking)) ?? 1n;
      return { min: tenthOfPeriod > min ? tenthOfPeriod : min, max };
    }
    case "setVotingDelay": {
      const max = (await readVoteMax({ rpc, addresses })) - (await readSetting(views.votingPeriod));
      return { min: 0n, max };
    }
    case "setProposalThreshold": {
      const previousSecond = (await readChainTime(rpc)) - 1;
      return { min: 0n, max: await readView(rpc, governor, views.quorum, previousSecond) };
    }
    case "updateQuorumNumerator":
      return await readQuorumBounds({ rpc, addresses });
    case "updateDelay":
      return { min: 0n, max: timelockDelayMax };
    default:
      return null;
  }
}

/** A quorum above the staked share of all tokens could never be reached, not even to lower it again. */
async function readQuorumBounds({ rpc, addresses }: GovernanceContext): Promise<Bounds> {
  const [current, staked, supply] = await Promise.all([
    readView(rpc, addresses.governor, views.quorumPercent),
    readView(rpc, addresses.staking, views.staked),
    readView(rpc, addresses.clustertoken, views.supply),
  ]);
  const stakedPercent = (100n * staked) / supply;
  if (stakedPercent >= quorumPercent.max) return quorumPercent;
  return {
    min: quorumPercent.min,
    max: stakedPercent > current ? stakedPercent : current,
    note: `, because only ${stakedPercent} % of all tokens are staked`,
  };
}

/**
 * Contracts of earlier releases have no `VOTE_MAX`. For them it is a third of the cool-down, so that stakes stay locked
 * during a harmful vote and two more votes.
 */
async function readVoteMax({ rpc, addresses }: GovernanceContext): Promise<bigint> {
  const bound = await readView(rpc, addresses.governor, views.voteMax).catch(nullIfLacking);
  return bound ?? (await readView(rpc, addresses.staking, views.coolDown)) / 3n;
}
