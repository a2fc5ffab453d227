/**
 * Reads who controls the membership contract, and what it allows.
 *
 * Safety assumes: fewer than `quorum` endpoints give the same false response.
 */
import * as Abi from "ox/Abi";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { readKmsRoots } from "../../../node/src/chain/contract/kmsRoots.ts";
import {
  contractRevision,
  contractVersion,
  listsRevision,
  oneLogRevision,
  recoveryRevision,
} from "../../../node/src/chain/contract/version.ts";
import { createViewCalls } from "../../../node/src/chain/contract/viewCalls.ts";
import { readWithQuorum } from "../../../node/src/chain/endpoints/quorumRead.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { isPlainTimelock } from "../../contracts/plainTimelock.ts";
import type { Address, Bytes32 } from "../../deploymentState/deployment.ts";
import { readAllowlists, readGuardian } from "../../deploymentState/membership.ts";
import { createViemActions, nullIfLacking } from "../../lib/viem.ts";
import { weakImageHashes } from "../../release/osImages.ts";
import { compareWithKms } from "./compareWithKms.ts";
import type { ContractFacts, Controller } from "./facts.ts";

export type ContractQuery = {
  readonly contract: Address;
  /** undefined if the chain's KMS contract is not known. */
  readonly kms: Address | undefined;
  /** Hashes to ask about. */
  readonly composeHashes: readonly Bytes32[];
  readonly osImages: readonly Bytes32[];
};

/** What follows from the contract's revision. */
type Abilities = Pick<ContractFacts, "canRecover" | "anchorGap" | "hasAllComposeHashes">;

const timelockAbi = Abi.from(["function getMinDelay() view returns (uint256)"]);
/** The code of an account that delegates to a contract (EIP-7702). Its key still controls it. */
const delegationPrefix = "0xef0100";

/** @throws ChainError if too few endpoints respond or agree */
export async function readContractFacts(
  endpoints: readonly Endpoint[],
  query: ContractQuery,
  quorum = endpoints.length,
): Promise<ContractFacts> {
  const abilities = await readWithQuorum(endpoints, quorum, {
    query: (rpc) => readAbilities(rpc, query),
    toKey: (result) => JSON.stringify(result),
  });
  const facts = await readWithQuorum(endpoints, quorum, {
    query: (rpc) => readFromEndpoint(rpc, query),
    toKey: (result) => JSON.stringify(result),
  });
  return { ...facts, ...abilities };
}

async function readAbilities(rpc: Endpoint, { contract }: ContractQuery): Promise<Abilities> {
  const revision = await contractRevision(rpc, contract);
  const isVersionOne = revision === 0 && (await contractVersion(rpc, contract)) === 1;
  return {
    ...(revision >= recoveryRevision && { canRecover: true }),
    ...(revision < oneLogRevision && { anchorGap: isVersionOne ? "any-fork" : "race" }),
    hasAllComposeHashes: revision >= listsRevision,
  };
}

async function readFromEndpoint(
  rpc: Endpoint,
  { contract, kms, composeHashes, osImages }: ContractQuery,
): Promise<Omit<ContractFacts, keyof Abilities>> {
  const { readContract } = createViemActions(rpc);
  const membership = { address: contract, abi: membershipAbi };
  const readAddress = async (functionName: "owner" | "pendingOwner" | "kmsRoot") =>
    (await readContract({ ...membership, functionName })).toLowerCase() as Address;
  const listedRoots = await readKmsRoots(createViewCalls(rpc, contract), "latest");
  const roots = (listedRoots?.roots ?? [await readAddress("kmsRoot")]) as readonly Address[];
  const lists = await readAllowlists(rpc, contract, {
    composeHashes,
    devices: [],
    osImages: [...new Set([...osImages, ...weakImageHashes])],
  });
  const pendingOwner = await readController(rpc, await readAddress("pendingOwner"));
  return {
    owner: await readController(rpc, await readAddress("owner")),
    pendingOwner: pendingOwner.kind === "nobody" ? null : pendingOwner,
    guardian: await readGuardian(rpc, contract),
    allowsAnyDevice: lists.allowAnyDevice,
    osImageCount: Number(await readContract({ ...membership, functionName: "osImageCount" })),
    knownOsImages: lists.osImages.filter((hash) => osImages.includes(hash)),
    otherOsImages: lists.osImages.filter((hash) => !osImages.includes(hash)),
    ...(await compareWithKms(rpc, kms, roots)),
    composeHashes: lists.composeHashes,
  };
}

export async function readController(rpc: Endpoint, address: Address): Promise<Controller> {
  if (BigInt(address) === 0n) return { kind: "nobody", address };
  const { getCode, readContract } = createViemActions(rpc);
  const code = await getCode({ address });
  if (code === undefined || code.startsWith(delegationPrefix)) return { kind: "account", address };
  const call = { address, abi: timelockAbi, functionName: "getMinDelay" } as const;
  const delay = await readContract(call).catch(nullIfLacking);
  if (delay === null) return { kind: "contract", address };
  return {
    kind: "timelock",
    address,
    delaySeconds: Number(delay),
    ...(isPlainTimelock(code) && { hasKnownCode: true }),
  };
}
