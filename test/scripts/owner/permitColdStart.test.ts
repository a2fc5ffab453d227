/** `permit-cold-start` and `guardian` on a real chain, and what nodes then read. */
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { ClusterChain } from "../../../node/src/chain/chain.ts";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { mandate } from "../../../node/src/consensus/state/ids.ts";
import { membershipCreation } from "../../../scripts/contracts/membershipCreation.ts";
import type { Address } from "../../../scripts/deploymentState/deployment.ts";
import { checkContract } from "../../../scripts/doctor/contract.ts";
import { main as guardianMain } from "../../../scripts/owner/guardian.ts";
import { main as permitMain } from "../../../scripts/owner/permitColdStart.ts";
import { startWorld, testRegistration, type World } from "../../node/chain/nodes.ts";
import { startAnvil } from "../../support/anvil.ts";
import { transact } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";
import type { Release } from "../../support/releasedMembership.ts";

/** node1 to node3 are members, and the contract has removed node4. The fifth wallet has not registered. */
function useContract(release?: Release) {
  let world: World;
  let leader: ClusterChain;
  let accounts: readonly string[];
  const wallet = (node: number) => world.enclaves[node]?.wallet.address ?? expect.unreachable();
  const send = (data: string, from = accounts[0]) =>
    transact(world.anvil, { from, to: world.membership.contract, data });
  const options = (account: number) => [
    ...["--contract", world.membership.contract, "--rpc", world.anvil.url],
    ...["--unlocked", accounts[account] ?? "", "--yes"],
  ];

  beforeAll(async () => {
    world = await startWorld({ nodes: 5, genesisSize: 4, tokens: 0, release });
    accounts = await world.anvil.rpc("eth_accounts");
    for (const node of [0, 1, 2, 3, 4])
      await world.anvil.rpc("anvil_setBalance", [wallet(node), "0xde0b6b3a7640000"]);
    for (const node of [0, 1, 2, 3]) {
      const owner = accounts[0] as Address;
      await send(
        AbiFunction.encodeData(membershipAbi, "mintNodeAccess", [owner, `node${node + 1}`]),
      );
      await assign(BigInt(node + 1), node);
      await world.register(node);
    }
    leader = await world.chain(0);
    await world.membership.leave(wallet(3));
    await leader.remove({ mandate: mandate(1), slot: 3 });
  });
  afterAll(() => world?.stop());

  const assign = (tokenId: bigint, node: number) =>
    send(AbiFunction.encodeData(membershipAbi, "assign", [tokenId, wallet(node) as Address]));
  return {
    world: () => world,
    leader: () => leader,
    account: (position: number) => accounts[position] ?? "",
    wallet,
    assign,
    permit: (args: readonly string[], account = 0) => permitMain([...args, ...options(account)]),
    guardian: (args: readonly string[], account = 0) =>
      guardianMain([...args, ...options(account)]),
    read: async () => ({
      slots: await leader.readColdStartPermit(),
      former: await leader.readExcusedFormerMembers(),
    }),
  };
}

describe("today's contract", () => {
  const { world, leader, account, wallet, assign, permit, guardian, read } = useContract();

  test("permit-cold-start refuses names and wallets that never were members", async () => {
    for (const text of ["node9", "token-9", "", wallet(4)])
      await expect(permit([text])).rejects.toThrow(`${text} is not a member: expected one of`);
  });

  test("permit-cold-start counts only active members against the quorum", async () => {
    await expect(permit(["node2", "node3", "node4"])).rejects.toThrow(
      "a cold start needs 2 of the 3 members, so it cannot go without node2 and node3:",
    );
    expect(await permit(["node3", "node4", wallet(3)])).toMatchObject({ exitCode: 0 });
    expect(await read()).toEqual({ slots: [2], former: [wallet(3)] });
    expect(leader().canExcuseFormerMembers()).toBe(true);
  });

  test("permit-cold-start names a removed member by name, token or wallet, and withdraws that permit", async () => {
    for (const text of ["NODE4", "token-4", wallet(3)]) {
      await permit([text]);
      expect(await read()).toEqual({ slots: [], former: [wallet(3)] });
      await permit(["--withdraw"]);
      expect(await read()).toEqual({ slots: [], former: [] });
    }
  });

  test("a removed member's name still means that member when its successor waits with the same token", async () => {
    await assign(4n, 4);
    const { instanceId } = world().enclaves[4] ?? expect.unreachable();
    await (await world().chain(4)).register(4n, testRegistration(4, instanceId));
    await permit(["node4"]);
    expect((await read()).former).toEqual([wallet(3)]);
  });

  test("a node does not accept excused former members from fewer endpoints than its quorum", async () => {
    const { anvil } = world();
    await permit(["--withdraw"]);
    const fork = await startAnvil();
    try {
      await fork.rpc("anvil_loadState", [await anvil.rpc("anvil_dumpState")]);
      const node = await world().chain(0, { rpcUrls: [anvil.url, fork.url], rpcQuorum: 2 });
      await permit([wallet(3)]);
      await expect(node.readExcusedFormerMembers()).rejects.toThrow("the chain is disputed");
    } finally {
      await fork.stop();
    }
  });

  test("guardian refuses the zero address, the contract, and an address together with --remove", async () => {
    await expect(guardian([`0x${"00".repeat(20)}`])).rejects.toThrow("is not an account");
    await expect(guardian([world().membership.contract])).rejects.toThrow(
      "is the membership contract",
    );
    await expect(guardian([account(1), "--remove"])).rejects.toThrow("not both");
  });

  test("guardian warns about an account without ether", async () => {
    const write = vi.spyOn(process.stderr, "write");
    const empty = `0x${"e0".repeat(20)}`;
    await guardian([account(1)]);
    await guardian([empty]);
    await guardian(["--remove"]);
    const warnings = write.mock.calls.filter(([text]) => String(text).includes("has no ether"));
    write.mockRestore();
    expect(warnings).toEqual([[expect.stringContaining(empty)]]);
  });

  test("an account gives and withdraws permits only while the owner names it guardian", async () => {
    expect(await guardian([account(1)], 1)).toMatchObject({ exitCode: 1 });
    expect(await permit(["node2"], 1)).toMatchObject({ exitCode: 1 });
    expect(await guardian([])).toMatchObject({ document: { owner: account(0), guardian: null } });

    expect(await guardian([account(1)])).toMatchObject({ exitCode: 0 });
    expect(await guardian([account(1)])).toMatchObject({ document: { missing: [] } });
    expect(await guardian([])).toMatchObject({ document: { guardian: account(1) } });
    expect(await permit(["node2"], 1)).toMatchObject({ exitCode: 0 });
    expect((await read()).slots).toEqual([1]);
    expect(await permit(["--withdraw"], 1)).toMatchObject({ exitCode: 0 });
    expect((await read()).slots).toEqual([]);

    expect(await guardian(["--remove"])).toMatchObject({ exitCode: 0 });
    expect(await permit(["node2"], 1)).toMatchObject({ exitCode: 1 });
  });

  test("doctor shows the guardian beside the owner", async () => {
    const { anvil } = world();
    // `doctor` expects the contract's address as the app id, so this needs a contract without the simulator's.
    const owner = account(0) as Address;
    const settings = { name: "", symbol: "", owner, kmsRoot: owner, genesisSize: 3, maxMembers: 3 };
    const created = await transact(anvil, { from: owner, data: membershipCreation(settings) });
    const fresh = created.contractAddress ?? expect.unreachable();
    await guardianMain([
      account(2),
      "--contract",
      fresh,
      "--rpc",
      anvil.url,
      "--unlocked",
      account(0),
      "--yes",
    ]);
    const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
    expect(JSON.stringify(await checkContract(rpc, fresh, null, null))).toContain(
      `owner ${account(0)}, guardian ${account(2)}`,
    );
  });
});

describe("the contract of 0.3.0", () => {
  const { account, permit, guardian } = useContract("90b2704d");

  test("permit-cold-start refuses, and names the way out", async () => {
    await expect(permit(["node3"])).rejects.toThrow("with COLD_START=majority");
  });

  test("guardian shows none, and refuses to name one", async () => {
    expect(await guardian([])).toMatchObject({ document: { guardian: null } });
    await expect(guardian([account(1)])).rejects.toThrow("before contracts had a guardian");
  });
});
