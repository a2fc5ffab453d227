/**
 * Makes a chain ready for a cluster. Deploys the membership contract, its job book and its deployment book, and gives
 * every node wallet gas and a token, which the operator holds and lends to it. The operator is a development chain's
 * unlocked account; no key is needed or kept.
 *
 * This is safe to repeat. With the contract's address it fills up wallets, and lends tokens only to nodes that never
 * registered, so that a revoked member stays revoked.
 */
import * as AbiFunction from "ox/AbiFunction";
import * as ContractAddress from "ox/ContractAddress";
import * as Value from "ox/Value";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type AgentAddress, type Candidate, readCandidates } from "../../contracts/candidates.ts";
import { findDevelopmentBook } from "../../contracts/deploymentBook.ts";
import { factory, findMissingContracts } from "../../contracts/factory.ts";
import {
  computeTimelockAddress,
  developmentGovernanceCreation,
  findDevelopmentContracts,
} from "../../contracts/governance.ts";
import { findMissingJobContracts } from "../../contracts/jobBook.ts";
import {
  type MembershipReader,
  membershipReader,
  type NodeOnChain,
} from "../../contracts/membership.ts";
import { membershipCreation } from "../../contracts/membershipCreation.ts";
import { fetchQuantity, type Outbox, openOutbox } from "../../contracts/outbox.ts";
import { callGas, lend, mint } from "../../contracts/tokens.ts";
import { chooseSpareTokens } from "./spareTokens.ts";

export type SetUpRequest = {
  readonly rpcUrl: string;
  /** The nodes' guest agents. For a new contract, these are the genesis members. */
  readonly agents: readonly AgentAddress[];
  /** The contract of an earlier set-up; `null` deploys one. */
  readonly contract: string | null;
  /** The limit for the guest agents, and again for the transactions. */
  readonly timeoutMs: number;
};

export type Deployment = {
  readonly chainId: number;
  readonly contract: string;
  /** 20 bytes, lower-case hex. */
  readonly appId: string;
  /** In the same order as the agents. */
  readonly nodes: readonly SetUpNode[];
  /** Whether the contract is new. */
  readonly deployed: boolean;
};

export type SetUpNode = {
  readonly name: string;
  /** Lower case. */
  readonly wallet: string;
  /** The contract's record before the set-up. */
  readonly before: NodeOnChain;
};

export type SetUp = (request: SetUpRequest) => Promise<Deployment>;

export class SetUpError extends Error {
  override readonly name = "SetUpError";
}

/** Enough for years of registrations and votes on a development chain. */
const funds = Value.fromEther("100");
const fundsMin = Value.fromEther("1");
/** More than the creation of any of them takes. */
const creationGas = 16_000_000n;
/** Gas of a transfer to a wallet that is not a contract. */
const transferGas = 21_000n;
/** More than a cluster of today needs, so that members can be added later. */
const membersMax = 64;
const callTimeoutMs = 10_000;
const unknown: NodeOnChain = { standing: "none", tokenId: 0n };

const ownerFunctions = {
  setAppId: AbiFunction.fromAbi(membershipAbi, "setAppId"),
  addComposeHash: AbiFunction.fromAbi(membershipAbi, "addComposeHash"),
  setAllowAnyDevice: AbiFunction.fromAbi(membershipAbi, "setAllowAnyDevice"),
  transferOwnership: AbiFunction.fromAbi(membershipAbi, "transferOwnership"),
};

/**
 * @throws SetUpError if the contract is gone, a transaction fails, or the agents are not of one app
 * @throws ChainError, EnclaveError if the chain or a guest agent does not answer
 */
export async function setUp(request: SetUpRequest): Promise<Deployment> {
  const { rpcUrl, agents, contract, timeoutMs } = request;
  const rpc = createRpcEndpoint(rpcUrl, 0, callTimeoutMs);
  const [candidates, chainId] = await Promise.all([
    readCandidates(agents, timeoutMs),
    fetchQuantity(rpc, "eth_chainId", []),
  ]);
  const first = requireOneApp(candidates);
  const outbox = await openOutbox(rpc);

  const found = contract === null ? null : await requireContract(rpc, contract);
  const address = found ?? (await deploy(outbox, first, candidates.length));
  if (found === null) await configure(outbox, address, first);
  const reader = found === null ? null : membershipReader(rpc, found);
  const nodes = await Promise.all(candidates.map((candidate) => readNode(reader, candidate)));
  await grantTokens(rpc, outbox, address, nodes, reader);
  for (const node of nodes) await fund(rpc, outbox, node);
  for (const { kind, data } of await findMissingJobContracts(rpc, address)) {
    await outbox.send(`deploy the ${kind}`, { to: factory, data });
  }
  const others = [
    await findDevelopmentBook(rpc, address),
    ...(await findDevelopmentContracts(rpc, address)),
  ];
  for (const { address: target, data } of await findMissingContracts(rpc, others)) {
    // The gas is given because an estimate for the governance would need its token to be mined.
    await outbox.send(`deploy ${target}`, { to: factory, data, gas: creationGas });
  }
  await outbox.settled(timeoutMs);
  return {
    chainId: Number(chainId),
    contract: address,
    appId: first.appId,
    nodes,
    deployed: found === null,
  };
}

async function readNode(
  reader: MembershipReader | null,
  { name, wallet }: Candidate,
): Promise<SetUpNode> {
  return {
    name,
    wallet: wallet.toLowerCase(),
    before: (await reader?.node(wallet)) ?? unknown,
  };
}

function requireOneApp(candidates: readonly Candidate[]): Candidate {
  const [first, ...others] = candidates;
  if (first === undefined) throw new SetUpError("a cluster has at least one member");
  const mismatch = others.find(
    ({ appId, kmsRoot }) => appId !== first.appId || kmsRoot !== first.kmsRoot,
  );
  if (mismatch === undefined) return first;
  throw new SetUpError(
    `${mismatch.name} belongs to another app or KMS than ${first.name}: one contract admits one app`,
  );
}

async function requireContract(rpc: Endpoint, contract: string): Promise<string> {
  const code = await rpc.call("eth_getCode", [contract, "latest"]);
  if (code !== "0x") return contract;
  throw new SetUpError(
    `there is no contract at ${contract}, where an earlier set-up left one: ` +
      "the chain has lost its state",
  );
}

/** The address is known at once: later transactions need not wait for the block. */
async function deploy(outbox: Outbox, first: Candidate, genesisSize: number): Promise<string> {
  const data = membershipCreation({
    name: "dstack cluster node access",
    symbol: "NODE",
    owner: outbox.from,
    kmsRoot: first.kmsRoot as `0x${string}`,
    genesisSize,
    maxMembers: membersMax,
  });
  const nonce = await outbox.send("deploy the contract", { data });
  return ContractAddress.fromCreate({ from: outbox.from, nonce: BigInt(nonce) });
}

async function configure(outbox: Outbox, address: string, app: Candidate): Promise<void> {
  const { setAppId, addComposeHash, setAllowAnyDevice, transferOwnership } = ownerFunctions;
  await outbox.send("accept the app's keys", {
    to: address,
    gas: callGas,
    data: AbiFunction.encodeData(setAppId, [`0x${app.appId}`]),
  });
  await outbox.send("allow the app's compose file", {
    to: address,
    gas: callGas,
    data: AbiFunction.encodeData(addComposeHash, [`0x${app.composeHash}`]),
  });
  // Agents do not know their own device's id, and the ids of simulators mean nothing.
  await outbox.send("allow any device", {
    to: address,
    gas: callGas,
    data: AbiFunction.encodeData(setAllowAnyDevice, [true]),
  });
  // The operator owns the contract until a vote accepts it.
  const timelock = computeTimelockAddress(developmentGovernanceCreation(address).address);
  await outbox.send("offer the contract to the votes", {
    to: address,
    gas: callGas,
    data: AbiFunction.encodeData(transferOwnership, [timelock]),
  });
}

async function grantTokens(
  rpc: Endpoint,
  outbox: Outbox,
  contract: string,
  nodes: readonly SetUpNode[],
  reader: MembershipReader | null,
): Promise<void> {
  const newcomers = nodes.filter(
    ({ before }) => before.standing === "none" && before.tokenId === 0n,
  );
  if (newcomers.length === 0) return;
  const names = newcomers.map(({ name }) => name);
  const spare =
    reader === null
      ? null
      : await chooseSpareTokens({ rpc, contract, operator: outbox.from, names });
  let newest = (await reader?.tokenCount()) ?? 0n;
  for (const { name, wallet } of newcomers) {
    const free = spare?.get(name);
    if (free === undefined) await mint(outbox, contract, name);
    await lend(outbox, contract, { name, wallet, tokenId: free ?? ++newest });
  }
}

async function fund(rpc: Endpoint, outbox: Outbox, node: SetUpNode): Promise<void> {
  const { name, wallet } = node;
  const balance = await fetchQuantity(rpc, "eth_getBalance", [wallet, "latest"]);
  if (balance >= fundsMin) return;
  await outbox.send(`fund ${name}'s wallet`, { to: wallet, value: funds, gas: transferGas });
}
