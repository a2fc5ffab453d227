/** Reads the contract's records of nodes and their tokens, at one block. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { z } from "zod";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { readRecoveries } from "../../node/src/chain/contract/recoveries.ts";
import { contractVersion } from "../../node/src/chain/contract/version.ts";
import { type Endpoint, parseResult } from "../../node/src/chain/endpoints/rpc.ts";
import { decodeResult } from "../../node/src/lib/abiDecoding.ts";
import { fetchQuantity } from "./outbox.ts";

export type RegisteredNode = {
  readonly slot: number;
  readonly tokenId: bigint;
  /** Lower case. */
  readonly wallet: string;
  /** The URL at which clients reach the node. */
  readonly endpoint: string;
  readonly departing: boolean;
  readonly revoked: boolean;
};

export type Membership = {
  readonly mandate: number;
  /** `members` and `pending` are both sorted by slot, in ascending order. */
  readonly members: readonly RegisteredNode[];
  readonly pending: readonly RegisteredNode[];
};

/** The values of the contract's `NodeStanding` enum, in the same order. */
const standings = ["none", "genesis", "active", "pending", "left", "revoked"] as const;
export type NodeStanding = (typeof standings)[number];

export type NodeOnChain = {
  readonly standing: NodeStanding;
  /** The token with which the node is registered, or else one with which it may register; 0 if there is neither. */
  readonly tokenId: bigint;
};

export type Token = {
  readonly id: bigint;
  readonly holder: string;
  /** The wallet that may register with this token. It is the holder's wallet unless the token was lent. */
  readonly wallet: string;
  readonly revoked: boolean;
};

/** Reads one contract. Every method throws ChainError, or RpcRefusal. */
export type MembershipReader = {
  membership(): Promise<Membership>;
  node(wallet: string): Promise<NodeOnChain>;
  /** The number of tokens. Their ids count from 1. */
  tokenCount(): Promise<bigint>;
  token(id: bigint): Promise<Token>;
  /**
   * Returns the ids of the holder's tokens that are neither void nor lent to a node: at most the newest `countMax` ids, in
   * ascending order.
   */
  spareTokens(holder: string, countMax: number): Promise<readonly bigint[]>;
  /** The owner's address, in lower case. */
  owner(): Promise<string>;
};

const functions = {
  cluster: AbiFunction.fromAbi(membershipAbi, "cluster"),
  pending: AbiFunction.fromAbi(membershipAbi, "pending"),
  nodeOf: AbiFunction.fromAbi(membershipAbi, "nodeOf"),
  tokenFor: AbiFunction.fromAbi(membershipAbi, "tokenFor"),
  totalMinted: AbiFunction.fromAbi(membershipAbi, "totalMinted"),
  ownerOf: AbiFunction.fromAbi(membershipAbi, "ownerOf"),
  nodeWalletOf: AbiFunction.fromAbi(membershipAbi, "nodeWalletOf"),
  isRevoked: AbiFunction.fromAbi(membershipAbi, "isRevoked"),
  owner: AbiFunction.fromAbi(membershipAbi, "owner"),
};

type ListedMember = ReturnType<typeof decodePending>[number];

/** Maximum number of tokens that are read concurrently. There may be thousands, and each read takes a connection. */
const concurrentReadsMax = 32;

const bytesSchema = z.templateLiteral(["0x", z.string().regex(/^[0-9a-f]*$/)]);

export function membershipReader(rpc: Endpoint, contract: string): MembershipReader {
  /** Pins a block number, so that several calls see the same state. */
  const fetchBlockNumber = async () =>
    Hex.fromNumber(await fetchQuantity(rpc, "eth_blockNumber", []));
  let version: Promise<number> | null = null;
  const callContract = async (data: string, block: string) => {
    version ??= contractVersion(rpc, contract).catch((error: unknown) => {
      version = null;
      throw error;
    });
    await version;
    return parseResult(
      bytesSchema,
      await rpc.call("eth_call", [{ to: contract, data }, block]),
      "eth_call of the membership contract",
    );
  };
  const callerAt =
    (block: string): ContractCall =>
    (data) =>
      callContract(data, block);
  return {
    async membership() {
      const block = await fetchBlockNumber();
      const [cluster, pending] = await Promise.all([
        callContract(AbiFunction.encodeData(functions.cluster), block),
        callContract(AbiFunction.encodeData(functions.pending), block),
      ]);
      const { mandate, members } = decodeResult(functions.cluster, cluster);
      return {
        mandate: Number(mandate),
        members: members.map(toRegisteredNode),
        pending: decodePending(pending).map(toRegisteredNode),
      };
    },
    async node(wallet) {
      const [block, account] = [await fetchBlockNumber(), wallet as `0x${string}`];
      const [nodeOf, tokenFor] = await Promise.all([
        callContract(AbiFunction.encodeData(functions.nodeOf, [account]), block),
        callContract(AbiFunction.encodeData(functions.tokenFor, [account]), block),
      ]);
      const { standing } = decodeResult(functions.nodeOf, nodeOf);
      return {
        standing: standings[standing] ?? "none",
        tokenId: decodeResult(functions.tokenFor, tokenFor),
      };
    },
    tokenCount: async () => await readTokenCount(callerAt(await fetchBlockNumber())),
    token: async (id) => await readToken(id, callerAt(await fetchBlockNumber())),
    async spareTokens(holder, countMax) {
      const callAtBlock = callerAt(await fetchBlockNumber());
      // The contract itself searches all tokens. If the holder has none, this takes one call instead of thousands.
      const data = AbiFunction.encodeData(functions.tokenFor, [holder as `0x${string}`]);
      if (decodeResult(functions.tokenFor, await callAtBlock(data)) === 0n) return [];
      const voidCount = (await readRecoveries(rpc, contract)).at(-1)?.lastTokenId ?? 0;
      const spareIds: bigint[] = [];
      let uncheckedCount = Number(await readTokenCount(callAtBlock));
      while (uncheckedCount > voidCount && spareIds.length < countMax) {
        const ids = Array.from(
          { length: Math.min(uncheckedCount - voidCount, concurrentReadsMax) },
          (_, index) => BigInt(uncheckedCount - index),
        );
        const areSpare = await Promise.all(ids.map((id) => isSpareToken(id, holder, callAtBlock)));
        spareIds.push(...ids.filter((_, index) => areSpare[index]));
        uncheckedCount -= ids.length;
      }
      return spareIds.slice(0, countMax).reverse();
    },
    async owner() {
      const response = await callContract(
        AbiFunction.encodeData(functions.owner),
        await fetchBlockNumber(),
      );
      return decodeResult(functions.owner, response).toLowerCase();
    },
  };
}

/** Calls the contract, always at the same block. */
type ContractCall = (data: `0x${string}`) => Promise<`0x${string}`>;

async function readTokenCount(callContract: ContractCall): Promise<bigint> {
  const { totalMinted } = functions;
  return decodeResult(totalMinted, await callContract(AbiFunction.encodeData(totalMinted)));
}

async function isSpareToken(
  id: bigint,
  holder: string,
  callContract: ContractCall,
): Promise<boolean> {
  const { nodeWalletOf } = functions;
  const wallet = decodeResult(
    nodeWalletOf,
    await callContract(AbiFunction.encodeData(nodeWalletOf, [id])),
  );
  if (wallet.toLowerCase() !== holder) return false;
  // The wallet may only have borrowed the token.
  const token = await readToken(id, callContract);
  return token.holder === holder && !token.revoked;
}

async function readToken(id: bigint, callContract: ContractCall): Promise<Token> {
  const { ownerOf, nodeWalletOf, isRevoked } = functions;
  const [holder, wallet, revoked] = await Promise.all([
    callContract(AbiFunction.encodeData(ownerOf, [id])),
    callContract(AbiFunction.encodeData(nodeWalletOf, [id])),
    callContract(AbiFunction.encodeData(isRevoked, [id])),
  ]);
  return {
    id,
    holder: decodeResult(ownerOf, holder).toLowerCase(),
    wallet: decodeResult(nodeWalletOf, wallet).toLowerCase(),
    revoked: decodeResult(isRevoked, revoked),
  };
}

function decodePending(response: `0x${string}`) {
  return decodeResult(functions.pending, response);
}

function toRegisteredNode(member: ListedMember): RegisteredNode {
  const { slot, tokenId, endpoint, departing, revoked } = member;
  return { slot, tokenId, wallet: member.wallet.toLowerCase(), endpoint, departing, revoked };
}
