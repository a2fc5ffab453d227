/**
 * A cluster's voting token, and the contracts through which its holders govern. All addresses are derived from the
 * membership contract's address and from the account that gets the tokens.
 */
import * as AbiConstructor from "ox/AbiConstructor";
import * as AbiFunction from "ox/AbiFunction";
import * as ContractAddress from "ox/ContractAddress";
import * as Hex from "ox/Hex";
import * as Value from "ox/Value";
import { type Endpoint, hexText, parseResult } from "../../../node/src/chain/endpoints/rpc.ts";
import { decodeResult } from "../../../node/src/lib/abiDecoding.ts";
import { type Creation, encodeCreation } from "../../contracts/factory.ts";
import { developmentAccount } from "../../contracts/outbox.ts";
import { type Build, currentBuild, findDeployedBuild, type VoteTiming } from "./builds/build.ts";
import { clusterTokenAbi } from "./governance.abi.ts";
import { clusterGovernanceAbi } from "./governance.bytecode.ts";
import { readVersion } from "./version.ts";

type Address = `0x${string}`;
export type GovernanceContract = Creation & { readonly kind: "token" | "governance" };

/** The voting delay, voting period and timelock delay of newly created governance contracts. */
export const { pace } = currentBuild.votes;

/**
 * Returns the token and the governance contract, in the order in which to create them.
 * @param founder gets all tokens, and is the first guardian
 */
export function governanceCreations(
  membership: string,
  founder: string,
  { votingDelay, votingPeriod, delay }: VoteTiming = pace,
  { bytecode, parameters, votes }: Build = currentBuild,
): readonly [GovernanceContract, GovernanceContract] {
  const salt = Hex.padLeft(membership.toLowerCase() as Hex.Hex, 32);
  const guardian = founder.toLowerCase() as Address;
  const token = AbiConstructor.encode(AbiConstructor.fromAbi(clusterTokenAbi), {
    bytecode: bytecode.clusterToken,
    args: ["dstack cluster", "CLUSTER", guardian, Value.fromEther(String(votes.supply))],
  });
  const tokenCreation = encodeCreation(token, salt);
  const governorSettings = {
    votingDelay,
    votingPeriod,
    proposalThreshold: Value.fromEther(String(votes.proposalThreshold)),
    quorumPercent: BigInt(votes.quorumPercent),
    guardian,
  };
  const limits = Object.entries(parameters).map(([name, { value, least, most }]) => ({
    name,
    its: { value: BigInt(value), least: BigInt(least), most: BigInt(most) },
  }));
  const governance = AbiConstructor.encode(AbiConstructor.fromAbi(clusterGovernanceAbi), {
    bytecode: bytecode.clusterGovernance,
    args: [tokenCreation.address, BigInt(delay), governorSettings, limits],
  });
  return [
    { kind: "token", ...tokenCreation },
    { kind: "governance", ...encodeCreation(governance, salt) },
  ];
}

/**
 * Finds the governance contracts for this founder's tokens. If they do not exist yet, returns the contracts to create.
 */
export async function findGovernance(
  rpc: Endpoint,
  membership: string,
  founder: string,
): Promise<readonly [GovernanceContract, GovernanceContract]> {
  const getCreations = (build: Build) =>
    governanceCreations(membership, founder, build.votes.pace, build);
  return getCreations(await findDeployedBuild(rpc, (build) => getCreations(build)[1]));
}

/** Finds the governance contracts that were created when this development chain was set up. */
export async function findDevelopmentContracts(rpc: Endpoint, membership: string) {
  return developmentCreations(
    membership,
    await findDeployedBuild(rpc, (build) => developmentCreations(membership, build)[1]),
  );
}

export async function findDevelopmentGovernance(
  rpc: Endpoint,
  membership: string,
): Promise<Address> {
  const [, { address }] = await findDevelopmentContracts(rpc, membership);
  return address;
}

/** The governance contract that the current build creates on a new development chain. */
export function developmentGovernanceCreation(membership: string): GovernanceContract {
  return developmentCreations(membership, currentBuild)[1];
}

function developmentCreations(membership: string, build: Build) {
  return governanceCreations(membership, developmentAccount, build.votes.developmentPace, build);
}

/** The timelock is the first contract that the governance contract creates, so the nonce is 1. */
export function computeTimelockAddress(governance: Address): Address {
  return ContractAddress.fromCreate({ from: governance, nonce: 1n }).toLowerCase() as Address;
}

/** @param recorded the governance's address, if it is known */
export function computeVoteContracts(membership: string, founder: string, recorded?: Address) {
  const governance = recorded ?? governanceCreations(membership, founder)[1].address;
  return { governance, timelock: computeTimelockAddress(governance) };
}

const getters = {
  clustertoken: AbiFunction.fromAbi(clusterGovernanceAbi, "TOKEN"),
  staking: AbiFunction.fromAbi(clusterGovernanceAbi, "STAKING"),
  governor: AbiFunction.fromAbi(clusterGovernanceAbi, "GOVERNOR"),
  clusterparams: AbiFunction.fromAbi(clusterGovernanceAbi, "PARAMS"),
  timelock: AbiFunction.fromAbi(clusterGovernanceAbi, "TIMELOCK"),
};
export type GovernanceAddresses = Readonly<Record<keyof typeof getters, Address>>;

/** @throws Error if there is no `ClusterGovernance` at the address, or if a later release created it */
export async function readGovernanceAddresses(
  rpc: Endpoint,
  governance: string,
): Promise<GovernanceAddresses> {
  // The governance contract creates the other contracts, so they have its version.
  await readVersion(rpc, governance, "ClusterGovernance");
  const addressEntries = Object.entries(getters).map(async ([name, getter]) => {
    const call = { to: governance, data: AbiFunction.encodeData(getter) };
    const response = parseResult(hexText, await rpc.call("eth_call", [call, "latest"]), name);
    if (response === "0x") throw new Error(`there is no ClusterGovernance at ${governance}`);
    const contractAddress = decodeResult(getter, response as Hex.Hex);
    return [name, contractAddress.toLowerCase()] as const;
  });
  return Object.fromEntries(await Promise.all(addressEntries)) as GovernanceAddresses;
}
