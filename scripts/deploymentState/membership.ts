/** Reads the parts of the membership contract's state that a deployment depends on. */

import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { readKmsRoots } from "../../node/src/chain/contract/kmsRoots.ts";
import { readRecoveries } from "../../node/src/chain/contract/recoveries.ts";
import { contractRevision, listsRevision } from "../../node/src/chain/contract/version.ts";
import { createViewCalls } from "../../node/src/chain/contract/viewCalls.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { DeclaredRecovery } from "../../node/src/stateMachine/backup/recovery.ts";
import { membershipReader, type NodeOnChain, type Token } from "../contracts/membership.ts";
import type { NamedToken } from "../contracts/namedTokens.ts";
import { createViemActions, nullIfLacking } from "../lib/viem.ts";
import type { Address, Bytes32, Deployment } from "./deployment.ts";

export type Allowlists = {
  readonly composeHashes: readonly Bytes32[];
  readonly allowAnyDevice: boolean;
  readonly devices: readonly Bytes32[];
  /** Whether the list of OS images is enforced. If no image is listed, any image may run. */
  readonly restrictsOsImages: boolean;
  readonly osImages: readonly Bytes32[];
};

/** Before revision 3 of the contract, the allowlists contain only the entries that were in the query. */
export type Membership = Allowlists & {
  readonly owner: Address;
  /** The account that ownership was offered to; zero: none. */
  readonly pendingOwner: Address;
  readonly kmsRoot: Address;
  /** All allowed roots, oldest first; null if the contract cannot allow further ones. */
  readonly kmsRoots: readonly Address[] | null;
  /** Whether the owner has ever replaced the root that the shared secrets come from. */
  readonly hasRotated: boolean;
  readonly appId: Address;
  /** 0: the cluster has not started, or not since `recovery`. */
  readonly mandate: number;
  /** The newest one, if any was declared. */
  readonly recovery?: DeclaredRecovery;
  /** The number of tokens. Their ids count from 1. */
  readonly tokenCount: bigint;
  /** The tokens of the nodes that were in the query. */
  readonly tokens: readonly Token[];
  /** The tokens of the folder's invitations, if it has any. Void ones are left out. */
  readonly invitedTokens?: readonly NamedToken[];
  /** By wallet. */
  readonly nodes: ReadonlyMap<Address, NodeOnChain>;
  /** Wallets of the registered nodes whose removal nobody has requested. */
  readonly remainingWallets: readonly string[];
  /** The members that count for the quorum; absent for a new contract. */
  readonly memberCount?: number;
};

/** The entries to read. */
export type MembershipQuery = {
  readonly composeHashes: readonly Bytes32[];
  readonly devices: readonly Bytes32[];
  readonly osImages: readonly Bytes32[];
  readonly wallets: readonly Address[];
};

export type BlockTag = "latest" | "finalized";

/** The name of the contract's getter for each allowlist. */
const allowlistGetters = {
  composeHashes: "allowedComposeHashes",
  devices: "allowedDeviceIds",
  osImages: "allowedOsImages",
} as const;

/** @throws ChainError, RpcRefusal */
export async function readMembership(
  rpc: Endpoint,
  contract: Address,
  query: MembershipQuery,
): Promise<Membership> {
  const readAddress = async (functionName: "owner" | "pendingOwner" | "kmsRoot" | "appId") => {
    const read = { address: contract, abi: membershipAbi, functionName };
    return (await createViemActions(rpc).readContract(read)).toLowerCase() as Address;
  };

  const reader = membershipReader(rpc, contract);
  const { mandate, members, pending } = await reader.membership();
  const nodes = await Promise.all(
    query.wallets.map(async (wallet) => [wallet, await reader.node(wallet)] as const),
  );
  const kmsRoots = await readKmsRoots(createViewCalls(rpc, contract), "latest");
  const ids = nodes.map(([, { tokenId }]) => tokenId).filter((id) => id !== 0n);
  const recovery = (await readRecoveries(rpc, contract)).at(-1);
  return {
    mandate,
    ...(recovery && { recovery }),
    owner: await readAddress("owner"),
    kmsRoot: await readAddress("kmsRoot"),
    kmsRoots: (kmsRoots?.roots.map(String) as Address[] | undefined) ?? null,
    hasRotated: (kmsRoots?.generation ?? 0) > 0,
    pendingOwner: await readAddress("pendingOwner"),
    appId: await readAddress("appId"),
    ...(await readAllowlists(rpc, contract, query)),
    tokenCount: await reader.tokenCount(),
    tokens: await Promise.all(ids.map((id) => reader.token(id))),
    nodes: new Map(nodes),
    memberCount: members.length,
    remainingWallets: [...members, ...pending]
      .filter(({ departing, revoked }) => !departing && !revoked)
      .map(({ wallet }) => wallet),
  };
}

/**
 * @returns all entries of each allowlist, in no order; null if the contract is too old to list them
 * @throws ChainError, RpcRefusal
 */
export async function listAllowedEntries(
  rpc: Endpoint,
  contract: Address,
  blockTag: BlockTag = "latest",
): Promise<Pick<Allowlists, keyof typeof allowlistGetters> | null> {
  if ((await contractRevision(rpc, contract)) < listsRevision) return null;
  const read = {
    address: contract,
    abi: membershipAbi,
    functionName: "allowLists",
    blockTag,
  } as const;
  const [composeHashes, devices, osImages] = await createViemActions(rpc).readContract(read);
  return { composeHashes, devices, osImages };
}

/**
 * Each list has the allowed entries of the query, and then all others that the contract lists. Those are sorted, because
 * the id of a timelock's operation depends on the order of its calls.
 *
 * @throws ChainError, RpcRefusal
 */
export async function readAllowlists(
  rpc: Endpoint,
  contract: Address,
  query: Pick<MembershipQuery, keyof typeof allowlistGetters>,
  blockTag: BlockTag = "latest",
): Promise<Allowlists> {
  const { readContract } = createViemActions(rpc);
  const readOptions = { address: contract, abi: membershipAbi, blockTag };
  const listed = await listAllowedEntries(rpc, contract, blockTag);
  const filterAllowed = async (list: keyof typeof allowlistGetters) => {
    if (listed !== null) {
      const known = query[list].filter((entry) => listed[list].includes(entry));
      return [...new Set([...known, ...listed[list].toSorted()])];
    }
    const results = await Promise.all(
      query[list].map((entry) =>
        readContract({ ...readOptions, functionName: allowlistGetters[list], args: [entry] }),
      ),
    );
    return query[list].filter((_, index) => results[index]);
  };
  return {
    allowAnyDevice: await readContract({ ...readOptions, functionName: "allowAnyDevice" }),
    restrictsOsImages: (await readContract({ ...readOptions, functionName: "osImageCount" })) > 0n,
    composeHashes: await filterAllowed("composeHashes"),
    devices: await filterAllowed("devices"),
    osImages: await filterAllowed("osImages"),
  };
}

/** Whether a registered node is neither the folder's, now or formerly, nor that of an invited holder. */
export function hasUnknownNodes(
  { members, lost }: Pick<Deployment, "members" | "lost">,
  { remainingWallets, invitedTokens = [] }: Membership,
): boolean {
  const known = [...Object.values(members), ...lost, ...invitedTokens.map(({ wallet }) => wallet)];
  return remainingWallets.some((wallet) => !known.includes(wallet));
}

/** The state of a contract that is about to be deployed. */
export function newMembership(owner: Address, kmsRoot: Address, contract: Address): Membership {
  return {
    owner,
    kmsRoot,
    kmsRoots: [kmsRoot],
    hasRotated: false,
    appId: contract,
    mandate: 0,
    pendingOwner: `0x${"0".repeat(40)}`,
    allowAnyDevice: false,
    restrictsOsImages: false,
    composeHashes: [],
    devices: [],
    osImages: [],
    remainingWallets: [],
    tokenCount: 0n,
    tokens: [],
    nodes: new Map(),
  };
}

/**
 * @returns null if there is none, also if the contract is too old to have one
 * @throws ChainError, RpcRefusal
 */
export async function readGuardian(rpc: Endpoint, contract: Address): Promise<Address | null> {
  const read = { address: contract, abi: membershipAbi, functionName: "guardian" } as const;
  const guardian = await createViemActions(rpc).readContract(read).catch(nullIfLacking);
  return guardian === null || BigInt(guardian) === 0n ? null : (guardian.toLowerCase() as Address);
}
