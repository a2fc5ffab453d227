/**
 * How mandates began, and who voted for that. It is read from the contract's events, only to be shown to people.
 *
 * Nothing depends on it, so the response of a single endpoint is enough.
 */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import type { MandateEvent, ReadMandates } from "../../runtime/contract/mandates.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { hexCount, parseResult } from "../endpoints/rpc.ts";
import { unreachable } from "../errors.ts";
import { hexSchema } from "./viewCalls.ts";

const started = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "MandateStarted"));
const cast = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "NoConfidenceCast"));
const memberRemoved = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "MemberRemoved"));
const certificate = AbiFunction.fromAbi(membershipAbi, "submitNoConfidence");
const votersOf = AbiFunction.fromAbi(membershipAbi, "votersOf");

/** The contract's `MandateReason`, in the same order. */
const reasons = ["genesis", "no-confidence", "hand-over", "admit", "remove", "cold-start"] as const;

const count = hexCount.transform(Number);
const logsSchema = z.array(
  z.object({
    topics: z.tuple([hexSchema, count, count]).rest(hexSchema),
    data: hexSchema,
    blockNumber: count,
    /** Not every endpoint returns it. */
    blockTimestamp: count.nullish(),
    transactionHash: hexSchema,
  }),
);
type EventLog = z.output<typeof logsSchema>[number];

/** The returned function throws ChainError chain.unreachable, or RpcRefusal. */
export function createMandateReader(endpoints: Endpoints, contract: string): ReadMandates {
  return async (from, to) => {
    const topics = [[started, cast, memberRemoved]];
    const [fromBlock, toBlock] = [from, to].map((block) => `0x${block.toString(16)}`);
    const method = "eth_getLogs";
    const response = await endpoints.call(method, [
      { address: contract, topics, fromBlock, toBlock },
    ]);
    const logs = parseResult(logsSchema, response, method);
    const starts = logs.filter(({ topics: [event] }) => event === started);
    return await Promise.all(starts.map((one) => describeMandate(endpoints, contract, one, logs)));
  };
}

async function describeMandate(
  endpoints: Endpoints,
  contract: string,
  { topics: [, mandate, leader], data, blockNumber, blockTimestamp, transactionHash }: EventLog,
  logs: readonly EventLog[],
): Promise<MandateEvent> {
  const reason = reasons[Number(data)] ?? "genesis";
  const timeMs = blockTimestamp == null ? null : blockTimestamp * 1_000;
  const starts = {
    mandate,
    leader,
    reason,
    block: blockNumber,
    timeMs,
    transaction: transactionHash,
    removed: findRemoved(logs, mandate),
  };
  if (reason !== "no-confidence") return { ...starts, voters: [] };
  // Single votes end a mandate in the transaction of the last one. Beside a certificate they decide nothing.
  const lastVote = logs.findLast(
    ({ topics: [event, votedOn], ...log }) =>
      event === cast && votedOn === mandate - 1 && log.transactionHash === transactionHash,
  );
  const voters =
    lastVote === undefined
      ? await fetchSigners(endpoints, transactionHash)
      : await fetchVoters(endpoints, contract, lastVote);
  return { ...starts, voters };
}

function findRemoved(logs: readonly EventLog[], mandate: number): MandateEvent["removed"] {
  const removal = logs.find(({ topics }) => topics[0] === memberRemoved && topics[1] === mandate);
  if (removal === undefined) return null;
  const [, , slot, tokenId] = removal.topics;
  return { slot, tokenId: BigInt(parseResult(hexCount, tokenId, "eth_getLogs")) };
}

/** The contract keeps the votes that were not withdrawn, however long ago they were cast. */
async function fetchVoters(
  endpoints: Endpoints,
  contract: string,
  { topics: [, mandate, slot] }: EventLog,
): Promise<readonly number[]> {
  const call = { to: contract, data: AbiFunction.encodeData(votersOf, [BigInt(mandate)]) };
  const response = parseResult(
    hexSchema,
    await endpoints.call("eth_call", [call, "latest"]),
    "eth_call",
  );
  const voters = bitmapToSlots(AbiFunction.decodeResult(votersOf, response));
  if (!voters.includes(slot)) throw unreachable("the endpoint does not have the last vote yet");
  return voters;
}

const transactionSchema = z.object({ input: hexSchema }).nullable();

/** No event names the signers of a certificate, but the call does. */
async function fetchSigners(endpoints: Endpoints, hash: string): Promise<readonly number[]> {
  const method = "eth_getTransactionByHash";
  const found = parseResult(transactionSchema, await endpoints.call(method, [hash]), method);
  if (found === null || !found.input.startsWith(AbiFunction.getSelector(certificate))) return [];
  const [, , , bitmap] = AbiFunction.decodeData(certificate, found.input);
  return bitmapToSlots(bitmap);
}

function bitmapToSlots(bitmap: bigint): readonly number[] {
  return Array.from({ length: 256 }, (_, slot) => slot).filter(
    (slot) => ((bitmap >> BigInt(slot)) & 1n) === 1n,
  );
}
