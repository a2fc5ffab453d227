/** Reads the contract through one endpoint, at one block. */
import { setTimeout as pause } from "node:timers/promises";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import type { Anchor } from "../../consensus/checkpoints/checkpoint.ts";
import type { ContractView } from "../../consensus/state/contractView.ts";
import {
  type BootKey,
  bootKey,
  type Digest,
  type Hash,
  hash,
  type MemberId,
  mandate,
  memberId,
} from "../../consensus/state/ids.ts";
import { createRoster } from "../../consensus/state/roster.ts";
import { decodeResult } from "../../lib/abiDecoding.ts";
import type { Block, ChainView, MemberRecord } from "../../runtime/ports.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import { lagRetryDelaysMs } from "../endpoints/retries.ts";
import { type Endpoint, hexCount, parseResult } from "../endpoints/rpc.ts";
import { unreachable } from "../errors.ts";
import { createBlockCache } from "./blockCache.ts";
import { createRecoveryReader } from "./recoveries.ts";
import { anchorsOneLog } from "./version.ts";
import { createViewCalls, hexSchema } from "./viewCalls.ts";
import { readWorkloads, workloadsContract } from "./workloads.ts";

/** The contract's view without `confirmed`, which cannot be determined from a single block (see confirmation.ts). */
export type UnconfirmedView = Omit<ContractView, "confirmed">;
export type ContractState = Omit<ChainView, "view"> & { readonly view: UnconfirmedView };

export type Snapshot = {
  readonly state: ContractState;
  /** Hash of the previous block, 0x-hex. */
  readonly parentHash: string;
  /** The contract's whole state as text, without the block: equal texts mean equal states. */
  readonly text: string;
  readonly textWithoutAnchor: string;
};

export type ContractReader = {
  /** Reads at the endpoint's newest block, but only if that block has changed. */
  readonly snapshot: () => Promise<Snapshot>;
  /** True if this endpoint's chain has the block of another's snapshot, and the same state there. */
  readonly confirms: (other: Snapshot) => Promise<boolean>;
  /** The last snapshot; null before the first one. */
  readonly latest: () => Snapshot | null;
  /** The `mandateKey` at that block. Fails where the contract is not deployed yet. */
  readonly readMandateAt: (number: bigint) => Promise<string>;
  /** A wallet's registration and token, at the given block. */
  readonly readNode: (wallet: MemberId, block: Block) => Promise<NodeRecord>;
};

export type NodeRecord = {
  readonly standing: (typeof standings)[number];
  /** The token with which the wallet is or was last registered; 0 if none. */
  readonly registeredToken: bigint;
  /** A token with which the wallet can register, or is registered; 0 if none. */
  readonly knownToken: bigint;
};

/** The contract's `NodeStanding`, in the same order. */
const standings = ["none", "genesis", "active", "pending", "left", "revoked"] as const;

const clusterFunction = AbiFunction.fromAbi(membershipAbi, "cluster");
const pendingFunction = AbiFunction.fromAbi(membershipAbi, "pending");
const anchorFunction = AbiFunction.fromAbi(membershipAbi, "latestAnchor");
const ownerFunction = AbiFunction.fromAbi(membershipAbi, "owner");
const nodeOfFunction = AbiFunction.fromAbi(membershipAbi, "nodeOf");
const tokenForFunction = AbiFunction.fromAbi(membershipAbi, "tokenFor");

type Cluster = ReturnType<typeof decodeCluster>;
type ListedMember = Cluster["members"][number];
type ContractResults = {
  readonly cluster: Cluster;
  readonly pending: readonly ListedMember[];
  readonly anchor: Anchor | null;
};

const headerSchema = z.object({
  number: hexCount.transform(BigInt),
  hash: hexSchema,
  parentHash: hexSchema,
  timestamp: hexCount.transform(Number),
});
type Header = z.output<typeof headerSchema>;

/** Every method throws ChainError chain.unreachable, or RpcRefusal. */
export function createContractReader(
  endpoint: Endpoint,
  contract: string,
  digest: Digest,
): ContractReader {
  const { callAt, decodeOrThrow } = createViewCalls(endpoint, contract);
  const snapshots = createBlockCache<Snapshot>();
  const beginRecoveryRead = createRecoveryReader(endpoint, contract);
  let lastSnapshot: Snapshot | null = null;
  let hasOneLog: boolean | null = null;

  async function snapshot(): Promise<Snapshot> {
    const header = await readNewestHeader(endpoint, lastSnapshot?.state.block.number ?? 0n);
    if (lastSnapshot?.state.block.hash === header.hash) return lastSnapshot;
    lastSnapshot = await snapshots(header.hash, "snapshot", () =>
      readSnapshot(toBlock(header), header.parentHash),
    );
    return lastSnapshot;
  }

  async function confirms({ state: { block }, parentHash, text }: Snapshot): Promise<boolean> {
    const own = await readBlock(endpoint, block.number);
    if (own?.hash !== block.hash || own.timestampMs !== block.timestampMs) return false;
    return (await readSnapshot(own, parentHash)).text === text;
  }

  async function addAnchorRule(view: UnconfirmedView): Promise<UnconfirmedView> {
    if (view.anchor === null || view.beginnings.includes(view.anchor.beginning)) return view;
    hasOneLog ??= await anchorsOneLog(endpoint, contract);
    return hasOneLog ? view : { ...view, acceptsTwoLogs: true };
  }

  async function readSnapshot(block: Block, parentHash: string): Promise<Snapshot> {
    const blockSelector = { blockHash: block.hash };
    const readRecovery = beginRecoveryRead(block);
    const [cluster, pending, anchor, owner, workloads] = await Promise.all([
      callAt(clusterFunction, [], blockSelector).then((data) =>
        decodeOrThrow(() => decodeCluster(data)),
      ),
      callAt(pendingFunction, [], blockSelector).then((data) =>
        decodeOrThrow(() => decodePending(data)),
      ),
      callAt(anchorFunction, [], blockSelector).then((data) =>
        decodeOrThrow(() => decodeAnchor(data)),
      ),
      callAt(ownerFunction, [], blockSelector).then((data) =>
        decodeOrThrow(() => decodeOwner(data)),
      ),
      readWorkloads(createViewCalls(endpoint, workloadsContract), contract, blockSelector),
    ]);
    const state = decodeOrThrow(() => toContractState({ cluster, pending, anchor }, digest));
    const view = await addAnchorRule(state.view);
    const recovery = await readRecovery(view);
    const results = [cluster, pending, owner, workloads, recovery];
    const textWithoutAnchor = JSON.stringify(results, (_, value: unknown) =>
      typeof value === "bigint" ? value.toString() : value,
    );
    const recovered = recovery && {
      recovery,
      view: { ...view, recoveries: recovery.number },
    };
    return {
      state: { ...state, view, ...recovered, owner, workloads, block },
      parentHash,
      text: textWithoutAnchor + JSON.stringify([anchor, view.acceptsTwoLogs]),
      textWithoutAnchor,
    };
  }

  async function readMandateAt(number: bigint): Promise<string> {
    const data = await callAt(clusterFunction, [], toBlockTag(number));
    const cluster = decodeOrThrow(() => decodeCluster(data));
    return decodeOrThrow(() =>
      mandateKey(toContractState({ cluster, pending: [], anchor: null }, digest).view),
    );
  }

  async function readNode(wallet: MemberId, block: Block): Promise<NodeRecord> {
    const address = wallet as `0x${string}`;
    const blockSelector = { blockHash: block.hash };
    const [node, token] = await Promise.all([
      callAt(nodeOfFunction, [address], blockSelector),
      callAt(tokenForFunction, [address], blockSelector),
    ]);
    return decodeOrThrow(() => {
      const { standing, tokenId } = decodeResult(nodeOfFunction, node);
      const knownToken = decodeResult(tokenForFunction, token);
      return { standing: parseStanding(standing), registeredToken: tokenId, knownToken };
    });
  }

  return {
    snapshot,
    confirms,
    latest: () => lastSnapshot,
    readMandateAt,
    readNode,
  };
}

/**
 * Returns a key made of a mandate's number and everything that is fixed during the mandate. Two forks of a chain may
 * have different keys for the same number.
 */
export function mandateKey({
  mandate: number,
  leader,
  beginnings,
  roster,
}: UnconfirmedView): string {
  return `${number} ${leader} ${beginnings.at(-1)} ${roster.hash}`;
}

/**
 * @returns null when the endpoint has no such block
 * @throws ChainError chain.unreachable, RpcRefusal
 */
export async function readBlock(endpoint: Endpoint, number: bigint): Promise<Block | null> {
  const header = await readHeader(endpoint, number);
  return header === null ? null : toBlock(header);
}

/** @throws ChainError chain.unreachable, RpcRefusal */
export async function readNewestBlock(endpoint: Endpoint): Promise<Block> {
  return toBlock(await readNewestHeader(endpoint, 0n));
}

/**
 * @param highestSeenNumber the newest block that the endpoint has returned so far. If it now returns an older block, it
 * is called again, to see whether the chain has really been rolled back.
 */
async function readNewestHeader(endpoint: Endpoint, highestSeenNumber: bigint): Promise<Header> {
  let header = await readHeader(endpoint, "latest");
  for (const ms of lagRetryDelaysMs) {
    if (header === null || header.number >= highestSeenNumber) break;
    await pause(ms);
    header = await readHeader(endpoint, "latest");
  }
  if (header === null) throw unreachable(`${endpoint.name} has no newest block`);
  return header;
}

async function readHeader(
  endpoint: Endpoint,
  blockNumber: bigint | "latest",
): Promise<Header | null> {
  const method = "eth_getBlockByNumber";
  const response = await endpoint.call(method, [
    blockNumber === "latest" ? blockNumber : toBlockTag(blockNumber),
    false,
  ]);
  return parseResult(headerSchema.nullable(), response, method);
}

function toBlock({ number, hash, timestamp }: Header): Block {
  return { number, hash, timestampMs: timestamp * 1_000 };
}

export function toBlockTag(number: bigint): string {
  return `0x${number.toString(16)}`;
}

function decodeCluster(data: `0x${string}`) {
  return decodeResult(clusterFunction, data);
}

function decodePending(data: `0x${string}`) {
  return decodeResult(pendingFunction, data);
}

/** Index 0 means that there is no anchor. */
function decodeAnchor(data: `0x${string}`): Anchor | null {
  const { beginning, index, logRoot } = decodeResult(anchorFunction, data);
  if (index === 0n) return null;
  return {
    beginning: parseHash(beginning),
    index: exactNumber(index),
    logRoot: parseHash(logRoot),
  };
}

function decodeOwner(data: `0x${string}`): string {
  return decodeResult(ownerFunction, data).toLowerCase();
}

function toContractState(
  { cluster, anchor, ...listed }: ContractResults,
  digest: Digest,
): Omit<ContractState, "owner" | "workloads" | "block"> {
  const members = cluster.members.map(toMemberRecord);
  const pending = listed.pending.map(toMemberRecord);
  const leader = members.find(({ slot }) => slot === cluster.leader);
  const started = cluster.mandate > 0n;
  if (started && leader === undefined)
    throw new Error("the contract's leader is not among its members");
  // Even if the endpoint forged its response, no wallet may count as two members.
  const wallets = new Set(members.map(({ id }) => id));
  if (wallets.size < members.length) throw new Error("the contract lists a wallet in two slots");
  const view: UnconfirmedView = {
    mandate: mandate(exactNumber(cluster.mandate)),
    leader: started ? (leader?.id ?? null) : null,
    roster: createRoster(members, digest),
    genesisSize: cluster.genesisSize,
    coldMandate: mandate(exactNumber(cluster.coldMandate)),
    beginnings: cluster.beginnings.map(parseHash),
    revoked: members.filter(({ revoked }) => revoked).map(({ id }) => id),
    departing: members.filter(({ departing }) => departing).map(({ id }) => id),
    pending: createRoster(pending, digest).members,
    anchor,
  };
  return { view, members, pending };
}

function toMemberRecord(member: ListedMember): MemberRecord {
  return {
    slot: member.slot,
    tokenId: member.tokenId,
    id: memberId(member.wallet.toLowerCase()),
    instanceId: member.instanceId.slice(2).toLowerCase(),
    bootKey: parseBootKey(member.bootKey),
    endpoint: member.endpoint,
    peerEndpoint: member.peerEndpoint,
    revoked: member.revoked,
    departing: member.departing,
  };
}

function parseStanding(position: number): NodeRecord["standing"] {
  const name = standings[position];
  if (name === undefined) throw new Error(`unknown node standing ${position}`);
  return name;
}

function parseHash(word: string): Hash {
  return hash(word.slice(2).toLowerCase());
}

function parseBootKey(word: string): BootKey {
  return bootKey(word.slice(2).toLowerCase());
}

/** Mandates are uint64 on the chain and numbers here, which are exact only up to 2^53. */
function exactNumber(value: bigint): number {
  const number = Number(value);
  if (!Number.isSafeInteger(number)) throw new Error(`${value} exceeds 2^53`);
  return number;
}
