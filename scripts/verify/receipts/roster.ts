/**
 * The contract's roster, which receipts are checked against. It is read from the chain, or from a
 * file that an earlier run saved.
 */

import { writeFile } from "node:fs/promises";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { readRecoveries } from "../../../node/src/chain/contract/recoveries.ts";
import { contractVersion } from "../../../node/src/chain/contract/version.ts";
import { type BlockSelector, createViewCalls } from "../../../node/src/chain/contract/viewCalls.ts";
import { readWithQuorum } from "../../../node/src/chain/endpoints/quorumRead.ts";
import {
  type Endpoint,
  hexNumber,
  hexText,
  parseResult,
} from "../../../node/src/chain/endpoints/rpc.ts";
import { noHash } from "../../../node/src/consensus/state/ids.ts";
import { decodeResult } from "../../../node/src/lib/abiDecoding.ts";
import { readText } from "../../../node/src/lib/textFile.ts";
import { readJson } from "../../lib/readJson.ts";

const address = z.templateLiteral(["0x", z.string().regex(/^[0-9a-f]{40}$/)]);
const word = z.templateLiteral(["0x", z.string().regex(/^[0-9a-f]{64}$/)]);
const count = z.number().int().nonnegative();

const fields = {
  chainId: count,
  contract: address,
  /** The block at which the roster was read. */
  block: z.strictObject({ number: count, hash: z.string() }),
  mandate: count,
  /** The contract's newest beginning: that of the last cold start, or of the genesis. */
  beginning: word,
  members: z
    .array(
      z.strictObject({
        slot: z.number().int().min(0).max(255),
        wallet: address,
        revoked: z.boolean(),
      }),
    )
    .readonly(),
};

const laterFields = {
  /** Members sign for contracts of this version. */
  contractVersion: z.number().int().min(2),
  ...fields,
  /** The contract's beginnings before the newest one, oldest first. */
  formerBeginnings: z.array(word).readonly(),
};

const recoverySchema = z.strictObject({
  number: count,
  /** The checkpoint of the backup that it went back to. */
  checkpoint: z.strictObject({
    beginning: word,
    index: z.number(),
    logRoot: word,
    stateHash: word,
  }),
  /** The cluster that it ended. */
  abandoned: z.strictObject({ mandate: count, beginnings: z.array(word), members: fields.members }),
});

const rosterSchema = z.discriminatedUnion("format", [
  /** The roster of a version 1 contract. */
  z.strictObject({ format: z.literal(1), ...fields }),
  z.strictObject({ format: z.literal(2), ...laterFields }),
  /** Only for a contract with recoveries, which are listed oldest first. */
  z.strictObject({
    format: z.literal(3),
    ...laterFields,
    recoveries: z.array(recoverySchema).readonly(),
  }),
]);

export type SavedRoster = Readonly<z.infer<typeof rosterSchema>>;
export type SavedRecovery = Readonly<z.infer<typeof recoverySchema>>;

const blockSchema = z.object({ number: hexNumber, hash: hexText });
const clusterFunction = AbiFunction.fromAbi(membershipAbi, "cluster");
const abandonedFunction = AbiFunction.fromAbi(membershipAbi, "abandonedCluster");
const nodeOfFunction = AbiFunction.fromAbi(membershipAbi, "nodeOf");
/** In the contract's `NodeStanding`. */
const revokedStanding = 5;

/**
 * @param blockNumber the latest block if not given
 * @throws Error when the chain does not respond, or there is no membership contract at the address
 */
export async function readRoster(
  rpc: Endpoint,
  contract: string,
  blockNumber?: number,
): Promise<SavedRoster> {
  const method = "eth_getBlockByNumber";
  const [chainId, block] = await Promise.all([
    rpc.call("eth_chainId", []).then((response) => parseResult(hexNumber, response, "eth_chainId")),
    rpc
      .call(method, [blockNumber === undefined ? "latest" : `0x${blockNumber.toString(16)}`, false])
      .then((response) => parseResult(blockSchema, response, method)),
  ]);
  const version = await contractVersion(rpc, contract);
  const data = AbiFunction.encodeData(clusterFunction);
  const blockReference = { blockHash: block.hash };
  const response = parseResult(
    hexText,
    await rpc.call("eth_call", [{ to: contract, data }, blockReference]),
    "eth_call",
  );
  const { mandate, beginnings, members } = decodeResult(clusterFunction, response as `0x${string}`);
  const roster = toSavedRoster({
    chainId: Number(chainId),
    contract: lowerCase(contract),
    contractVersion: version,
    block: { number: Number(block.number), hash: block.hash },
    mandate: Number(mandate),
    beginnings: beginnings.map(lowerCase),
    members: members.map(toSavedMember),
  });
  if (roster.format === 1) return roster;
  const recoveries = await readSavedRecoveries(rpc, contract, blockReference);
  return recoveries.length === 0 ? roster : { ...roster, format: 3, recoveries };
}

/** @throws ChainError unless all endpoints report the same roster at that block */
export function readAgreedRoster(
  endpoints: readonly Endpoint[],
  contract: string,
  blockNumber: number,
): Promise<SavedRoster> {
  return readWithQuorum(endpoints, endpoints.length, {
    query: (rpc) => readRoster(rpc, contract, blockNumber),
    toKey: (roster) => JSON.stringify(roster),
  });
}

async function readSavedRecoveries(
  rpc: Endpoint,
  contract: string,
  block: BlockSelector,
): Promise<readonly SavedRecovery[]> {
  const { callAt, decodeOrThrow } = createViewCalls(rpc, contract);
  const recoveries: SavedRecovery[] = [];
  for (const { number, checkpoint, lastMandate } of await readRecoveries(rpc, contract, block)) {
    const data = await callAt(abandonedFunction, [BigInt(number)], block);
    const [beginnings, members] = decodeOrThrow(() => decodeResult(abandonedFunction, data));
    const abandoned = {
      mandate: lastMandate,
      beginnings,
      members: await readRevocations(rpc, contract, members, block),
    };
    recoveries.push(recoverySchema.parse({ number, checkpoint, abandoned }));
  }
  return recoveries;
}

/**
 * The roster forgets a member that has left. But if its key has leaked, the owner can still revoke its token, even a void one.
 *
 * @returns the former members, each marked as revoked if it is so at this block
 */
export function readRevocations(
  rpc: Endpoint,
  contract: string,
  members: SavedRoster["members"],
  block: BlockSelector,
): Promise<SavedRoster["members"]> {
  const { callAt, decodeOrThrow } = createViewCalls(rpc, contract);
  return Promise.all(
    members.map(async (member) => {
      const data = await callAt(nodeOfFunction, [member.wallet], block);
      const { standing } = decodeOrThrow(() => decodeResult(nodeOfFunction, data));
      return toSavedMember({ ...member, revoked: member.revoked || standing === revokedStanding });
    }),
  );
}

function toSavedMember({ slot, wallet, revoked }: SavedRoster["members"][number]) {
  return { slot, wallet: lowerCase(wallet), revoked };
}

/** Uses the file format for the contract's version. */
export function toSavedRoster({
  contractVersion,
  beginnings,
  ...roster
}: Omit<SavedRoster, "format" | "beginning"> & {
  readonly contractVersion: number;
  /** Oldest first. */
  readonly beginnings: SavedRoster["beginning"][];
}): SavedRoster {
  const beginning = beginnings.at(-1) ?? (`0x${noHash}` as const);
  if (contractVersion === 1) return { format: 1, ...roster, beginning };
  const formerBeginnings = beginnings.slice(0, -1);
  return { format: 2, contractVersion, ...roster, beginning, formerBeginnings };
}

/** @throws Error that says what in the file differs from the format of `writeRoster` */
export async function loadRoster(path: string): Promise<SavedRoster> {
  const parsed = readJson(readText(path), rosterSchema);
  if (parsed.ok) return parsed.value;
  throw new Error(`${path} is not a saved roster: ${parsed.problem}`);
}

export async function writeRoster(path: string, roster: SavedRoster): Promise<void> {
  await writeFile(path, `${JSON.stringify(roster, null, 2)}\n`);
}

function lowerCase(hex: string): `0x${string}` {
  return `0x${hex.slice(2).toLowerCase()}`;
}
