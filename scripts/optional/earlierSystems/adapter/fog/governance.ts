/**
 * Stakes, proposes and votes for Fog Compute's clients. The adapter builds each transaction itself, and takes only the
 * contracts' addresses from the members.
 */
import * as AbiError from "ox/AbiError";
import * as AbiFunction from "ox/AbiFunction";
import * as Value from "ox/Value";
import { z } from "zod";
import { RefusedError } from "../../../../../node/client/errors.ts";
import { RpcRefusal } from "../../../../../node/src/chain/endpoints/rpc.ts";
import { decodeError } from "../../../../../node/src/lib/abiDecoding.ts";
import { proposerSuffix } from "../../../../../node/src/optional/governance/proposals.ts";
import { uint256 } from "../../../../../node/src/optional/governance/toSign.ts";
import { describeTransactionError } from "../../../../deploy/transactions/refusal.ts";
import {
  clusterGovernorAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../../../contracts/governance.abi.ts";
import { mine } from "../../../governance/act.ts";
import { type Address, readView } from "../../../governance/readView.ts";
import { sides } from "../../../governance/tasks.ts";
import type { Account } from "../../../jobs/account.ts";
import type { ChargedTransaction } from "../budget.ts";
import { refuse } from "../fields.ts";
import { refuseSharedKey } from "../transactions.ts";
import { type Adapter, defineWrite, requireOwnAddress, type WriteHandler } from "../writes.ts";
import { toWholeUnits } from "./tokenViews.ts";

const functions = {
  allowance: AbiFunction.fromAbi(clusterTokenAbi, "allowance"),
  approve: AbiFunction.fromAbi(clusterTokenAbi, "approve"),
  balanceOf: AbiFunction.fromAbi(clusterTokenAbi, "balanceOf"),
  stake: AbiFunction.fromAbi(clusterStakingAbi, "stake"),
  unstake: AbiFunction.fromAbi(clusterStakingAbi, "unstake"),
  stakeOf: AbiFunction.fromAbi(clusterStakingAbi, "stakeOf"),
  propose: AbiFunction.fromAbi(clusterGovernorAbi, "propose"),
  castVote: AbiFunction.fromAbi(clusterGovernorAbi, "castVote"),
};

const errors = {
  state: AbiError.fromAbi(clusterGovernorAbi, "GovernorUnexpectedProposalState"),
  votes: AbiError.fromAbi(clusterGovernorAbi, "GovernorInsufficientProposerVotes"),
};

const expectedTokens = "expected a positive number of tokens, with at most 18 decimals";
const tokens = z
  .union([z.number(), z.string()], expectedTokens)
  // `String` would write small and large numbers with an exponent.
  .transform((input) =>
    input.toLocaleString("en", { useGrouping: false, maximumFractionDigits: 30 }),
  )
  .pipe(z.string().regex(/^\d{1,40}(\.\d{1,18})?$/, expectedTokens))
  .transform((text) => Value.fromEther(text))
  .refine((amount) => amount > 0n, expectedTokens);

const stakeFields = z.object({ address: z.string().optional(), amount: tokens });
const proposalFields = z.object({
  title: z.string().trim().min(1).max(200).regex(/^.*$/, "expected one line"),
  description: z.string().max(3_500).default(""),
  proposer: z.string().optional(),
});
const voteFields = z.object({
  proposal_id: uint256,
  voter: z.string().optional(),
  vote: z.boolean(),
});

const gasOnly = { tokens: 0n };

export function createGovernanceWrites(adapter: Adapter): Readonly<Record<string, WriteHandler>> {
  const { market } = adapter.jobContext;
  /** Requests run one at a time, because a second approval would replace the first before its tokens are staked. */
  let queue: Promise<unknown> = Promise.resolve();
  function sendOnce(
    what: string,
    key: string | undefined,
    send: (account: Account) => Promise<{ readonly id: string }>,
  ): Promise<object> {
    const names = key === undefined ? [] : [`Idempotency-Key ${key}`];
    const enqueue = (account: Account) => {
      const sent = queue.then(() => send(account));
      queue = sent.catch(() => undefined);
      return sent;
    };
    return adapter.payments.payOnce(names, enqueue, what);
  }
  return {
    "POST /api/tokenomics/stake": defineWrite(stakeFields, (input, _id, key) => {
      requireOwnAddress(market, "address", input.address);
      return sendOnce("stake", key, (account) => stake(adapter, account, input.amount));
    }),
    "POST /api/tokenomics/unstake": defineWrite(stakeFields, (input, _id, key) => {
      requireOwnAddress(market, "address", input.address);
      return sendOnce("unstake", key, (account) => unstake(adapter, account, input.amount));
    }),
    "POST /api/tokenomics/proposals": defineWrite(proposalFields, (input, _id, key) => {
      requireOwnAddress(market, "proposer", input.proposer);
      return sendOnce("proposal", key, (account) => propose(adapter, account, input));
    }),
    "POST /api/tokenomics/vote": defineWrite(voteFields, (input, _id, key) => {
      requireOwnAddress(market, "voter", input.voter);
      return sendOnce("vote", key, (account) => vote(adapter, account, input));
    }),
  };
}

async function stake(adapter: Adapter, account: Account, amount: bigint) {
  const { rpc, account: unrecordedAccount } = adapter.jobContext;
  const token = await findContract(adapter, "clustertoken");
  const staking = await findContract(adapter, "staking");
  const balance = await readView(rpc, token, functions.balanceOf, account.address);
  if (balance < amount) {
    const [available, requested] = [balance, amount].map((units) => Value.formatEther(units));
    const detail = `amount: expected at most ${available} tokens, the balance of ${account.address}, got ${requested}`;
    refuse(402, "account.poor", detail);
  }
  const approval: ChargedTransaction = {
    to: token,
    data: AbiFunction.encodeData(functions.approve, [staking, amount]),
    cost: { tokens: amount, isApproval: true },
  };
  // A request that got no further than the approval has staked nothing, so it may be repeated.
  await unrecordedAccount.send("approve the tokens", approval);
  const transaction: ChargedTransaction = {
    to: staking,
    data: AbiFunction.encodeData(functions.stake, [amount]),
    cost: { tokens: amount },
  };
  await account.send("stake", transaction).catch(async (error: unknown) => {
    if (!(error instanceof RefusedError) || error.code !== "funding.refused") throw error;
    const allowance = await readView(rpc, token, functions.allowance, account.address, staking);
    if (allowance < amount) refuseSharedKey("stake");
    throw error;
  });
  return { ...(await describeStake(adapter, staking)), stakedAmount: toWholeUnits(amount) };
}

async function unstake(adapter: Adapter, account: Account, amount: bigint) {
  const to = await findContract(adapter, "staking");
  const data = AbiFunction.encodeData(functions.unstake, [amount]);
  const transaction: ChargedTransaction = { to, data, cost: gasOnly };
  await simulate(adapter, "unstake", transaction);
  await account.send("unstake", transaction);
  return { ...(await describeStake(adapter, to)), unstakedAmount: toWholeUnits(amount) };
}

/** Never rejects, because an error after the transaction would make the client send it again. */
async function describeStake({ jobContext: { rpc, market } }: Adapter, staking: Address) {
  const { address } = market;
  const current = await readView(rpc, staking, functions.stakeOf, address).catch(() => null);
  return { id: address, address, totalStaked: current && toWholeUnits(current.staked) };
}

/** Fog Compute's proposals are only text. The governor needs a call, so it gets one that sends nothing to the proposer. */
async function propose(adapter: Adapter, account: Account, input: z.output<typeof proposalFields>) {
  const text = `${input.title}\n\n${input.description}`.trimEnd() + proposerSuffix(account.address);
  const transaction: ChargedTransaction = {
    to: await findContract(adapter, "governor"),
    data: AbiFunction.encodeData(functions.propose, [
      [account.address as Address],
      [0n],
      ["0x"],
      text,
    ]),
    cost: gasOnly,
  };
  const id = String(BigInt(await simulate(adapter, "propose", transaction)));
  await account.send("propose", transaction);
  return { id, proposalId: id };
}

async function vote(adapter: Adapter, account: Account, input: z.output<typeof voteFields>) {
  const [id, side] = [input.proposal_id, input.vote ? "for" : "against"] as const;
  const transaction: ChargedTransaction = {
    to: await findContract(adapter, "governor"),
    data: AbiFunction.encodeData(functions.castVote, [BigInt(id), sides.indexOf(side)]),
    cost: gasOnly,
  };
  const weight = BigInt(await simulate(adapter, "vote", transaction));
  if (weight === 0n) {
    const detail = `${account.address} had no stake when the vote began, so its vote would not count`;
    refuse(409, "vote.weightless", detail);
  }
  await account.send("vote", transaction);
  return { id, proposalId: id, vote: side, weight: toWholeUnits(weight) };
}

/**
 * Runs the transaction without sending it.
 *
 * @returns the function's encoded result
 */
async function simulate(
  { options, jobContext: { rpc, market } }: Adapter,
  purpose: string,
  { to, data }: ChargedTransaction,
): Promise<string> {
  // The latest block of an idle local chain may be older than the start of the vote.
  if (options.rpc === undefined) await mine(rpc);
  try {
    return String(await rpc.call("eth_call", [{ from: market.address, to, data }, "latest"]));
  } catch (error) {
    if (!(error instanceof RpcRefusal) || error.revertData === null) throw error;
    const reason =
      describeRefusedProposal(error.revertData as `0x${string}`) ?? describeTransactionError(error);
    return refuse(409, "governance.refused", `cannot ${purpose}: ${reason}`);
  }
}

/** @returns null if the call has reverted for another reason */
function describeRefusedProposal(data: `0x${string}`): string | null {
  if (data.startsWith(AbiError.getSelector(errors.votes))) {
    const [proposer, votes, threshold] = decodeError(errors.votes, data);
    const [staked, needed] = [votes, threshold].map((units) => Value.formatEther(units));
    return `expected the votes of ${needed} staked tokens, but ${proposer} has ${staked}; a new stake counts from the next second`;
  }
  if (!data.startsWith(AbiError.getSelector(errors.state))) return null;
  const [id, , expectedStates] = decodeError(errors.state, data);
  if (BigInt(expectedStates) !== 0n) return null;
  return `the proposal ${id} has the same title and description; change one of them`;
}

async function findContract({ jobContext: { market } }: Adapter, name: string): Promise<Address> {
  try {
    const route = "GET /api/v1/events/sources/:name";
    return (await market.call<{ readonly address: Address }>(route, { params: { name } })).address;
  } catch (error) {
    if (!(error instanceof RefusedError) || error.problem.status !== 404) throw error;
    const detail = `the cluster follows no contract named ${name}: run \`dstack-cluster governance\` first`;
    return refuse(409, "governance.none", detail);
  }
}
