/** The transactions that wallets are asked to sign, decoded as the contracts decode them. */
import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { service, table, z } from "../../../../node/src/framework/service.ts";
import { decodeData } from "../../../../node/src/lib/abiDecoding.ts";
import { governance } from "../../../../node/src/optional/governance/index.ts";
import { newestFirst, onChain } from "../../../../node/src/services/events/tables.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import {
  clusterGovernorAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../../../../scripts/optional/contracts/governance.abi.ts";

const proposer = `0x${"AB".repeat(20)}`;
type Call = { readonly to: string; readonly value: string; readonly data: `0x${string}` };

const contracts = {
  clustertoken: { at: `0x${"70".repeat(20)}`, abi: clusterTokenAbi },
  staking: { at: `0x${"57".repeat(20)}`, abi: clusterStakingAbi },
  governor: { at: `0x${"60".repeat(20)}`, abi: clusterGovernorAbi },
} as const;

const largest = 2n ** 256n - 1n;
const never = 2 ** 40;
/** Proposals by their ids. 12 and 13 were accepted, and members know only a part of 13. */
const proposals = {
  12: { yes: "1" },
  13: { yes: "1", descriptionHash: null },
  20: { yes: "0" },
  21: { endsAt: never },
  22: { startsAt: never, endsAt: never },
  23: { yes: "1", readyAt: 3 },
  24: { outcome: "executed" },
  [`${largest}`]: { endsAt: never },
};

/** Has one event of each contract, and the governor's proposals. */
const chain = service("chain", {
  ...onChain,
  proposals: table(z.any(), { key: "dstack-cluster/governance/proposals" }),
  proposed: table(z.any(), { key: "dstack-cluster/governance/proposed" }),
  tallies: table(z.any(), { key: "dstack-cluster/governance/tallies" }),
}).command("POST /made", { body: z.null() }, (c) => {
  for (const [source, { at: contract }] of Object.entries(contracts)) {
    const position = { block: 1, blockHash: "0x00", transaction: "0x00", logIndex: 0 };
    const event = { source, nth: 1, name: "Made", args: {}, contract, ...position };
    c.chainEvents.set(newestFirst(source, 1), { ...event, state: "confirmed" });
  }
  const calls = [{ to: `0x${"99".repeat(20)}`, value: "5", data: "0x1234" }];
  const fields = { proposer, description: "pay", isCut: false, startsAt: 1, endsAt: 2 };
  const open = { descriptionHash: `0x${"ab".repeat(32)}`, readyAt: null, outcome: null };
  for (const [id, { yes = "0", ...other }] of Object.entries<ProposalFields>(proposals)) {
    // This table has only the beginning of their text and calls.
    c.proposals.set(id, { id, ...fields, calls: [], ...open, ...other });
    c.proposed.set(id, { description: "pay", isCut: false, calls });
    c.tallies.set(id, { against: "0", for: yes, abstain: "0", voters: 1 });
  }
});
type ProposalFields = { readonly yes?: string; readonly [other: string]: unknown };

function prepare(action: string, body: object) {
  const cluster = inMemory([governance, chain]);
  cluster.call("POST /made", { body: null });
  return cluster.call(`POST /api/v1/governance/${action}`, { body });
}

function decodeCall({ to, value, data }: Call) {
  const found = Object.entries(contracts).find(([, { at }]) => at === to) ?? expect.fail();
  const item = AbiFunction.fromAbi(found[1].abi as readonly unknown[], data) as never;
  const { name } = item as { readonly name: string };
  return [found[0], name, decodeData(item, data), value] as const;
}

const decodeTransactions = (action: string, body: object) => {
  const { chainId, toSign } = prepare(action, body).body as { chainId: number; toSign: Call[] };
  expect(chainId).toBe(inMemory([]).cluster.chainId);
  return toSign.map(decodeCall);
};

test("staking returns an approval followed by the stake transaction", () => {
  const amount = 10n ** 20n;
  expect(decodeTransactions("stake", { amount: `${amount}` })).toEqual([
    ["clustertoken", "approve", [contracts.staking.at, amount], "0x0"],
    ["staking", "stake", [amount], "0x0"],
  ]);
  expect(decodeTransactions("unstake", { amount: "7" })).toEqual([
    ["staking", "unstake", [7n], "0x0"],
  ]);
  expect(decodeTransactions("withdraw", {})).toEqual([["staking", "withdraw", undefined, "0x0"]]);
  expect(decodeTransactions("claim", { account: proposer })).toEqual([
    ["staking", "claim", [proposer.toLowerCase()], "0x0"],
  ]);
});

test("votes and proposals are transactions to the governor", () => {
  expect(decodeTransactions("vote", { proposal: "21", side: "for", reason: "why not" })).toEqual([
    ["governor", "castVoteWithReason", [21n, 1, "why not"], "0x0"],
  ]);
  const to = `0x${"99".repeat(20)}`;
  const proposal = { proposer, description: "pay", calls: [{ to, value: "5" }] };
  const description = `pay#proposer=${proposer.toLowerCase()}`;
  expect(decodeTransactions("proposals", proposal)).toEqual([
    ["governor", "propose", [[to], [5n], ["0x"], description], "0x0"],
  ]);
});

test("queue and execute transactions contain the whole proposal", () => {
  const to = `0x${"99".repeat(20)}`;
  const hash = `0x${"ab".repeat(32)}`;
  for (const step of ["queue", "execute"]) {
    expect(decodeTransactions(step, { proposal: "12" })).toEqual([
      ["governor", step, [[to], [5n], ["0x1234"], hash], "0x0"],
    ]);
    expect(prepare(step, { proposal: "13" })).toMatchObject({
      status: 409,
      body: { code: "proposal.isCut" },
    });
    expect(prepare(step, { proposal: "14" })).toMatchObject({
      status: 404,
      body: { detail: expect.stringMatching(/no proposal 14: GET .* lists them/) },
    });
  }
});

test("a governance transaction that can only fail is refused, and one that is merely too early is returned", () => {
  const refused = (step: string, proposal: string) => {
    const fields = step === "vote" ? { proposal, side: "for" } : { proposal };
    const { status, body } = prepare(step, fields) as { status: number; body: { detail?: string } };
    return status === 200 ? null : body.detail;
  };
  expect(refused("vote", "14")).toMatch(/no proposal 14: GET .* lists them/);
  expect(refused("vote", "20")).toBe("the proposal is defeated: expected one that is active");
  expect(refused("vote", "12")).toBe("the proposal is succeeded: expected one that is active");
  expect(refused("vote", "22")).toBeNull();
  expect(refused("queue", "20")).toBe("the proposal is defeated: expected one that is succeeded");
  expect(refused("queue", "23")).toBe("the proposal is queued: expected one that is succeeded");
  expect(refused("queue", "21")).toBeNull();
  expect(refused("execute", "24")).toBe("the proposal is executed: expected one that is queued");
  expect(refused("execute", "23")).toBeNull();
});

test("any proposal id of up to 256 bits can be voted on", () => {
  expect(decodeTransactions("vote", { proposal: `${largest}`, side: "against" })).toEqual([
    ["governor", "castVoteWithReason", [largest, 0, ""], "0x0"],
  ]);
  const beyond = { proposal: `${largest + 1n}`, side: "against" };
  expect(prepare("vote", beyond)).toMatchObject({ status: 400 });
});

test("a ballot is returned as typed data that anybody can submit to the governor", () => {
  const vote = { proposal: "21", side: "for" };
  const fields = { voter: `0x${"ab".repeat(20)}`, nonce: "3" };
  expect(prepare("vote", { ...vote, ...fields }).body).toMatchObject({
    typedData: {
      domain: { name: "ClusterGovernor", verifyingContract: contracts.governor.at },
      message: { proposalId: "21", support: 1, ...fields },
    },
  });
  expect(prepare("vote", vote).body).not.toHaveProperty("typedData");
  for (const half of [{ voter: fields.voter }, { nonce: "3" }, { ...fields, reason: "why not" }]) {
    expect(prepare("vote", { ...vote, ...half })).toMatchObject({ status: 400 });
  }
});

test("preparing a transaction writes no log entry", () => {
  const { calls } = governance;
  const requests = calls.filter(({ route }) => route.startsWith("POST"));
  expect(requests.map(({ kind }) => kind)).toEqual(Array(8).fill("query"));
});

test("invalid input is refused with 400", () => {
  expect(prepare("stake", { amount: "1.5" })).toMatchObject({ status: 400 });
  expect(prepare("vote", { proposal: "1", side: "maybe" })).toMatchObject({ status: 400 });
  expect(prepare("proposals", { proposer, description: "nothing", calls: [] })).toMatchObject({
    status: 400,
  });
  const ungoverned = inMemory([governance]);
  const requests = { body: { amount: "1" } };
  expect(ungoverned.call("POST /api/v1/governance/stake", requests)).toMatchObject({
    status: 409,
    body: {
      code: "governance.none",
      detail: expect.stringContaining("`npx dstack-cluster governance` has it follow"),
    },
  });
});
