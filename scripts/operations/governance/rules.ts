/**
 * Checks calls that change the rules of votes. None of the governor's can be tried before its vote, and contracts of
 * earlier releases accept values that end all later votes, such as days given in milliseconds.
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
const changes = clusterGovernorAbi.filter(
  (item) => item.type === "function" && !["view", "pure"].includes(item.stateMutability),
) as readonly AbiFunction.AbiFunction[];
const updateDelay = AbiFunction.from("function updateDelay(uint256 newDelay)");

/** The bounds of later contracts. */
const quorumPercent = { least: 1n, most: 50n };
const timelockDelayMax = 3n * 86_400n;

type Bounds = { readonly least: bigint; readonly most: bigint };

/** @returns the fault in a call of the governor or the timelock; null: none that can be known now */
export async function findRuleViolation(
  { to, data }: Call,
  at: GovernanceContext,
): Promise<string | null> {
  const selector = data.slice(0, 10);
  const known = to === at.parts.governor ? changes : [updateDelay];
  const called = known.find((item) => AbiFunction.getSelector(item) === selector);
  if (called === undefined) {
    if (to !== at.parts.governor) return null;
    return `the governor has no function ${selector} that changes anything: expected one as 'setProposalGuardian(address)'`;
  }
  const bounds = await readBounds(called.name, at);
  if (bounds === null) return null;
  const [value] = [AbiFunction.decodeData(called, data as Address) as unknown].flat();
  const requested = BigInt(value as bigint | number);
  if (requested >= bounds.least && requested <= bounds.most) return null;
  return `${called.name} ${requested}: expected a value from ${bounds.least} to ${bounds.most}`;
}

/** null: the setting has no bounds. Times are in seconds. */
async function readBounds(name: string, { rpc, parts }: GovernanceContext): Promise<Bounds | null> {
  const { governor } = parts;
  const readSetting = async (view: typeof views.votingDelay | typeof views.votingPeriod) =>
    BigInt(await readView(rpc, governor, view));
  switch (name) {
    case "setVotingPeriod": {
      const most = (await readVoteMax({ rpc, parts })) - (await readSetting(views.votingDelay));
      // A tenth of today's: whoever means 5 days may write 5. To go further takes another vote.
      const tenth = (await readSetting(views.votingPeriod)) / 10n;
      const least = (await readView(rpc, governor, views.periodMin).catch(nullIfLacking)) ?? 1n;
      return { least: tenth > least ? tenth : least, most };
    }
    case "setVotingDelay": {
      const most = (await readVoteMax({ rpc, parts })) - (await readSetting(views.votingPeriod));
      return { least: 0n, most };
    }
    case "setProposalThreshold": {
      const before = (await readChainTime(rpc)) - 1;
      return { least: 0n, most: await readView(rpc, governor, views.quorum, before) };
    }
    case "updateQuorumNumerator":
      return quorumPercent;
    case "updateDelay":
      return { least: 0n, most: timelockDelayMax };
    default:
      return null;
  }
}

/** Contracts of earlier releases have no such bound: stakes have to wait for the harmful vote and for two more. */
async function readVoteMax({ rpc, parts }: GovernanceContext): Promise<bigint> {
  const bound = await readView(rpc, parts.governor, views.voteMax).catch(nullIfLacking);
  return bound ?? (await readView(rpc, parts.staking, views.coolDown)) / 3n;
}
