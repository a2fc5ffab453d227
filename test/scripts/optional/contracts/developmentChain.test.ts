/** The optional systems' contracts in the set-up of a development chain. */
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { decodeResult } from "../../../../node/src/lib/abiDecoding.ts";
import { receiptVerifierAbi } from "../../../../scripts/contracts/receiptVerifier.ts";
import { type Deployment, setUp } from "../../../../scripts/local/chain/setup.ts";
import { developmentBookCreation } from "../../../../scripts/optional/contracts/deploymentBook.ts";
import {
  developmentGovernanceCreation,
  readGovernanceAddresses,
} from "../../../../scripts/optional/contracts/governance.ts";
import { jobBookAbi } from "../../../../scripts/optional/contracts/jobBook.abi.ts";
import { computeJobAddresses } from "../../../../scripts/optional/contracts/jobBook.ts";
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

test("the operator owns the contract, and governance can take over its ownership by a vote", async () => {
  const { contract } = await run(1, null);
  const [operator] = await anvil.rpc<readonly string[]>("eth_accounts");
  expect(await readAddress(contract, AbiFunction.encodeData(getters.owner))).toBe(operator);
  const { timelock } = await readGovernanceAddresses(
    endpoint(),
    developmentGovernanceCreation(contract).address,
  );
  expect(await readAddress(contract, AbiFunction.encodeData(getters.pendingOwner))).toBe(timelock);
});

test("the set-up deploys a job book whose verifier is bound to this cluster", async () => {
  const { contract } = await run(3, null);
  const { jobBook, receiptVerifier } = computeJobAddresses(contract);
  const verifier = AbiFunction.fromAbi(jobBookAbi, "VERIFIER");
  expect(await readAddress(jobBook, AbiFunction.encodeData(verifier))).toBe(receiptVerifier);
  const membership = AbiFunction.fromAbi(receiptVerifierAbi, "MEMBERSHIP");
  expect(await readAddress(receiptVerifier, AbiFunction.encodeData(membership))).toBe(contract);

  const settlementKey = AbiFunction.fromAbi(jobBookAbi, "settlementKey");
  const data = AbiFunction.encodeData(settlementKey, [17n]);
  const response = await anvil.rpc<`0x${string}`>("eth_call", [{ to: jobBook, data }, "latest"]);
  const key = `dstack-cluster/jobs/settlements/${jobBook}/17/0x${"0".repeat(64)}`;
  expect(decodeResult(settlementKey, response)).toBe(key);
});

test("the set-up deploys a deployment book that the operator owns", async () => {
  const { contract } = await run(3, null);
  const owner = AbiFunction.encodeData(getters.owner);
  const { address: book } = developmentBookCreation(contract);
  expect(await readAddress(book, owner)).toBe(await readAddress(contract, owner));
});
