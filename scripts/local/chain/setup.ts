/**
 * Prepares a chain for a cluster. Deploys the membership contract, its job book and its deployment book. Funds every
 * node's wallet and assigns it a token, which the operator continues to own. The operator is an unlocked account of a
 * development chain, so no key is needed or stored.
 *
 * This is safe to repeat. Given the address of an existing contract, it tops up the wallets, and assigns tokens only to
 * nodes that never registered, so that a revoked member stays revoked.
 */
import * as AbiFunction from "ox/AbiFunction";
import * as ContractAddress from "ox/ContractAddress";
import * as Value from "ox/Value";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Contracts } from "../../clusterAccess/record.ts";
import { type AgentAddress, type Candidate, readCandidates } from "../../contracts/candidates.ts";
import {
  type MembershipReader,
  membershipReader,
  type NodeOnChain,
} from "../../contracts/membership.ts";
import { membershipCreation } from "../../contracts/membershipCreation.ts";
import { creationGas, fetchQuantity, type Outbox, openOutbox } from "../../contracts/outbox.ts";
import { callGas, lend, mint } from "../../contracts/tokens.ts";
import { optional } from "../../optionalSystems.ts";
import { chooseSpareTokens } from "./spareTokens.ts";

export type SetUpRequest = {
  readonly rpcUrl: string;
  /** The nodes' guest agents. For a new contract, these are the genesis members. */
  readonly agents: readonly AgentAddress[];
  /** The contract of an earlier set-up; `null` deploys one. */
  readonly contract: string | null;
  /** The timeout for reaching the guest agents, and separately for mining the transactions. */
  readonly timeoutMs: number;
};

export type Deployment = {
  readonly chainId: number;
  readonly contract: string;
  readonly contracts: Contracts;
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
  /** The node's state in the contract before the set-up. */
  readonly before: NodeOnChain;
};

export type SetUp = (request: SetUpRequest) => Promise<Deployment>;

export class SetUpError extends Error {
  override readonly name = "SetUpError";
}

/** Enough for years of registrations and votes on a development chain. */
const funds = Value.fromEther("100");
const fundsMin = Value.fromEther("1");
/** Gas of a transfer to a wallet that is not a contract. */
const transferGas = 21_000n;
/** More members than a cluster needs at first, so that members can be added later. */
const membersMax = 64;
const callTimeoutMs = 10_000;
const unregisteredNode: NodeOnChain = { standing: "none", tokenId: 0n };

const ownerFunctions = {
  setAppId: AbiFunction.fromAbi(membershipAbi, "setAppId"),
  addComposeHash: AbiFunction.fromAbi(membershipAbi, "addComposeHash"),
  setAllowAnyDevice: AbiFunction.fromAbi(membershipAbi, "setAllowAnyDevice"),
  transferOwnership: AbiFunction.fromAbi(membershipAbi, "transferOwnership"),
};

/**
 * @throws SetUpError if the contract no longer exists, a transaction fails, or the agents belong to different apps
 * @throws ChainError, EnclaveError if the chain or a guest agent does not respond
 */
export async function setUp(request: SetUpRequest): Promise<Deployment> {
  const { rpcUrl, agents, contract, timeoutMs } = request;
  const rpc = createRpcEndpoint(rpcUrl, 0, callTimeoutMs);
  const [candidates, chainId] = await Promise.all([
    readCandidates(agents, timeoutMs),
    fetchQuantity(rpc, "eth_chainId", []),
  ]);
  const firstCandidate = requireOneApp(candidates);
  const outbox = await openOutbox(rpc);

  const existingContract = contract === null ? null : await requireContract(rpc, contract);
  const address = existingContract ?? (await deploy(outbox, firstCandidate, candidates.length));
  if (existingContract === null) await configure(outbox, address, firstCandidate);
  const reader = existingContract === null ? null : membershipReader(rpc, existingContract);
  const nodes = await Promise.all(candidates.map((candidate) => readNode(reader, candidate)));
  await grantTokens(rpc, outbox, address, nodes, reader);
  for (const node of nodes) await fund(rpc, outbox, node);
  const contracts = await optional.developmentChain?.deployContracts(rpc, address, outbox);
  await outbox.waitUntilMined(timeoutMs);
  return {
    chainId: Number(chainId),
    contract: address,
    contracts: contracts ?? { contract: address },
    appId: firstCandidate.appId,
    nodes,
    deployed: existingContract === null,
  };
}

async function readNode(
  reader: MembershipReader | null,
  { name, wallet }: Candidate,
): Promise<SetUpNode> {
  return {
    name,
    wallet: wallet.toLowerCase(),
    before: (await reader?.node(wallet)) ?? unregisteredNode,
  };
}

function requireOneApp(candidates: readonly Candidate[]): Candidate {
  const [firstCandidate, ...otherCandidates] = candidates;
  if (firstCandidate === undefined) throw new SetUpError("a cluster needs at least one member");
  const mismatch = otherCandidates.find(
    ({ appId, kmsRoot }) => appId !== firstCandidate.appId || kmsRoot !== firstCandidate.kmsRoot,
  );
  if (mismatch === undefined) return firstCandidate;
  throw new SetUpError(
    `${mismatch.name} belongs to another app or KMS than ${firstCandidate.name}: one contract admits one app`,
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

/**
 * Deploys the membership contract. Its address is computed from the nonce, so later transactions need not wait for it
 * to be mined.
 */
async function deploy(
  outbox: Outbox,
  firstCandidate: Candidate,
  genesisSize: number,
): Promise<string> {
  const data = membershipCreation({
    name: "dstack cluster node access",
    symbol: "NODE",
    owner: outbox.from,
    kmsRoot: firstCandidate.kmsRoot as `0x${string}`,
    genesisSize,
    maxMembers: membersMax,
  });
  // An estimate at block 0 is too low, because the contract stores its block, and a zero is cheaper to store.
  const nonce = await outbox.send("deploy the contract", { data, gas: creationGas });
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
  // Agents do not know their own device id, and simulated device ids are meaningless.
  await outbox.send("allow any device", {
    to: address,
    gas: callGas,
    data: AbiFunction.encodeData(setAllowAnyDevice, [true]),
  });
  // The operator remains the owner until a governance vote accepts the transfer.
  const timelock = optional.developmentChain?.computeTimelock(address);
  if (timelock === undefined) return;
  await outbox.send("offer the contract's ownership to the governance", {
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
  const spareTokens =
    reader === null
      ? null
      : await chooseSpareTokens({ rpc, contract, operator: outbox.from, names });
  let lastTokenId = (await reader?.tokenCount()) ?? 0n;
  for (const { name, wallet } of newcomers) {
    const spareTokenId = spareTokens?.get(name);
    if (spareTokenId === undefined) await mint(outbox, contract, name);
    await lend(outbox, contract, { name, wallet, tokenId: spareTokenId ?? ++lastTokenId });
  }
}

async function fund(rpc: Endpoint, outbox: Outbox, node: SetUpNode): Promise<void> {
  const { name, wallet } = node;
  const balance = await fetchQuantity(rpc, "eth_getBalance", [wallet, "latest"]);
  if (balance >= fundsMin) return;
  await outbox.send(`fund ${name}'s wallet`, { to: wallet, value: funds, gas: transferGas });
}
