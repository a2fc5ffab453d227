/** The governance that owns a deployment's contract, or will own it: its contracts, and the proposals that it needs. */
import { formatProposeCommand } from "../../contracts/proposal.ts";
import type { Address, Deployment } from "../../deploymentState/deployment.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { optional, type VoteContracts } from "../../optionalSystems.ts";
import type { Step } from "../plan/planTypes.ts";
import { formatFollowUpOptions } from "./followUpOptions.ts";
import type { SignerOptions } from "./signer.ts";

type Governed = Pick<Deployment, "founder" | "contracts"> & { readonly contract: Address };

/** @returns null if there is no governance and the owner decides alone */
export function findVoteContracts({
  contract,
  founder,
  contracts,
}: Governed): VoteContracts | null {
  if (founder === null) return null;
  return optional.computeVoteContracts?.(contract, founder, contracts.governance) ?? null;
}

export type Voter = {
  readonly deployment: Governed;
  /** The chain's URL. */
  readonly rpc: string;
  /** The signer options of the account with the voting tokens; null if that account is not the signer of this run. */
  readonly founderSigner: Partial<SignerOptions> | null;
};

/** The timelock owns the contract once a vote has accepted it. This gives the command that proposes exactly that. */
export function formatGovernanceHint(voter: Voter, { owner }: Pick<Membership, "owner">): string[] {
  const { deployment, rpc } = voter;
  const voteContracts = findVoteContracts(deployment);
  if (voteContracts === null) return [];
  const { governance, timelock } = voteContracts;
  const followUpOptions = formatFollowUpOptions({ rpc, dataDir: "" }, {});
  const followHint = `Make the members follow it: npx dstack-cluster governance ${governance} --cluster …${followUpOptions}`;
  if (owner === timelock) return [`It belongs to its governance, ${governance}. ${followHint}`];
  const { contract, founder } = deployment;
  return [
    `Its governance is ${governance}. ${followHint}`,
    `It owns the contract once a vote has accepted it. ${founder} has the tokens for that:`,
    `  npx dstack-cluster governance stake 100000${formatVoterOptions(voter, governance)}`,
    `  npx dstack-cluster governance propose --call ${contract} 'acceptOwnership()'${formatVoterOptions(voter, governance)}`,
  ];
}

type StepsBySender = {
  /** Steps that only a governance vote can execute. */
  readonly governanceSteps: readonly Step[];
  readonly otherSteps: readonly Step[];
  /** Lines that explain how to put all of these steps into one proposal. */
  readonly proposal: readonly string[];
};

export function splitStepsBySender(voter: Voter, steps: readonly Step[]): StepsBySender {
  const voteContracts = findVoteContracts(voter.deployment);
  const governanceSteps = steps.filter(({ by }) => by === voteContracts?.timelock);
  if (voteContracts === null || governanceSteps.length === 0)
    return { governanceSteps, otherSteps: steps, proposal: [] };
  const proposal = [
    `These steps need a governance vote: ${governanceSteps.map(({ what }) => what).join("; ")}. Propose it:`,
    `  ${formatProposeCommand(governanceSteps, formatVoterOptions(voter, voteContracts.governance))}`,
    "Once that proposal has passed and is executed, run this command again to continue.",
  ];
  return {
    governanceSteps,
    otherSteps: steps.filter((step) => !governanceSteps.includes(step)),
    proposal,
  };
}

function formatVoterOptions({ rpc, founderSigner }: Voter, governance: Address): string {
  const options = formatFollowUpOptions({ rpc, dataDir: "" }, { governance, ...founderSigner });
  return `${options}${founderSigner === null ? " --account …" : ""}`;
}
