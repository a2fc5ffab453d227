/** The set-up against a real chain and real guest agents of the simulator. */
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { openOutbox } from "../../../../scripts/contracts/outbox.ts";
import { retire, takeBack } from "../../../../scripts/contracts/tokens.ts";
import { type Deployment, setUp } from "../../../../scripts/local/chain/setup.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { patienceMs } from "../../../support/patience.ts";
import { type Simulator, startSimulator } from "../../../support/simulator.ts";

let anvil: Anvil;
let simulator: Simulator;

beforeAll(async () => {
  [anvil, simulator] = await Promise.all([startAnvil(), startSimulator({ instances: 4 })]);
});

afterAll(async () => {
  await Promise.all([anvil?.stop(), simulator?.stop()]);
});

const endpoint = () => createRpcEndpoint(anvil.url, 0, patienceMs);
const createReader = (contract: string) => membershipReader(endpoint(), contract);

function run(nodeCount: number, contract: string | null): Promise<Deployment> {
  const agents = simulator.sockets
    .slice(0, nodeCount)
    .map((socket, position) => ({ name: `node${position + 1}`, endpoint: socket }));
  return setUp({ rpcUrl: anvil.url, agents, contract, timeoutMs: patienceMs });
}

const getters = {
  owner: AbiFunction.fromAbi(membershipAbi, "owner"),
  pendingOwner: AbiFunction.fromAbi(membershipAbi, "pendingOwner"),
  ownerOf: AbiFunction.fromAbi(membershipAbi, "ownerOf"),
  nodeWalletOf: AbiFunction.fromAbi(membershipAbi, "nodeWalletOf"),
};

async function readAddress(contract: string, data: `0x${string}`): Promise<string> {
  const word = await anvil.rpc<string>("eth_call", [{ to: contract, data }, "latest"]);
  return `0x${word.slice(-40)}`;
}

test("the operator holds every membership token, and each token is assigned to one node's wallet", async () => {
  const { contract, nodes, deployed } = await run(3, null);
  expect(deployed).toBe(true);
  const operator = await readAddress(contract, AbiFunction.encodeData(getters.owner));
  for (const [position, { wallet }] of nodes.entries()) {
    const tokenId = BigInt(position + 1);
    expect(await readAddress(contract, AbiFunction.encodeData(getters.ownerOf, [tokenId]))).toBe(
      operator,
    );
    expect(
      await readAddress(contract, AbiFunction.encodeData(getters.nodeWalletOf, [tokenId])),
    ).toBe(wallet);
    expect(await createReader(contract).node(wallet)).toEqual({ standing: "none", tokenId });
    const balance = await anvil.rpc<string>("eth_getBalance", [wallet, "latest"]);
    expect(BigInt(balance)).toBe(100n * 10n ** 18n);
  }
});

test("a repeated set-up sends nothing", async () => {
  const { contract } = await run(3, null);
  const block = await anvil.rpc<string>("eth_blockNumber");
  expect(await run(3, contract)).toMatchObject({ contract, deployed: false });
  expect(await anvil.rpc<string>("eth_blockNumber")).toBe(block);
});

test("a node that is new to a contract gets a token of its own", async () => {
  const { contract } = await run(3, null);
  const { nodes } = await run(4, contract);
  const newcomer = nodes[3]?.wallet ?? "";
  expect(nodes[3]?.before).toEqual({ standing: "none", tokenId: 0n });
  expect(await createReader(contract).node(newcomer)).toEqual({ standing: "none", tokenId: 4n });
  expect(await createReader(contract).tokenCount()).toBe(4n);
});

test("a reclaimed token is no longer assigned to its node", async () => {
  const { contract, nodes } = await run(1, null);
  const outbox = await openOutbox(endpoint());
  await takeBack(outbox, contract, 1n);
  await outbox.waitUntilMined(patienceMs);
  expect((await createReader(contract).node(nodes[0]?.wallet ?? "")).tokenId).toBe(0n);
});

test("a reclaimed token is assigned again to the node of the same name", async () => {
  const { contract } = await run(2, null);
  const outbox = await openOutbox(endpoint());
  await takeBack(outbox, contract, 2n);
  await outbox.waitUntilMined(patienceMs);
  const reader = createReader(contract);
  expect(await reader.spareTokens(outbox.from, 3)).toEqual([2n]);
  await run(2, contract);
  expect(await reader.spareTokens(outbox.from, 3)).toEqual([]);
  expect(await reader.tokenCount()).toBe(2n);
});

test("a node gets a new token with its own name, not an unused token with another name", async () => {
  const { contract } = await run(2, null);
  const outbox = await openOutbox(endpoint());
  await takeBack(outbox, contract, 2n);
  await outbox.waitUntilMined(patienceMs);
  const agents = [{ name: "node3", endpoint: simulator.sockets[2] ?? "" }];
  const { nodes } = await setUp({ rpcUrl: anvil.url, agents, contract, timeoutMs: 10_000 });
  expect((await createReader(contract).node(nodes[0]?.wallet ?? "")).tokenId).toBe(3n);
});

test("a revert is reported with the contract's own error", async () => {
  const { contract } = await run(1, null);
  const outbox = await openOutbox(endpoint());
  await expect(retire(outbox, contract, 1n)).rejects.toThrow(
    "cannot retire token 1: the contract refused: TokenNotInUse(1)",
  );
});

test("an address without a contract is refused", async () => {
  const empty = `0x${"77".repeat(20)}`;
  await expect(run(1, empty)).rejects.toThrow(`there is no contract at ${empty}`);
});
