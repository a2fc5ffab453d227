/**
 * Today's commands with contracts of an earlier release. Those cannot be replaced, and their funds must stay
 * accessible.
 */
import * as AbiConstructor from "ox/AbiConstructor";
import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { fetchBookVersion } from "../../../../node/src/optional/jobs/bookVersion.ts";
import { encodeCreation, factory } from "../../../../scripts/contracts/factory.ts";
import { developmentAccount, openOutbox } from "../../../../scripts/contracts/outbox.ts";
import { releasedBuilds } from "../../../../scripts/optional/contracts/builds/build.ts";
import {
  governanceCreations,
  pace,
  readGovernanceAddresses,
} from "../../../../scripts/optional/contracts/governance.ts";
import { jobBookAbi } from "../../../../scripts/optional/contracts/jobBook.abi.ts";
import { main } from "../../../../scripts/optional/governance/main.ts";
import {
  isLegacyGovernance,
  readChainTime,
} from "../../../../scripts/optional/governance/readView.ts";
import { toEventSource } from "../../../../scripts/optional/governance/sources.ts";
import {
  createAccount,
  fundOnDevelopmentChain,
} from "../../../../scripts/optional/jobs/account.ts";
import { fundJob, readFeeLimit } from "../../../../scripts/optional/jobs/book.ts";
import { settleJob } from "../../../../scripts/optional/jobs/settleJob.ts";
import type { Market } from "../../../../scripts/optional/jobs/worker/market.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { patienceMs } from "../../../support/patience.ts";

const days = 86_400;
const somebody = `0x${"11".repeat(20)}` as const;
const salt = Hex.padLeft("0x", 32);
let anvil: Anvil;
let governance: string;
let jobBook: string;

beforeAll(async () => {
  anvil = await startAnvil();
  const outbox = await openOutbox(createRpcEndpoint(anvil.url, 0, patienceMs), developmentAccount);
  const [build] = releasedBuilds();
  if (build === undefined) throw new Error("no release's build is kept");
  const [token, votes] = governanceCreations(somebody, developmentAccount, pace, build);
  const book = AbiConstructor.encode(AbiConstructor.fromAbi(jobBookAbi), {
    bytecode: build.bytecode.jobBook,
    args: [somebody],
  });
  const createdBook = encodeCreation(book, salt);
  for (const { data } of [token, votes, createdBook]) {
    await outbox.send("create it", { to: factory, data });
    await outbox.waitUntilMined(patienceMs);
  }
  [governance, jobBook] = [votes.address, createdBook.address];
  await runAsDeveloper("stake", "200000");
  await advanceTime(1);
});
afterAll(() => anvil?.stop());

const runAsDeveloper = (...args: readonly string[]) =>
  main([
    ...args,
    "--rpc",
    anvil.url,
    "--governance",
    governance,
    "--unlocked",
    developmentAccount,
    "--yes",
  ]);
async function advanceTime(seconds: number): Promise<void> {
  await anvil.rpc("evm_increaseTime", [seconds]);
  await anvil.rpc("evm_mine");
}

test("a passed proposal of the legacy governor can be executed a year later", async () => {
  const { id } = (await runAsDeveloper("propose", "SUSPECT_AFTER_MS=3000")).document as {
    id: string;
  };
  await advanceTime(pace.votingDelay + 1);
  await runAsDeveloper("vote", id, "for");
  await advanceTime(365 * days);
  await runAsDeveloper("carry", id);
  await advanceTime(pace.delay);
  expect(await runAsDeveloper("carry", id)).toMatchObject({
    text: "The proposal has been executed.",
  });
});

test("a proposal that would break voting is refused before it is sent", async () => {
  const { governor } = await readAddresses();
  const milliseconds = ["--call", governor, "setVotingPeriod(uint32)", "432000000"];
  await expect(runAsDeveloper("propose", ...milliseconds)).rejects.toThrow("from 43200 to 518400");
});

test("calls that would end votes or bypass them are refused, wherever they stand in a proposal", async () => {
  const { governor, timelock, staking, clusterparams } = await readAddresses();
  const role = Hash.keccak256(Hex.fromString("PROPOSER_ROLE"));
  const renounceRole = AbiFunction.from("function renounceRole(bytes32, address)");
  const renouncing = AbiFunction.encodeData(renounceRole, [role, governor]);
  const harmless = ["--call", governor, "setProposalGuardian(address)", somebody];
  for (const [reason, ...call] of [
    ["end all votes", governor, "updateTimelock(address)", somebody],
    ["end all votes", timelock, "revokeRole(bytes32,address)", role, governor],
    ["end all votes", governor, "relay(address,uint256,bytes)", timelock, "0", renouncing],
    ["power without a vote", timelock, "grantRole(bytes32,address)", role, somebody],
    ["end slashing", staking, "renounceOwnership()"],
    ["burn stakes without a vote", staking, "transferOwnership(address)", somebody],
    ["freeze all parameters", clusterparams, "renounceOwnership()"],
    ["from 1 to 20, because only 20 %", governor, "updateQuorumNumerator(uint256)", "21"],
  ] as const) {
    await expect(runAsDeveloper("propose", ...harmless, "--call", ...call)).rejects.toThrow(reason);
  }
});

test("members recognize the legacy job book", async () => {
  const { call } = createRpcEndpoint(anvil.url, 0, patienceMs);
  expect(await fetchBookVersion((method, params) => call(method, params), jobBook)).toBe(1);
});

test("legacy stakes cool down for 21 days, and each unstake restarts the period", async () => {
  await runAsDeveloper("unstake", "100");
  await expect(runAsDeveloper("withdraw")).rejects.toThrow(
    "100 tokens can be withdrawn in 21 days",
  );
  await advanceTime(21 * days);
  const warned = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  await runAsDeveloper("unstake", "1");
  expect(warned.mock.calls.join()).toMatch(
    /now, by `withdraw`: this restarts their cool-down of 21 days/,
  );
  warned.mockRestore();
  await expect(runAsDeveloper("withdraw")).rejects.toThrow(
    "101 tokens can be withdrawn in 21 days",
  );
});

test("members follow legacy contracts by their old events, and legacy jobs have no fee limit", async () => {
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const addresses = await readAddresses();
  expect(await isLegacyGovernance({ rpc, addresses: addresses })).toBe(true);
  const named = (isEarlier: boolean) =>
    JSON.stringify(toEventSource(addresses, "governor", isEarlier));
  expect(named(true)).not.toContain("ProposalExtended");
  expect(named(false)).toContain("ProposalExtended");
  expect(await readFeeLimit(rpc, jobBook)).toBeNull();
});

test("the legacy job book refunds a shared reward to its creator a day after the job's deadline", async () => {
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const account = createAccount(`0x${"c1".repeat(32)}`, rpc);
  await fundOnDevelopmentChain(account, rpc);
  const deadline = (await readChainTime(rpc)) + 600;
  const terms = { reward: 10n ** 18n, deadline, reviewSeconds: 60, inputCid: "" };
  const id = await fundJob(account, jobBook, { ...terms, descriptionHash: salt });
  const outcome = JSON.stringify({ outcome: "halved", worker: somebody });
  const market = {
    call: async () => ({
      creator: account.address,
      token: null,
      chain: { funding: salt, closedIn: null },
    }),
    proof: async () =>
      JSON.stringify({ held: { value: { base64: Buffer.from(outcome).toString("base64") } } }),
  } as unknown as Market;
  const settle = () => settleJob({ market, account, rpc, book: jobBook }, id);
  await expect(settle()).rejects.toThrow("refunds the creator a day after deadline and review");
  await advanceTime(days + 700);
  const before = await account.balance();
  expect(await settle()).toEqual({ paid: account.address, outcome: "refunded" });
  expect(await account.balance()).toBeGreaterThan(before + 9n * 10n ** 17n);
});

const readAddresses = () =>
  readGovernanceAddresses(createRpcEndpoint(anvil.url, 0, patienceMs), governance);
