/** Votes only by the command line, on a separate chain without a cluster. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { decodeResult } from "../../../../node/src/lib/abiDecoding.ts";
import { ballotToSign } from "../../../../node/src/optional/governance/ballot.ts";
import { factory } from "../../../../scripts/contracts/factory.ts";
import { developmentAccount, openOutbox } from "../../../../scripts/contracts/outbox.ts";
import { clusterGovernorAbi } from "../../../../scripts/optional/contracts/governance.abi.ts";
import {
  type GovernanceAddresses,
  governanceCreations,
  pace,
  readGovernanceAddresses,
} from "../../../../scripts/optional/contracts/governance.ts";
import { main } from "../../../../scripts/optional/governance/main.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { deployMembership } from "../../../support/membership.ts";
import { patienceMs } from "../../../support/patience.ts";

const ether = 10n ** 18n;
const days = 86_400;
const zeroAddress = `0x${"00".repeat(20)}`;
let anvil: Anvil;
let contract: string;
let governance: string;
let addresses: GovernanceAddresses;
let other: string;

beforeAll(async () => {
  anvil = await startAnvil();
  const accounts = await anvil.rpc<readonly string[]>("eth_accounts");
  [, other = ""] = accounts;
  const appId = "22".repeat(20);
  const membership = { kmsRoot: `0x${"11".repeat(20)}`, appId, genesisSize: 3 };
  ({ contract } = await deployMembership(anvil, membership));
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const outbox = await openOutbox(rpc, developmentAccount);
  for (const { data, address } of governanceCreations(contract, developmentAccount, pace)) {
    await outbox.send("create it", { to: factory, data });
    await outbox.waitUntilMined(patienceMs);
    governance = address;
  }
  addresses = await readGovernanceAddresses(rpc, governance);
  const offer = AbiFunction.fromAbi(membershipAbi, "transferOwnership");
  const data = AbiFunction.encodeData(offer, [addresses.timelock]);
  await outbox.send("offer the contract", { to: contract, data });
  await outbox.waitUntilMined(patienceMs);
  // A proposal made in the same second as the tokens would have no voting power, so let a second pass.
  await advanceTime(1);
});
afterAll(() => anvil?.stop());

const chainArgs = () => ["--rpc", anvil.url, "--governance", governance];
const runReadOnly = (...args: readonly string[]) => main([...args, ...chainArgs()]);
const runAs = (account: string, ...args: readonly string[]) =>
  main([...args, ...chainArgs(), "--unlocked", account, "--yes"]);
const runAsDeveloper = (...args: readonly string[]) => runAs(developmentAccount, ...args);
async function advanceTime(seconds: number): Promise<void> {
  await anvil.rpc("evm_increaseTime", [seconds]);
  await anvil.rpc("evm_mine");
}

type Proposed = { readonly id: string };

test("an invalid proposal is refused before it is sent", async () => {
  const refused = (...args: readonly string[]) =>
    expect(runAsDeveloper("propose", ...args)).rejects;
  await refused().toThrow("expected NAME=value, or --call");
  await refused("SUSPECT_AFTER=3000").toThrow(
    /no parameter SUSPECT_AFTER: .*SUSPECT_AFTER_MS, REP/,
  );
  await refused("SUSPECT_AFTER_MS=500").toThrow("expected a value from 1000 to 60000");
  await refused("--call", contract, "setFee(").toThrow('not "setFee("');
  await refused("--call", contract, "retire(uint256)").toThrow("takes 1 values, not 0");
  await refused("--call", contract, "retire(uint256)", "one").toThrow("--call: retire(uint256): ");
  await refused("--call", other, "retire(uint256)", "1").toThrow(`no contract at ${other}`);
  const mistyped = "0x70997970C51812dc3A010C7d01b50e0d17dc97C8";
  await refused("--call", contract, "transferOwnership(address)", mistyped).toThrow("checksum");
  const extension = ["--call", addresses.governor, "setLateQuorumVoteExtension(uint48)", "2"];
  await refused(...extension).toThrow("that changes anything");
  const slash = ["--call", addresses.staking, "slash(address,uint256)", other, "0"];
  await refused(...slash).toThrow("would fail: the contract refused: NoAmount()");
});

test("an account with too little stake is told the required amount, and pays nothing", async () => {
  await expect(runAs(other, "stake", "1")).rejects.toThrow("has 0 tokens to stake");
  await expect(runAsDeveloper("propose", "REPUTATION_FIRST=1")).rejects.toThrow(
    "stake 1,000 tokens first",
  );
  await expect(runAsDeveloper("unstake", "1")).rejects.toThrow("has staked 0 tokens");
  await expect(runAsDeveloper("withdraw")).rejects.toThrow("has nothing to withdraw");
  await expect(runAsDeveloper("claim")).rejects.toThrow("has no reward to claim");
});

test("governance takes ownership of the contract through a --call proposal", async () => {
  await runAsDeveloper("stake", "200000");
  await advanceTime(1);
  // Typical mistakes: days in milliseconds or as a plain number, a percentage in hundredths, ten times all tokens.
  for (const [target, signature, value, min, max] of [
    [addresses.governor, "setVotingPeriod(uint32)", "432000000", days, 6 * days],
    [addresses.governor, "setVotingPeriod(uint32)", "5", days, 6 * days],
    [addresses.governor, "setVotingDelay(uint48)", "86400000", 0, 2 * days],
    [addresses.governor, "updateQuorumNumerator(uint256)", "200", 1, 20],
    [addresses.governor, "setProposalThreshold(uint256)", `${10n ** 25n}`, 0, 100_000n * ether],
    [addresses.timelock, "updateDelay(uint256)", "172800000", 0, 3 * days],
  ] as const) {
    await expect(runAsDeveloper("propose", "--call", target, signature, value)).rejects.toThrow(
      `${value}: expected a value from ${min} to ${max}`,
    );
  }
  // Only the owner can mint, so the second call needs the first.
  const minting = ["--call", contract, "mintNodeAccess(address,string)", other, "node1"];
  const accepting = ["--call", contract, "acceptOwnership()", ...minting];
  const { document, text } = await runAsDeveloper("propose", ...accepting, "--why", "It is ours");
  const { id } = document as Proposed;
  const voteCommand = `vote ${id} for --rpc ${anvil.url} --governance ${governance} --unlocked ${developmentAccount}`;
  expect(text).toContain(voteCommand);
  expect(text).toMatch(/begins in 1 day, and ends in 6 days/);
  await expect(runAsDeveloper("propose", ...accepting, "--why", "It is ours")).rejects.toThrow(
    `proposed already, as ${id}`,
  );

  const idPrefix = id.slice(0, 8);
  await expect(runAsDeveloper("vote", id, "for")).rejects.toThrow("the vote begins in 1 day");
  await advanceTime(pace.votingDelay + 1);
  await expect(runAsDeveloper("carry", idPrefix)).rejects.toThrow(
    /the proposal is open, .* ends in 5 days/,
  );
  await expect(runAs(other, "vote", idPrefix, "for")).rejects.toThrow("had no stake when the vote");
  expect(await runAsDeveloper("vote", `${idPrefix}…`, "for")).toMatchObject({ exitCode: 0 });
  await expect(runAsDeveloper("vote", id, "against")).rejects.toThrow("has voted on it already");
  await expect(runAsDeveloper("vote", "99", "for")).rejects.toThrow("there is no proposal 99");
  await advanceTime(pace.votingPeriod);
  await expect(runAs(other, "vote", id, "for")).rejects.toThrow("the vote has ended");

  expect((await runAsDeveloper("carry", idPrefix)).text).toContain("by the same command");
  const details = await runReadOnly("show", idPrefix);
  expect(details.document).toMatchObject({
    id,
    phase: "queued",
    description: "It is ours",
    quorum: 100_000n * ether,
    votes: { for: 200_000n * ether, against: 0n },
  });
  expect(details.text).toContain(`${contract} acceptOwnership()`);
  expect(details.text).toMatch(/mintNodeAccess\(0x\w{40}, node1\)/);
  await expect(runAsDeveloper("carry", id)).rejects.toThrow(
    "it is queued, and can be executed in 2 days",
  );
  await advanceTime(pace.delay);
  expect(await runAsDeveloper("carry", idPrefix)).toMatchObject({
    exitCode: 0,
    text: "The proposal has been executed.",
  });
  const owner = AbiFunction.fromAbi(membershipAbi, "owner");
  const callRequest = { to: contract, data: AbiFunction.encodeData(owner) };
  const response = await anvil.rpc<`0x${string}`>("eth_call", [callRequest, "latest"]);
  expect(decodeResult(owner, response).toLowerCase()).toBe(addresses.timelock);
  expect((await runReadOnly("list")).document).toMatchObject({
    proposals: [{ id, phase: "executed" }],
    staked: 200_000n * ether,
    supply: 1_000_000n * ether,
  });
});

test("a ballot is signed by the voter, and can be submitted by anybody", async () => {
  const { id } = (await runAsDeveloper("propose", "REPUTATION_FIRST=400")).document as Proposed;
  await advanceTime(pace.votingDelay + 1);
  await expect(runAs(other, "vote", id, "for", "--sign")).rejects.toThrow("had no stake when");
  const before = await anvil.rpc("eth_getTransactionCount", [developmentAccount, "latest"]);
  const signed = await runAsDeveloper("vote", id, "for", "--sign");
  const file = join(temporaryFolder(), "ballot.json");
  await writeFile(file, signed.text ?? "");
  expect((await runReadOnly("show", id)).document).toMatchObject({ votes: { for: 0n } });
  expect(await runAs(other, "cast", file)).toMatchObject({ exitCode: 0 });
  expect(await anvil.rpc("eth_getTransactionCount", [developmentAccount, "latest"])).toBe(before);
  expect((await runReadOnly("show", id)).document).toMatchObject({
    votes: { for: 200_000n * ether },
  });
  await expect(runAs(other, "cast", file)).rejects.toThrow(
    `${developmentAccount} has voted on it already`,
  );
});

test("an invalid ballot is reported with the reason", async () => {
  const file = join(temporaryFolder(), "ballot.json");
  const propose = async (what: string) =>
    ((await runAsDeveloper("propose", what)).document as Proposed).id;
  const [one, two] = [await propose("REPUTATION_FIRST=401"), await propose("REPUTATION_FIRST=402")];
  await advanceTime(pace.votingDelay + 1);
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  const first = (await runAsDeveloper("vote", one, "for", "--sign")).document as object;
  expect(stderr.mock.calls.join()).toMatch(
    /^This ballot becomes invalid once another ballot of 0x\w+ is submitted.*\n$/,
  );
  stderr.mockRestore();
  const second = (await runAsDeveloper("vote", two, "for", "--sign")).document as object;
  const cast = async (fields: object) => {
    await writeFile(file, JSON.stringify(fields));
    return await runAs(other, "cast", file);
  };
  const refused = (fields: object) => expect(cast({ ...first, ...fields })).rejects;
  for (const altered of [
    { side: "against" },
    { proposal: two },
    { voter: other },
    { nonce: "7" },
  ]) {
    await refused(altered).toThrow(/ballot.json is not what 0x\w+ signed/);
  }
  // A contract without support for signatures.
  await refused({ voter: contract }).toThrow(`is not what ${contract} signed`);
  await refused({ proposal: "9".repeat(78) }).toThrow(
    /ballot.json: proposal: expected at most 256/,
  );
  const { governor } = addresses;
  const fields = { proposal: "99", side: "for", voter: developmentAccount, nonce: "1" } as const;
  const typed = ballotToSign({ chainId: 31_337, governor }, fields);
  const signature = await anvil.rpc("eth_signTypedData_v4", [developmentAccount, typed]);
  await refused({ ...fields, signature }).toThrow(
    /ballot.json is for the proposal 99: expected one/,
  );
  await refused({ chainId: 1 }).toThrow(/on chain 1: expected .* on chain 31337/);

  // As a hardware wallet signs and an editor on Windows saves.
  const saved = JSON.stringify(first).replace(/1([bc])"}$/, (_, v) => `0${v === "b" ? 0 : 1}"}`);
  await writeFile(file, `\ufeff${saved}`);
  expect(await runAs(other, "cast", file)).toMatchObject({ exitCode: 0 });
  await writeFile(file, JSON.stringify(second));
  await expect(runAs(other, "cast", file)).rejects.toThrow("nonce is already used");
});

test("the second account to execute a proposal is told its current state", async () => {
  const { id } = (await runAsDeveloper("propose", "REPUTATION_FIRST=403")).document as Proposed;
  await advanceTime(pace.votingDelay + 1);
  await runAsDeveloper("vote", id, "for");
  await advanceTime(pace.votingPeriod);
  await anvil.rpc("evm_setAutomine", [false]);
  onTestFinished(() => anvil.rpc<void>("evm_setAutomine", [true]));
  const execution = runAsDeveloper("carry", id).catch((error: Error) => error.message);
  type Block = {
    readonly transactions: readonly { readonly to: string; readonly input: string }[];
  };
  const sent = async () =>
    (await anvil.rpc<Block>("eth_getBlockByNumber", ["pending", true])).transactions;
  await expect.poll(sent).toHaveLength(1);
  const [{ to, input: data } = expect.fail()] = await sent();
  // In a block, the transaction that pays more comes first.
  const first = { from: other, to, data, gas: "0x7a120", gasPrice: "0x174876e800" };
  await anvil.rpc("eth_sendTransaction", [first]);
  await anvil.rpc("evm_mine");
  expect(await execution).toMatch(/ failed: .* the proposal is queued now: expected carried$/);
});

test("a proposal's description cannot imitate its calls", async () => {
  const why = `Harmless\n  ${contract} acceptOwnership()`;
  const { id } = (await runAsDeveloper("propose", "REPUTATION_FIRST=404", "--why", why))
    .document as Proposed;
  const line = `Harmless\\u000a  ${contract} acceptOwnership()`;
  expect((await runReadOnly("show", id)).text?.split("\n")[1]).toBe(line);
  expect((await runReadOnly("list")).text).toContain(line);
});

test("a vote can change the governor's own rules, such as its guardian", async () => {
  const guardian = AbiFunction.fromAbi(clusterGovernorAbi, "proposalGuardian");
  const callRequest = { to: addresses.governor, data: AbiFunction.encodeData(guardian) };
  const guardianNow = async () =>
    decodeResult(guardian, await anvil.rpc("eth_call", [callRequest, "latest"]));
  expect((await guardianNow()).toLowerCase()).toBe(developmentAccount);
  const propose = (...call: readonly string[]) =>
    runAsDeveloper("propose", "--call", addresses.governor, ...call);
  await expect(propose("setGuardian(address)", zeroAddress)).rejects.toThrow(
    "the governor has no function 0x",
  );
  await expect(propose("votingPeriod()")).rejects.toThrow("that changes anything");
  const { id } = (await propose("setProposalGuardian(address)", zeroAddress)).document as Proposed;
  await advanceTime(pace.votingDelay + 1);
  await runAsDeveloper("vote", id, "for");
  await advanceTime(pace.votingPeriod);
  await runAsDeveloper("carry", id);
  await advanceTime(pace.delay);
  expect(await runAsDeveloper("carry", id)).toMatchObject({
    text: "The proposal has been executed.",
  });
  expect(await guardianNow()).toBe(zeroAddress);
});

test("a stake's reward is claimed, and the stake withdrawn after its cool-down", async () => {
  const paid = { from: other, to: addresses.staking, value: "0xde0b6b3a7640000" };
  const hash = await anvil.rpc("eth_sendTransaction", [paid]);
  // anvil responds before it mines, and time must advance only after that.
  await vi.waitUntil(() => anvil.rpc("eth_getTransactionReceipt", [hash]), patienceMs);
  await advanceTime(14 * days);
  expect((await runReadOnly("show", developmentAccount)).document).toMatchObject({
    rewardWei: ether,
  });
  expect(await runAs(other, "claim", developmentAccount)).toMatchObject({ exitCode: 0 });
  expect(await runAsDeveloper("unstake", "50000")).toMatchObject({ exitCode: 0 });
  await expect(runAsDeveloper("withdraw")).rejects.toThrow(
    "50,000 tokens can be withdrawn in 56 days",
  );
  await advanceTime(11 * days);
  const warned = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  await runAsDeveloper("unstake", "1");
  expect(warned.mock.calls.join()).toMatch(
    /50,000 tokens .* in 45 days: this restarts their cool-down of 56 days/,
  );
  warned.mockRestore();
  await expect(runAsDeveloper("withdraw")).rejects.toThrow(
    "50,001 tokens can be withdrawn in 56 days",
  );
  await advanceTime(56 * days);
  expect(await runAsDeveloper("withdraw")).toMatchObject({ exitCode: 0 });
  expect((await runReadOnly("show", developmentAccount)).document).toMatchObject({
    balance: 850_001n * ether,
    staked: 149_999n * ether,
    cooling: 0n,
  });
});

test("`carry --wait` queues and executes a passed proposal, and reports a defeated one", async () => {
  const outbox = await openOutbox(createRpcEndpoint(anvil.url, 0, patienceMs), developmentAccount);
  const quick = { votingDelay: 1, votingPeriod: 10, delay: 1 };
  const [, { data, address }] = governanceCreations(contract, developmentAccount, quick);
  await outbox.send("create it", { to: factory, data });
  await outbox.waitUntilMined(patienceMs);
  const quickArgs = [
    "--rpc",
    anvil.url,
    "--governance",
    address,
    "--unlocked",
    developmentAccount,
    "--yes",
  ];
  const runOnQuickGovernor = (...args: readonly string[]) => main([...args, ...quickArgs]);
  // The first proposal may come in the same second, in which the stake does not count yet.
  await runOnQuickGovernor("stake", "200000");
  const propose = async (value: string) =>
    ((await runOnQuickGovernor("propose", value)).document as Proposed).id;
  const [id, unwanted] = [
    await propose("REPUTATION_FIRST=400"),
    await propose("REPUTATION_FIRST=1"),
  ];
  await advanceTime(2);
  await runOnQuickGovernor("vote", id, "for");
  const done = { exitCode: 0, document: { id }, text: "The proposal has been executed." };
  expect(await runOnQuickGovernor("carry", id, "--wait")).toEqual(done);
  const { document } = await main(["list", "--rpc", anvil.url, "--governance", address]);
  const { parameters } = document as { readonly parameters: readonly object[] };
  expect(parameters).toContainEqual(
    expect.objectContaining({ name: "REPUTATION_FIRST", value: 400n }),
  );
  expect(await runOnQuickGovernor("carry", id, "--wait")).toEqual(done);
  await expect(runOnQuickGovernor("carry", unwanted, "--wait")).rejects.toThrow(
    "the proposal is defeated",
  );
});

test("a proposal is not queued if it would expire before the delay ends", async () => {
  await runAsDeveloper("stake", "150000");
  await advanceTime(1);
  const { document } = await runAsDeveloper("propose", "REPUTATION_FIRST=7");
  const { id } = document as Proposed;
  await advanceTime(pace.votingDelay + 1);
  await runAsDeveloper("vote", id, "for");
  await advanceTime(pace.votingPeriod + 13 * days);
  await expect(runAsDeveloper("carry", id)).rejects.toThrow(
    "expires in 1 day, before the delay of 2 days would end",
  );
});
