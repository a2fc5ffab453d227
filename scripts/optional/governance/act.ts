/** Stakes, proposes, votes and executes proposals. The signing options are those of `deploy`. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { findChain, findContract } from "../../clusterAccess/find.ts";
import { developmentAccount } from "../../contracts/outbox.ts";
import type { Step } from "../../deploy/plan/planTypes.ts";
import { confirmAndSend } from "../../deploy/transactions/confirmAndSend.ts";
import { formatFollowUpOptions } from "../../deploy/transactions/followUpOptions.ts";
import { openSigner, type Signer, type SignerOptions } from "../../deploy/transactions/signer.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { formatDuration } from "../../lib/duration.ts";
import { createViemActions } from "../../lib/viem.ts";
import { findDevelopmentGovernance, readGovernanceAddresses } from "../contracts/governance.ts";
import type { JobsOptions } from "../jobs/open.ts";
import { planCastBallot, planStakeWithPermit, signBallot } from "./bySignature.ts";
import { executeWhenDue } from "./carry.ts";
import { readPhase, resolveProposalId } from "./proposals.ts";
import { planProposal } from "./propose.ts";
import type { GovernanceContext } from "./readView.ts";
import { planStakeSteps } from "./stakes.ts";
import type { GovernanceAction, SigningOptions } from "./tasks.ts";
import { planExecution, planVote, readSecondsUntilReady, readVoteTimes } from "./votes.ts";

type PlannedSteps = {
  readonly steps: readonly Step[];
  /** The proposal's id. */
  readonly id?: bigint;
};

const callMsMax = 30_000;

/** @throws UsageError, ChangeError; Error with the contract's revert reason */
export async function act(
  options: JobsOptions,
  { act, signing }: { readonly act: GovernanceAction; readonly signing: SigningOptions },
): Promise<Result> {
  const { yes, governance: _, ...signer } = signing;
  const { rpc, address } = await resolveGovernance(options, signing.governance);
  const signerOptions = options.rpc === undefined ? localSigner(signer) : signer;
  const isDevelopment = options.rpc === undefined || signerOptions.unlocked !== undefined;
  const requestBlock = async () => (isDevelopment ? await mine(rpc) : undefined);
  await requestBlock();
  const context = { rpc, addresses: await readGovernanceAddresses(rpc, address) };
  const price = 2n * (await createViemActions(rpc).getGasPrice());
  const activeSigner = await openSigner(signerOptions, { rpc, priceMax: price });
  if (act.kind === "vote" && act.sign) {
    return await signBallot(
      { id: await resolveProposalId(act.id, context), side: act.side },
      context,
      activeSigner,
    );
  }
  if (act.kind === "carry" && act.wait) {
    const proposalId = await resolveProposalId(act.id, context);
    return await executeWhenDue(proposalId, context, {
      mine: requestBlock,
      send: (step, isConfirmed) =>
        confirmAndSend(
          rpc,
          [step],
          { signer: activeSigner, price, yes: yes || isConfirmed },
          { id: String(proposalId) },
        ),
    });
  }
  const { steps, id } = await planSteps(act, context, activeSigner, requestBlock);
  const about = id === undefined ? {} : { id: String(id) };
  const result = await confirmAndSend(rpc, steps, { signer: activeSigner, price, yes }, about);
  if (id === undefined || result.text !== undefined) return result;
  const isSent = result.exitCode === exitCodes.success;
  const followUpOptions = formatFollowUpOptions(options, { ...signing, governance: address });
  const text = await formatNextSteps(
    { kind: act.kind, id, isSent, followUpOptions },
    context,
  ).catch(
    (error: Error) =>
      `The transaction was sent. The proposal's id is ${id}; its state is not known: ${error.message}`,
  );
  return { ...result, text };
}

/** @throws UsageError, ChangeError if it is not clear which governance is meant */
export async function resolveGovernance(options: JobsOptions, governance: string | undefined) {
  if (governance !== undefined)
    return { rpc: await findChain(options, callMsMax), address: governance };
  if (options.rpc !== undefined)
    throw new UsageError("--rpc also needs --governance, the address of the governance contract");
  const { rpc, contract } = await findContract(options, callMsMax);
  return { rpc, address: await findDevelopmentGovernance(rpc, contract) };
}

/** Uses the account that holds all tokens, unless another signer is named. */
function localSigner(signer: SignerOptions): SignerOptions {
  const { passwordFile: _, ...methods } = signer;
  const isNamed = Object.values(methods).some((method) => method !== undefined && method !== false);
  return isNamed ? signer : { ...signer, unlocked: developmentAccount };
}

/** A development chain mines blocks only on request, and its time does not advance until then. */
export async function mine(rpc: Endpoint): Promise<void> {
  await rpc.call("evm_mine", []);
}

async function planSteps(
  act: GovernanceAction,
  context: GovernanceContext,
  signer: Signer | null,
  requestBlock: () => Promise<void>,
): Promise<PlannedSteps> {
  const account = signer?.address ?? null;
  if (act.kind === "cast") {
    const { id, step } = await planCastBallot(act.file, context);
    return { id, steps: [step] };
  }
  if (act.kind === "propose") {
    const { id, step } = await planProposal(act, context, account, requestBlock);
    return { id, steps: [step] };
  }
  if (act.kind === "vote") {
    const id = await resolveProposalId(act.id, context);
    return { id, steps: [await planVote({ id, side: act.side }, context, account)] };
  }
  if (act.kind === "carry") {
    const id = await resolveProposalId(act.id, context);
    return { id, steps: [await planExecution(act.id, context)] };
  }
  const steps = await planStakeSteps(act, context, account);
  if (act.kind !== "stake" || signer === null) return { steps };
  return { steps: [await planStakeWithPermit(act.amount, context, signer)] };
}

type NextStepsOptions = {
  readonly kind: GovernanceAction["kind"];
  readonly id: bigint;
  /** Whether the transaction was sent. */
  readonly isSent: boolean;
  /** Options that the next command needs as well. */
  readonly followUpOptions: string;
};

/** Describes what to do next, and when. */
async function formatNextSteps(
  { kind, id, isSent, followUpOptions }: NextStepsOptions,
  context: GovernanceContext,
): Promise<string> {
  const command = (subcommand: string) =>
    `npx dstack-cluster governance ${subcommand}${followUpOptions}`;
  if (!isSent) return `The proposal's id is ${id}.`;
  if (kind === "carry") {
    if ((await readPhase(id, context)) !== "queued") return "The proposal has been executed.";
    const timeLeft = formatDuration(Math.max(1, await readSecondsUntilReady(id, context)));
    return `It can be executed in ${timeLeft}, by the same command: ${command(`carry ${id}`)}`;
  }
  const { beginsIn, endsIn } = await readVoteTimes(id, context);
  const carryHint = `To execute it then: ${command(`carry ${id} --wait`)}`;
  if (kind === "vote" || kind === "cast")
    return `The vote ends in ${formatDuration(endsIn)}. ${carryHint}`;
  return [
    `The proposal's id is ${id}.`,
    `Its vote begins in ${formatDuration(Math.max(1, beginsIn))}, and ends in ${formatDuration(endsIn)}.`,
    `To vote: ${command(`vote ${id} for`)}`,
    carryHint,
  ].join("\n");
}
