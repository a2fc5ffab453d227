/** Reads the contract's records of nodes and their tokens, at one block. */
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { z } from "zod";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { contractVersion } from "../../node/src/chain/contract/version.ts";
import { answerAs, type Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { hexAnswer } from "./outbox.ts";

export type Seat = {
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
  /** Both are in ascending order of slots. */
  readonly members: readonly Seat[];
  readonly pending: readonly Seat[];
};

/** The contract's `NodeStanding`, in its order. */
const standings = ["none", "genesis", "active", "pending", "left", "revoked"] as const;
export type NodeStanding = (typeof standings)[number];

export type NodeOnChain = {
  readonly standing: NodeStanding;
  /** The token with which the node is registered, or else one with which it may register; 0: none. */
  readonly tokenId: bigint;
};

export type Token = {
  readonly id: bigint;
  readonly holder: string;
  /** The wallet that may register with it: the holder's, unless the token was lent. */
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
  /** Ids of the tokens that the holder can lend, as nobody has them: the newest `countMax`, ascending. */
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

/** Tokens that are read at once: there may be thousands, and each takes a connection. */
const atOnceMax = 32;

const bytesSchema = z.templateLiteral(["0x", z.string().regex(/^[0-9a-f]*$/)]);

export function membershipReader(rpc: Endpoint, contract: string): MembershipReader {
  /** Fixes a block's number, so that several answers show one moment. */
  const at = async () => Hex.fromNumber(await hexAnswer(rpc, "eth_blockNumber", []));
  let version: Promise<number> | null = null;
  const ask = async (data: string, block: string) => {
    version ??= contractVersion(rpc, contract).catch((error: unknown) => {
      version = null;
      throw error;
    });
    await version;
    return answerAs(
      bytesSchema,
      await rpc.call("eth_call", [{ to: contract, data }, block]),
      "eth_call of the membership contract",
    );
  };
  const asking =
    (block: string): Ask =>
    (data) =>
      ask(data, block);
  return {
    async membership() {
      const block = await at();
      const [cluster, pending] = await Promise.all([
        ask(AbiFunction.encodeData(functions.cluster), block),
        ask(AbiFunction.encodeData(functions.pending), block),
      ]);
      const { mandate, members } = AbiFunction.decodeResult(functions.cluster, cluster);
      return {
        mandate: Number(mandate),
        members: members.map(seatOf),
        pending: decodePending(pending).map(seatOf),
      };
    },
    async node(wallet) {
      const [block, account] = [await at(), wallet as `0x${string}`];
      const [nodeOf, tokenFor] = await Promise.all([
        ask(AbiFunction.encodeData(functions.nodeOf, [account]), block),
        ask(AbiFunction.encodeData(functions.tokenFor, [account]), block),
      ]);
      const { standing } = AbiFunction.decodeResult(functions.nodeOf, nodeOf);
      return {
        standing: standings[standing] ?? "none",
        tokenId: AbiFunction.decodeResult(functions.tokenFor, tokenFor),
      };
    },
    tokenCount: async () => await countAt(asking(await at())),
    token: async (id) => await tokenAt(id, asking(await at())),
    async spareTokens(holder, countMax) {
      const askNow = asking(await at());
      // The contract itself searches all tokens. If the holder has none, this takes one answer instead of thousands.
      const data = AbiFunction.encodeData(functions.tokenFor, [holder as `0x${string}`]);
      if (AbiFunction.decodeResult(functions.tokenFor, await askNow(data)) === 0n) return [];
      const found: bigint[] = [];
      let left = Number(await countAt(askNow));
      while (left > 0 && found.length < countMax) {
        const ids = Array.from({ length: Math.min(left, atOnceMax) }, (_, at) => BigInt(left - at));
        const areSpare = await Promise.all(ids.map((id) => isSpareAt(id, holder, askNow)));
        found.push(...ids.filter((_, at) => areSpare[at]));
        left -= ids.length;
      }
      return found.slice(0, countMax).reverse();
    },
    async owner() {
      const answer = await ask(AbiFunction.encodeData(functions.owner), await at());
      return AbiFunction.decodeResult(functions.owner, answer).toLowerCase();
    },
  };
}

/** Calls the contract, always at the same block. */
type Ask = (data: `0x${string}`) => Promise<`0x${string}`>;

async function countAt(ask: Ask): Promise<bigint> {
  const { totalMinted } = functions;
  return AbiFunction.decodeResult(totalMinted, await ask(AbiFunction.encodeData(totalMinted)));
}

async function isSpareAt(id: bigint, holder: string, ask: Ask): Promise<boolean> {
  const { nodeWalletOf } = functions;
  const wallet = AbiFunction.decodeResult(
    nodeWalletOf,
    await ask(AbiFunction.encodeData(nodeWalletOf, [id])),
  );
  if (wallet.toLowerCase() !== holder) return false;
  // The wallet may only have borrowed the token.
  const token = await tokenAt(id, ask);
  return token.holder === holder && !token.revoked;
}

async function tokenAt(id: bigint, ask: Ask): Promise<Token> {
  const { ownerOf, nodeWalletOf, isRevoked } = functions;
  const [holder, wallet, revoked] = await Promise.all([
    ask(AbiFunction.encodeData(ownerOf, [id])),
    ask(AbiFunction.encodeData(nodeWalletOf, [id])),
    ask(AbiFunction.encodeData(isRevoked, [id])),
  ]);
  return {
    id,
    holder: AbiFunction.decodeResult(ownerOf, holder).toLowerCase(),
    wallet: AbiFunction.decodeResult(nodeWalletOf, wallet).toLowerCase(),
    revoked: AbiFunction.decodeResult(isRevoked, revoked),
  };
}

function decodePending(answer: `0x${string}`) {
  return AbiFunction.decodeResult(functions.pending, answer);
}

function seatOf(member: ListedMember): Seat {
  const { slot, tokenId, endpoint, departing, revoked } = member;
  return { slot, tokenId, wallet: member.wallet.toLowerCase(), endpoint, departing, revoked };
}
