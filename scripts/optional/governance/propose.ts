/** Checks a proposal against the chain before it is submitted. Otherwise its errors would show only after the vote. */
import { setTimeout as pause } from "node:timers/promises";
import * as AbiFunction from "ox/AbiFunction";
import * as AbiParameters from "ox/AbiParameters";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { governedParameters } from "../../../node/src/optional/governance/parameters.ts";
import { proposerSuffix } from "../../../node/src/optional/governance/proposals.ts";
import type { Step } from "../../deploy/plan/planTypes.ts";
import { describeTransactionError } from "../../deploy/transactions/refusal.ts";
import { hasCode } from "../../deploy/transactions/sendSteps.ts";
import { cast } from "../../deploy/transactions/signer.ts";
import { checksumProblem, findMistypedAddress } from "../../lib/checksum.ts";
import { UsageError } from "../../lib/command.ts";
import { printError } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import {
  clusterGovernorAbi,
  clusterParamsAbi,
  clusterStakingAbi,
} from "../contracts/governance.abi.ts";
import { describeFatalCall } from "./fatalCalls.ts";
import { type Call, readVoteStart } from "./proposals.ts";
import {
  type Address,
  formatTokens,
  type GovernanceContext,
  readChainTime,
  readView,
} from "./readView.ts";
import { findRuleViolation } from "./rules.ts";
import type { ProposalOptions } from "./tasks.ts";

/** The base gas limit of the transaction, and the additional gas for each proposed call. */
const gas = { propose: 200_000n, call: 150_000n };

const functions = {
  set: AbiFunction.fromAbi(clusterParamsAbi, "set"),
  parameters: AbiFunction.fromAbi(clusterParamsAbi, "parameters"),
  propose: AbiFunction.fromAbi(clusterGovernorAbi, "propose"),
  threshold: AbiFunction.fromAbi(clusterGovernorAbi, "proposalThreshold"),
  votesAt: AbiFunction.fromAbi(clusterGovernorAbi, "getVotes"),
  votes: AbiFunction.fromAbi(clusterStakingAbi, "getVotes"),
};

/**
 * @param account the signer's address, or null if there is no signer
 * @throws UsageError for calls that cannot be made; Error if the account may not propose them
 */
export async function planProposal(
  request: ProposalOptions,
  context: GovernanceContext,
  account: Address | null,
  requestBlock: () => Promise<void>,
): Promise<{ readonly id: bigint; readonly step: Step }> {
  const proposer = chooseProposer(request, account);
  const calls = [
    ...(await planParameterCalls(request.values, context)),
    ...(await parseCalls(request.call)),
  ];
  if (calls.length === 0) throw new UsageError("expected NAME=value, or --call: what to propose");
  await simulateCalls(calls, context);
  await requireVotes(proposer, context, requestBlock);

  const assignments = Object.entries(request.values).map((each) => each.join(" = "));
  const reason = request.why || [...assignments, ...findSignatures(request.call)].join(", ");
  const description = reason + proposerSuffix(proposer);
  const actions = [
    calls.map(({ to }) => to),
    calls.map(({ value }) => value),
    calls.map(({ data }) => data),
  ] as const;
  const id = computeProposalId(actions, description);
  if ((await readVoteStart(id, context)) > 0) {
    throw new Error(`that was proposed already, as ${id}: expected another --why`);
  }
  const data = AbiFunction.encodeData(functions.propose, [...actions, description]);
  const gasLimit = gas.propose + gas.call * BigInt(calls.length);
  const step = {
    what: "propose it",
    by: "anyone",
    to: context.addresses.governor,
    data,
    value: 0n,
  } as const;
  return { id, step: { ...step, gas: gasLimit } };
}

/**
 * With governors of earlier releases, anybody can front-run a proposal with an identical one and cancel it, after which
 * nobody can propose it again. To prevent this, the description names the proposer.
 */
function chooseProposer({ proposer }: ProposalOptions, account: Address | null): Address {
  const chosenProposer = account ?? proposer;
  if (chosenProposer === undefined) {
    throw new UsageError("no signer is given: expected --proposer, the account that will send it");
  }
  if (proposer === undefined || proposer === chosenProposer) return chosenProposer;
  throw new UsageError(`--proposer: expected the account that signs, ${chosenProposer}, or none`);
}

/** @throws UsageError for names that the contract does not know, and for values out of bounds */
async function planParameterCalls(
  values: ProposalOptions["values"],
  { rpc, addresses }: GovernanceContext,
): Promise<Call[]> {
  const to = addresses.clusterparams;
  const parameters = await readView(rpc, to, functions.parameters);
  return Object.entries(values).map(([name, value]) => {
    const parameter = parameters.find((candidate) => candidate.name === name)?.its;
    if (parameter === undefined) {
      const names = parameters.map((candidate) => candidate.name).join(", ");
      throw new UsageError(`there is no parameter ${name}: expected one of ${names}`);
    }
    // Members keep a value within their own bounds, whatever the contract allows.
    const [, own = parameter] =
      Object.entries(governedParameters).find(([known]) => known === name) ?? [];
    const least = Math.max(Number(own.least), Number(parameter.least));
    const most = Math.min(Number(own.most), Number(parameter.most));
    if (value < least || value > most) {
      throw new UsageError(`${name}=${value}: expected a value from ${least} to ${most}`);
    }
    return { to, value: 0n, data: AbiFunction.encodeData(functions.set, [name, value]) };
  });
}

/** @param words for each call: a contract, a function's signature, and as many values as it takes */
async function parseCalls(words: readonly string[]): Promise<Call[]> {
  const mistyped = findMistypedAddress(words.join(" "));
  if (mistyped !== null) throw new UsageError(`--call: ${mistyped}: its ${checksumProblem}`);
  const calls: Call[] = [];
  for (let position = 0; position < words.length;) {
    const { [position]: to = "", [position + 1]: signature = "" } = words;
    if (!/^0x[0-9a-fA-F]{40}$/.test(to)) {
      throw new UsageError(
        `--call: expected a contract's address, 0x and 40 hex digits, not ${to}`,
      );
    }
    const count = countInputs(signature);
    const values = words.slice(position + 2, position + 2 + count);
    if (values.length < count) {
      throw new UsageError(`--call: ${signature} takes ${count} values, not ${values.length}`);
    }
    const data = await cast(["calldata", "--", signature, ...values]).catch((error: Error) => {
      throw new UsageError(`--call: ${signature}: ${error.message}`);
    });
    calls.push({ to: to.toLowerCase() as Address, value: 0n, data: data as Address });
    position += 2 + count;
  }
  return calls;
}

function countInputs(signature: string): number {
  try {
    const text: string = `function ${signature}`;
    return (AbiFunction.from(text) as AbiFunction.AbiFunction).inputs.length;
  } catch {
    throw new UsageError(
      `--call: expected a function as in 'setFee(uint16,address)' after the address, not "${signature}"`,
    );
  }
}

const findSignatures = (words: readonly string[]) => words.filter((word) => /^\w+\s*\(/.test(word));

/** Simulates the calls as if the timelock made them now. */
async function simulateCalls(calls: readonly Call[], context: GovernanceContext): Promise<void> {
  const { rpc, addresses } = context;
  for (const [index, call] of calls.entries()) {
    const { to, data } = call;
    if (!(await hasCode(rpc, to))) throw new UsageError(`there is no contract at ${to}`);
    const fatalReason = describeFatalCall(call, addresses);
    if (fatalReason !== null) throw new UsageError(`--call: ${fatalReason}`);
    if (to === addresses.governor || to === addresses.timelock) {
      const violation = await findRuleViolation(call, context);
      // Only an earlier call to the governor can change the bounds.
      const areBoundsKnown = !calls.slice(0, index).some((each) => each.to === addresses.governor);
      if (violation !== null && (violation.isFinal || areBoundsKnown))
        throw new UsageError(`--call: ${violation.reason}`);
      if (violation !== null)
        printError(
          `warning: in the current state, call ${index + 1} is wrong: ${violation.reason}`,
        );
    }
    // The governor accepts calls to itself only while it executes a proposal, so these calls cannot be simulated.
    if (to === addresses.governor) continue;
    await createViemActions(rpc)
      .call({ account: addresses.timelock, to, data })
      .catch((error: unknown) => {
        const problem = `call ${index + 1}, of ${to}, would fail: ${describeTransactionError(error)}`;
        if (index === 0) throw new Error(problem, { cause: error });
        // This is only a warning, because the earlier calls of the proposal may make this call succeed.
        printError(`warning: in the current state, ${problem}`);
      });
  }
}

/** A new stake counts from the next second on, so this waits for two of Ethereum's blocks at most. */
const newStake = { checksMax: 50, pauseMs: 500 };

/** @param requestBlock mines a block on a development chain, whose time stands still otherwise */
async function requireVotes(
  proposer: Address,
  { rpc, addresses }: GovernanceContext,
  requestBlock: () => Promise<void>,
): Promise<void> {
  const threshold = await readView(rpc, addresses.governor, functions.threshold);
  async function hasVotes(): Promise<boolean> {
    const previousSecond = (await readChainTime(rpc)) - 1;
    return (
      (await readView(rpc, addresses.governor, functions.votesAt, proposer, previousSecond)) >=
      threshold
    );
  }
  if (await hasVotes()) return;
  const votes = await readView(rpc, addresses.staking, functions.votes, proposer);
  if (votes >= threshold) {
    for (let check = 0; check < newStake.checksMax; check += 1) {
      await pause(newStake.pauseMs);
      await requestBlock();
      if (await hasVotes()) return;
    }
    throw new Error(
      "the stake counts once the chain has a block with a later timestamp: run this again then",
    );
  }
  throw new Error(
    `stake ${formatTokens(threshold - votes)} tokens first: a proposal requires ${formatTokens(threshold)}, ` +
      `and ${proposer} has the votes of ${formatTokens(votes)}`,
  );
}

type Actions = readonly [readonly Address[], readonly bigint[], readonly Address[]];

function computeProposalId([targets, values, calls]: Actions, description: string): bigint {
  const types = AbiParameters.from("address[], uint256[], bytes[], bytes32");
  const descriptionHash = Hash.keccak256(Hex.fromString(description));
  const encoded = AbiParameters.encode(types, [targets, values, calls, descriptionHash]);
  return BigInt(Hash.keccak256(encoded));
}
