/** Checks a proposal against the chain before it is made: later, its errors would show only after the vote. */
import * as AbiFunction from "ox/AbiFunction";
import * as AbiParameters from "ox/AbiParameters";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import {
  clusterGovernorAbi,
  clusterParamsAbi,
  clusterStakingAbi,
} from "../../../node/src/chain/abi/governance.abi.ts";
import { proposerMark } from "../../../node/src/services/governance/proposals.ts";
import { UsageError } from "../../lib/command.ts";
import { printError } from "../../lib/terminal.ts";
import { viemAt } from "../../lib/viem.ts";
import type { Step } from "../deploy/planTypes.ts";
import { describeTransactionError } from "../deploy/refusal.ts";
import { hasCode } from "../deploy/sendSteps.ts";
import { cast } from "../deploy/signer.ts";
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

/** Gas limits of the transaction, and in addition for each call. */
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
 * @param account the signer; null: nobody signs here
 * @throws UsageError for calls that cannot be made; Error if the account may not propose them
 */
export async function planProposal(
  request: ProposalOptions,
  at: GovernanceContext,
  account: Address | null,
): Promise<{ readonly id: bigint; readonly step: Step }> {
  const proposer = chooseProposer(request, account);
  const calls = [
    ...(await planParameterCalls(request.values, at)),
    ...(await parseCalls(request.call)),
  ];
  if (calls.length === 0) throw new UsageError("expected NAME=value, or --call: what to propose");
  await simulateCalls(calls, at);
  await requireVotes(proposer, at);

  const numbers = Object.entries(request.values).map((each) => each.join(" = "));
  const why = request.why || [...numbers, ...findSignatures(request.call)].join(", ");
  const description = why + proposerMark(proposer);
  const actions = [
    calls.map(({ to }) => to),
    calls.map(({ value }) => value),
    calls.map(({ data }) => data),
  ] as const;
  const id = computeProposalId(actions, description);
  if ((await readVoteStart(id, at)) > 0) {
    throw new Error(`that was proposed already, as ${id}: expected another --why`);
  }
  const data = AbiFunction.encodeData(functions.propose, [...actions, description]);
  const cost = gas.propose + gas.call * BigInt(calls.length);
  const step = {
    what: "propose it",
    by: "anyone",
    to: at.parts.governor,
    data,
    value: 0n,
  } as const;
  return { id, step: { ...step, gas: cost } };
}

/**
 * With governors of earlier releases, anybody can propose the same first and take it back, and then nobody can propose
 * it again. So the description names the proposer.
 */
function chooseProposer({ proposer }: ProposalOptions, account: Address | null): Address {
  const known = account ?? proposer;
  if (known === undefined) {
    throw new UsageError("nobody signs here: expected --proposer, the account that will send it");
  }
  if (proposer === undefined || proposer === known) return known;
  throw new UsageError(`--proposer: expected the account that signs, ${known}, or none`);
}

/** @throws UsageError for names that the contract does not know, and for values out of bounds */
async function planParameterCalls(
  values: ProposalOptions["values"],
  { rpc, parts }: GovernanceContext,
): Promise<Call[]> {
  const to = parts.clusterparams;
  const all = await readView(rpc, to, functions.parameters);
  return Object.entries(values).map(([name, value]) => {
    const parameter = all.find((one) => one.name === name)?.its;
    if (parameter === undefined) {
      const names = all.map((one) => one.name).join(", ");
      throw new UsageError(`there is no parameter ${name}: expected one of ${names}`);
    }
    if (value < parameter.least || value > parameter.most) {
      throw new UsageError(
        `${name}=${value}: expected a value from ${parameter.least} to ${parameter.most}`,
      );
    }
    return { to, value: 0n, data: AbiFunction.encodeData(functions.set, [name, value]) };
  });
}

/** @param words for each call: a contract, a function's signature, and as many values as it takes */
async function parseCalls(words: readonly string[]): Promise<Call[]> {
  const calls: Call[] = [];
  for (let at = 0; at < words.length; ) {
    const { [at]: to = "", [at + 1]: signature = "" } = words;
    if (!/^0x[0-9a-fA-F]{40}$/.test(to)) {
      throw new UsageError(
        `--call: expected a contract's address, 0x and 40 hex digits, not ${to}`,
      );
    }
    const count = countInputs(signature);
    const values = words.slice(at + 2, at + 2 + count);
    if (values.length < count) {
      throw new UsageError(`--call: ${signature} takes ${count} values, not ${values.length}`);
    }
    const data = await cast(["calldata", "--", signature, ...values]).catch((error: Error) => {
      throw new UsageError(`--call: ${signature}: ${error.message}`);
    });
    calls.push({ to: to.toLowerCase() as Address, value: 0n, data: data as Address });
    at += 2 + count;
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

const findSignatures = (words: readonly string[]) => words.filter((word) => word.includes("("));

/** Tries the calls as the timelock would make them now. */
async function simulateCalls(calls: readonly Call[], governed: GovernanceContext): Promise<void> {
  const { rpc, parts } = governed;
  for (const [at, call] of calls.entries()) {
    const { to, data } = call;
    if (!(await hasCode(rpc, to))) throw new UsageError(`there is no contract at ${to}`);
    if (to === parts.governor || to === parts.timelock) {
      const fault = await findRuleViolation(call, governed);
      if (fault !== null && at === 0) throw new UsageError(`--call: ${fault}`);
      if (fault !== null)
        printError(`warning: as things are now, call ${at + 1} is wrong: ${fault}`);
    }
    // The governor accepts calls to itself only while it executes a proposal, so none can be tried before.
    if (to === parts.governor) continue;
    await viemAt(rpc)
      .call({ account: parts.timelock, to, data })
      .catch((error: unknown) => {
        const problem = `call ${at + 1}, of ${to}, would fail: ${describeTransactionError(error)}`;
        if (at === 0) throw new Error(problem, { cause: error });
        // The calls before it may be what makes it possible.
        printError(`warning: as things are now, ${problem}`);
      });
  }
}

async function requireVotes(proposer: Address, { rpc, parts }: GovernanceContext): Promise<void> {
  const threshold = await readView(rpc, parts.governor, functions.threshold);
  const before = (await readChainTime(rpc)) - 1;
  if ((await readView(rpc, parts.governor, functions.votesAt, proposer, before)) >= threshold)
    return;
  const votes = await readView(rpc, parts.staking, functions.votes, proposer);
  if (votes >= threshold) {
    throw new Error("what was staked counts from the chain's next block on: run this again then");
  }
  throw new Error(
    `stake ${formatTokens(threshold - votes)} tokens first: to propose takes ${formatTokens(threshold)}, ` +
      `and ${proposer} has the votes of ${formatTokens(votes)}`,
  );
}

type Actions = readonly [readonly Address[], readonly bigint[], readonly Address[]];

function computeProposalId([targets, values, calls]: Actions, why: string): bigint {
  const types = AbiParameters.from("address[], uint256[], bytes[], bytes32");
  const described = Hash.keccak256(Hex.fromString(why));
  const encoded = AbiParameters.encode(types, [targets, values, calls, described]);
  return BigInt(Hash.keccak256(encoded));
}
