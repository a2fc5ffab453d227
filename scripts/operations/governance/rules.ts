/**
 * Checks calls that change the voting rules. Calls to the governor cannot be simulated before their vote, and contracts
 * of earlier releases accept values that make all later votes impossible, such as days given in milliseconds.
 */
import * as AbiFunction from "ox/AbiFunction";
import {
  clusterGovernorAbi,
  clusterStakingAbi,
} from "../../../node/src/chain/abi/governance.abi.ts";
import { nullIfLacking } from "../../lib/viem.ts";
import type { Call } from "./proposals.ts";
import { type Address, type GovernanceContext, readChainTime, readView } from "./readView.ts";

const views = {
  votingDelay: AbiFunction.fromAbi(clusterGovernorAbi, "votingDelay"),
  votingPeriod: AbiFunction.fromAbi(clusterGovernorAbi, "votingPeriod"),
  voteMax: AbiFunction.fromAbi(clusterGovernorAbi, "VOTE_MAX"),
  periodMin: AbiFunction.fromAbi(clusterGovernorAbi, "PERIOD_MIN"),
  quorum: AbiFunction.fromAbi(clusterGovernorAbi, "quorum"),
  coolDown: AbiFunction.fromAbi(clusterStakingAbi, "COOL_DOWN_SECONDS"),
};
const mutatingFunctions = clusterGovernorAbi.filter(
  (item) => item.type === "function" && !["view", "pure"].includes(item.stateMutability),
) as readonly AbiFunction.AbiFunction[];
const updateDelay = AbiFunction.from("function updateDelay(uint256 newDelay)");

/** The bounds that contracts of later releases enforce. */
const quorumPercent = { least: 1n, most: 50n };
const timelockDelayMax = 3n * 86_400n;

type Bounds = { readonly least: bigint; readonly most: bigint };

/** @returns what is wrong with a call to the governor or the timelock, or null if no problem can be detected now */
export async function findRuleViolation(
  { to, data }: Call,
  context: GovernanceContext,
): Promise<string | null> {
  const selector = data.slice(0, 10);
  const candidateFunctions = to === context.parts.governor ? mutatingFunctions : [updateDelay];
  const calledFunction = candidateFunctions.find(
    (item) => AbiFunction.getSelector(item) === selector,
  );
  if (calledFunction === undefined) {
    if (to !== context.parts.governor) return null;
    return `the governor has no function ${selector} that changes anything: expected one as 'setProposalGuardian(address)'`;
  }
  const bounds = await readBounds(calledFunction.name, context);
  if (bounds === null) return null;
  const [value] = [AbiFunction.decodeData(calledFunction, data as Address) as unknown].flat();
  const requested = BigInt(value as bigint | number);
  if (requested >= bounds.least && requested <= bounds.most) return null;
  return `${calledFunction.name} ${requested}: expected a value from ${bounds.least} to ${bounds.most}`;
}

/** null: the setting has no bounds. Times are in seconds. */
async function readBounds(name: string, { rpc, parts }: GovernanceContext): Promise<Bounds | null> {
  const { governor } = parts;
  const readSetting = async (view: typeof views.votingDelay | typeof views.votingPeriod) =>
    BigInt(await readView(rpc, governor, view));
  switch (name) {
    case "setVotingPeriod": {
      const most = (await readVoteMax({ rpc, parts })) - (await readSetting(views.votingDelay));
      // The minimum is a tenth of the current period, because somebody who means 5 days may write 5. A larger reduction
      // takes another vote.
      const tenthOfPeriod = (await readSetting(views.votingPeriod)) / 10n;
      const least = (await readView(rpc, governor, views.periodMin).catch(nullIfLacking)) ?? 1n;
      return { least: tenthOfPeriod > least ? tenthOfPeriod : least, most };
    }
    case "setVotingDelay": {
      const most = (await readVoteMax({ rpc, parts })) - (await readSetting(views.votingPeriod));
      return { least: 0n, most };
    }
    case "setProposalThreshold": {
      const previousSecond = (await readChainTime(rpc)) - 1;
      return { least: 0n, most: await readView(rpc, governor, views.quorum, previousSecond) };
    }
    case "updateQuorumNumerator":
      return quorumPercent;
    case "updateDelay":
      return { least: 0n, most: timelockDelayMax };
    default:
      return null;
  }
}

/**
 * Contracts of earlier releases have no `VOTE_MAX`. For them it is a third of the cool-down, so that stakes stay locked
 * during a harmful vote and two more votes.
 */
async function readVoteMax({ rpc, parts }: GovernanceContext): Promise<bigint> {
  const bound = await readView(rpc, parts.governor, views.voteMax).catch(nullIfLacking);
  return bound ?? (await readView(rpc, parts.staking, views.coolDown)) / 3n;
}
