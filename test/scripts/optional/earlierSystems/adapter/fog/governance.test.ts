import * as AbiError from "ox/AbiError";
import * as Value from "ox/Value";
import { expect, test } from "vitest";
import { RpcRefusal } from "../../../../../../node/src/chain/endpoints/rpc.ts";
import { clusterGovernorAbi } from "../../../../../../scripts/optional/contracts/governance.abi.ts";
import { withBudget } from "../../../../../../scripts/optional/earlierSystems/adapter/budget.ts";
import { command } from "../../../../../../scripts/optional/earlierSystems/adapter/cli.ts";
import { createGovernanceWrites } from "../../../../../../scripts/optional/earlierSystems/adapter/fog/governance.ts";
import type { Adapter } from "../../../../../../scripts/optional/earlierSystems/adapter/writes.ts";
import type { Account } from "../../../../../../scripts/optional/jobs/account.ts";

const address = `0x${"ab".repeat(20)}` as const;
const gasCost = Value.fromEther("0.25");

/** @param result what each call of a contract returns: a balance of tokens, a proposal's id or a vote's weight */
function createClient(budget: string, result = Value.fromEther("100")) {
  const sent: string[] = [];
  let balance = Value.fromEther("10");
  const unlimited: Account = {
    address,
    balance: async () => balance,
    async send(purpose) {
      sent.push(purpose);
      balance -= gasCost;
      return { logs: [] };
    },
  };
  const account = withBudget(unlimited, Value.fromEther(budget));
  const rpc = { call: async () => `0x${result.toString(16).padStart(64, "0")}` };
  const writes = createGovernanceWrites({
    options: {},
    jobContext: { account, rpc, market: { address, call: async () => ({ address }) } },
    payments: { payOnce: (_names: unknown, pay: (account: Account) => unknown) => pay(account) },
  } as unknown as Adapter);
  const post = (what: string, body: Record<string, unknown>) =>
    writes[`POST /api/tokenomics/${what}`]?.(body, "").then(
      () => "sent",
      (error) => error.code ?? error.message,
    );
  return { post, sent, rpc, writes };
}

const ballot = { proposal_id: "1", vote: true };

test("a staked token counts as one coin of the budget, and all gas counts", async () => {
  const { post, sent } = createClient("11");
  const stakes = [10, 0.6].map((amount) => post("stake", { amount }));
  expect(await Promise.all(stakes)).toEqual(["sent", "budget.spent"]);
  expect(await post("vote", ballot)).toBe("sent");
  expect(await post("proposals", { title: "a" })).toBe("sent");
  expect(await post("unstake", { amount: 1 })).toBe("budget.spent");
  expect(sent).toEqual(["approve the tokens", "stake", "vote", "propose"]);
});

test("a stake of the whole budget is not refused for the gas of its approval", async () => {
  const { post, sent } = createClient("10");
  expect(await post("stake", { amount: 10.1 })).toBe("budget.spent");
  expect(await post("stake", { amount: 10 })).toBe("sent");
  expect(await post("stake", { amount: 0.1 })).toBe("budget.spent");
  expect(sent).toEqual(["approve the tokens", "stake"]);
});

test("--budget accepts its default, 0", () => {
  expect(command().parse(["--budget", "0"], { from: "user" }).opts()).toMatchObject({ budget: 0n });
});

const stateError = AbiError.fromAbi(clusterGovernorAbi, "GovernorUnexpectedProposalState");
const votesError = AbiError.fromAbi(clusterGovernorAbi, "GovernorInsufficientProposerVotes");

test.for([
  ["proposal 7 has the same title", AbiError.encode(stateError, [7n, 0, `0x${"00".repeat(32)}`])],
  [
    "the votes of 1000 staked tokens",
    AbiError.encode(votesError, [address, 0n, Value.fromEther("1000")]),
  ],
] as const)("a refused proposal is explained: %s", async ([message, revertData]) => {
  const { rpc, writes } = createClient("5");
  const refusal = new RpcRefusal(3, "execution reverted", revertData);
  rpc.call = async (method?: string) => (method === "eth_call" ? Promise.reject(refusal) : "0x");
  const response = writes["POST /api/tokenomics/proposals"]?.({ title: "a" }, "");
  await expect(response).rejects.toThrow(message);
});

test("no transaction is sent without a budget, without the tokens, or for a vote without weight", async () => {
  const [unfunded, poor] = [createClient("0"), createClient("500", 0n)];
  expect(await unfunded.post("vote", ballot)).toBe("budget.spent");
  expect(await poor.post("stake", { amount: 1 })).toBe("account.poor");
  expect(await poor.post("vote", ballot)).toBe("vote.weightless");
  expect([...unfunded.sent, ...poor.sent]).toEqual([]);
});

test.for([
  ["stake", { amount: 0 }, "request.invalid"],
  ["stake", { amount: -1 }, "request.invalid"],
  ["stake", { amount: 1e-19 }, "request.invalid"],
  ["stake", { amount: "all" }, "request.invalid"],
  ["stake", { amount: 1e-7 }, "sent"],
  ["stake", { amount: "1.5" }, "sent"],
  ["stake", { amount: 1, address: "0x01" }, "address.foreign"],
  ["proposals", { title: "two\nlines" }, "request.invalid"],
  ["proposals", { title: "a", proposer: "anna" }, "address.foreign"],
  ["vote", { ...ballot, vote: "yes" }, "request.invalid"],
  ["vote", { ...ballot, voter: "anna" }, "address.foreign"],
] as const)("%s with %j: %s", async ([what, body, outcome]) => {
  expect(await createClient("5").post(what, body)).toBe(outcome);
});
