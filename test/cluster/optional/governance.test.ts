/** A cluster whose members follow its governance contract from the start. The tests run in order. */
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { factory } from "../../../scripts/contracts/factory.ts";
import { developmentAccount, openOutbox } from "../../../scripts/contracts/outbox.ts";
import { governanceCreations, pace } from "../../../scripts/optional/contracts/governance.ts";
import { computeJobAddresses } from "../../../scripts/optional/contracts/jobBook.ts";
import { main as governanceCommand } from "../../../scripts/optional/governance/main.ts";
import { runScript, startArgs } from "../../scripts/local/start/command.ts";
import { rpc, startAnvil } from "../../support/anvil.ts";
import { getJson, leaderSeenBy, type Status } from "../../support/clients.ts";
import { runCliJson } from "../../support/commandLine.ts";
import { sharedFolder } from "../../support/folders.ts";
import { runInProcess } from "../../support/inProcess.ts";
import { patienceMs } from "../../support/patience.ts";

type CommandResult = Readonly<Record<string, string>>;
const ether = 10n ** 18n;
const patience = { timeout: 60_000, interval: 200 };

const place = { dataDir: join(sharedFolder(), "data"), basePort: await findBasePort(5) };
const at = ["--data-dir", place.dataDir];
const urls = [0, 1, 2].map((number) => `http://127.0.0.1:${place.basePort + number}`);
let local: CommandResult;
let followed: CommandResult;

beforeAll(async () => {
  // Longer than these tests: a member with its own setting would not replace a leader here. A node leaves by the next
  // checkpoint.
  const settings = { SUSPECT_AFTER_MS: "600000", CHECKPOINT_MS: "200" };
  local = await runCliJson(["start", ...startArgs(place, "--detach")], settings);
  followed = JSON.parse((await runInProcess(["governance", ...at, "--json"])).stdout);
  const { governance = "" } = local;
  expect(followed).toMatchObject({ governance });
});
afterAll(() => runScript("stop", at));

async function pass(seconds: number): Promise<void> {
  const { rpcUrl = "" } = local;
  await rpc(rpcUrl, "evm_increaseTime", [seconds]);
  await rpc(rpcUrl, "evm_mine");
}

/** Runs in this process for speed, because a vote is open for only half a minute. */
async function act(...args: readonly string[]): Promise<CommandResult> {
  const { exitCode, document } = await governanceCommand([...args, ...at, "--yes"]);
  expect(exitCode).toBe(0);
  return document as CommandResult;
}

test("members refuse a governance contract of another chain, and switch governance contracts only by an explicit replacement", async () => {
  const { governance = "", contract = "", rpcUrl = "" } = local;
  const fetchGovernance = async () => await getJson(`${urls[0]}/api/v1/governance`);
  await expect.poll(fetchGovernance, patience).toMatchObject({ supply: `${1_000_000n * ether}` });

  const elsewhere = await startAnvil({ chainId: 777 });
  const follow = (...args: readonly string[]) => governanceCommand([...args, ...at]);
  await expect(follow(governance, "--rpc", elsewhere.url)).rejects.toThrow(
    "is on chain 777: expected the cluster's, 31337",
  );
  await elsewhere.stop();

  const outbox = await openOutbox(createRpcEndpoint(rpcUrl, 0, patienceMs), developmentAccount);
  const founder = `0x${"f0".repeat(20)}`;
  const [token, other] = governanceCreations(contract, founder, pace);
  for (const { data } of [token, other]) {
    await outbox.send("create it", { to: factory, data });
    await outbox.waitUntilMined(patienceMs);
  }
  await expect(follow(other.address)).rejects.toThrow("expected --replace");
  const replaced = await follow(other.address, "--replace");
  expect(replaced).toMatchObject({ exitCode: 0, document: { clustertoken: token.address } });
  const account = async () => await getJson(`${urls[0]}/api/v1/governance/accounts/${founder}`);
  await expect.poll(account, patience).toMatchObject({ balance: `${1_000_000n * ether}` });
  expect(await follow("--replace")).toMatchObject({ exitCode: 0, document: followed });
  await expect.poll(account, patience).toMatchObject({ balance: "0" });
});

test("running members apply a vote's result, and show who voted", async () => {
  const fetchGovernance =
    (path = "") =>
    () =>
      getJson(`${urls[0]}/api/v1/governance${path}`);
  const before = { SUSPECT_AFTER_MS: 1_000, REPUTATION_LOST_ABANDONED: 25 };
  await expect.poll(fetchGovernance(), patience).toMatchObject({ parameters: before });

  // With so many tokens, one account decides alone.
  await act("stake", "200000");
  await pass(1);
  const values = ["SUSPECT_AFTER_MS=2000", "REPUTATION_LOST_ABANDONED=40"];
  const { id = "" } = await act("propose", ...values, "--why", "silence costs more");
  await expect.poll(fetchGovernance("/proposals"), patience).toMatchObject([{ id }]);
  const { id: other = "" } = await act("propose", "REPUTATION_FIRST=400");
  const unsigned = ["propose", "REPUTATION_FIRST=1", "--calldata", ...at];
  await expect(governanceCommand(unsigned)).rejects.toThrow("expected --proposer");
  await pass(2);
  for (const one of [id, other]) await act("vote", one, "for");
  await pass(31);
  for (const one of [id, other]) await act("carry", one);
  await pass(2);
  await act("carry", id);
  await expect
    .poll(fetchGovernance(`/proposals/${other}`), patience)
    .toMatchObject({ phase: "queued" });
  await act("carry", other);
  await expect
    .poll(fetchGovernance(`/proposals/${other}`), patience)
    .toMatchObject({ phase: "executed" });

  const after = {
    SUSPECT_AFTER_MS: 2_000,
    REPUTATION_LOST_ABANDONED: 40,
    REPUTATION_FIRST: 400,
  };
  const all = { supply: `${1_000_000n * ether}`, stakes: { staked: `${200_000n * ether}` } };
  await expect.poll(fetchGovernance(), patience).toMatchObject({ ...all, parameters: after });
  await expect.poll(fetchGovernance(`/proposals/${id}`), patience).toMatchObject({
    phase: "executed",
    description: "silence costs more",
    voters: [{ side: "for", weight: `${200_000n * ether}` }],
  });
});

// Before the next test takes the chain's time further ahead, past the deadlines of the members' votes.
test("members replace a dead leader after the time that the vote has set", async () => {
  const leader = await leaderSeenBy(urls[0] ?? "");
  const first = urls.indexOf(leader);
  await runInProcess(["fault", "kill", "leader", ...at]);
  const follower = urls[(first + 1) % urls.length];
  const fetchLeader = async () =>
    (await getJson<Status>(`${follower}/status`)).leader?.endpoint ?? null;
  await expect
    .poll(fetchLeader, patience)
    .toSatisfy((endpoint) => endpoint !== null && endpoint !== leader);
  await runInProcess(["fault", "heal", ...at]);
});

test("under governance, adding a node needs the proposal that `join` prints, and removing a node needs no proposal", async () => {
  const [{ contract = "" }, { staking = "" }] = [local, followed];
  const decideOn = async (id: string) => {
    await pass(2);
    await act("vote", id, "for");
    await pass(31);
    await act("carry", id, "--wait");
  };
  const fee = [
    "--call",
    computeJobAddresses(contract).jobBook,
    "setFee(uint16,address)",
    "100",
    staking,
  ];
  const { id: first = "" } = await act("propose", "--call", contract, "acceptOwnership()", ...fee);
  await decideOn(first);
  const fetchGovernance = async () => await getJson(`${urls[0]}/api/v1/governance`);
  await expect
    .poll(fetchGovernance, patience)
    .toMatchObject({ parameters: { JOB_FEE_BASIS_POINTS: 100 } });

  const refused = await runScript("join", at);
  expect(refused).toMatchObject({ code: 1 });
  const [, call = ""] = /governance propose (--call .*) --data-dir/.exec(refused.output) ?? [];
  expect(call).toContain("'mintNodeAccess(address,string)'");
  const { id = "" } = await act("propose", ...call.replaceAll("'", "").split(" "));
  const again = await runScript("join", at);
  expect(again).toMatchObject({ code: 1, output: expect.stringContaining(`carry ${id} --wait`) });
  await decideOn(id);
  const joined = await runScript("join", at);
  expect(joined.output).toMatch(/node4 +admitted in mandate \d+: member 4 of 4, quorum 3\n$/);
  const others = async () => await getJson<readonly object[]>(`${urls[0]}/peers`);
  await expect.poll(others, patience).toHaveLength(3);

  expect(await runScript("leave", [...at, "node4"])).toMatchObject({ code: 0 });
  const next = await runScript("join", at);
  expect(next.output).toMatch(/node5 +admitted in mandate \d+: member 4 of 4, quorum 3\n$/);
});
