/**
 * Reads from the contract's events how each mandate began, and who voted for the change. The result is only displayed.
 *
 * No decision depends on it, so the response of a single endpoint is enough.
 */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { decodeData, decodeResult } from "../../lib/abiDecoding.ts";
import type { MandateEvent, ReadMandates } from "../../runtime/contract/mandates.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { hexCount, parseResult } from "../endpoints/rpc.ts";
import { unreachable } from "../errors.ts";
import { hexSchema } from "./viewCalls.ts";

const mandateStartedTopic = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "MandateStarted"));
const voteCastTopic = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "NoConfidenceCast"));
const memberRemovedTopic = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "MemberRemoved"));
const submitNoConfidenceFunction = AbiFunction.fromAbi(membershipAbi, "submitNoConfidence");
const votersOfFunction = AbiFunction.fromAbi(membershipAbi, "votersOf");

/** The contract's `MandateReason`, in the same order. */
const reasons = ["genesis", "no-confidence", "hand-over", "admit", "remove", "cold-start"] as const;

const countSchema = hexCount.transform(Number);
const logsSchema = z.array(
  z.object({
    topics: z.tuple([hexSchema, countSchema, countSchema]).rest(hexSchema),
    data: hexSchema,
    blockNumber: countSchema,
    /** Not every endpoint returns it. */
    blockTimestamp: countSchema.nullish(),
    transactionHash: hexSchema,
  }),
);
type EventLog = z.output<typeof logsSchema>[number];

/** The returned function throws ChainError chain.unreachable, or RpcRefusal. */
export function createMandateReader(endpoints: Endpoints, contract: string): ReadMandates {
  return async (from, to) => {
    const topics = [[mandateStartedTopic, voteCastTopic, memberRemovedTopic]];
    const [fromBlock, toBlock] = [from, to].map((block) => `0x${block.toString(16)}`);
    const method = "eth_getLogs";
    const response = await endpoints.call(method, [
      { address: contract, topics, fromBlock, toBlock },
    ]);
    const logs = parseResult(logsSchema, response, method);
    const starts = logs.filter(({ topics: [event] }) => event === mandateStartedTopic);
    return await Promise.all(
      starts.map((startLog) => describeMandate(endpoints, contract, startLog, logs)),
    );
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
  const mandateStart = {
    mandate,
    leader,
    reason,
    block: blockNumber,
    timeMs,
    transaction: transactionHash,
    removed: findRemoved(logs, mandate),
  };
  if (reason !== "no-confidence") return { ...mandateStart, voters: [] };
  // Votes that are cast one by one end a mandate in the transaction of the last vote. If a certificate ended the
  // mandate, these votes played no part.
  const lastVote = logs.findLast(
    ({ topics: [event, votedOn], ...log }) =>
      event === voteCastTopic && votedOn === mandate - 1 && log.transactionHash === transactionHash,
  );
  const voters =
    lastVote === undefined
      ? await fetchSigners(endpoints, transactionHash)
      : await fetchVoters(endpoints, contract, lastVote);
  return { ...mandateStart, voters };
}

function findRemoved(logs: readonly EventLog[], mandate: number): MandateEvent["removed"] {
  const removal = logs.find(
    ({ topics }) => topics[0] === memberRemovedTopic && topics[1] === mandate,
  );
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
  const call = { to: contract, data: AbiFunction.encodeData(votersOfFunction, [BigInt(mandate)]) };
  const response = parseResult(
    hexSchema,
    await endpoints.call("eth_call", [call, "latest"]),
    "eth_call",
  );
  const voters = bitmapToSlots(decodeResult(votersOfFunction, response));
  if (!voters.includes(slot)) throw unreachable("the endpoint does not have the last vote yet");
  return voters;
}

const transactionSchema = z.object({ input: hexSchema }).nullable();

/** No event names the signers of a certificate, so they are decoded from the transaction's calldata. */
async function fetchSigners(endpoints: Endpoints, hash: string): Promise<readonly number[]> {
  const method = "eth_getTransactionByHash";
  const transaction = parseResult(transactionSchema, await endpoints.call(method, [hash]), method);
  if (
    transaction === null ||
    !transaction.input.startsWith(AbiFunction.getSelector(submitNoConfidenceFunction))
  )
    return [];
  const [, , , bitmap] = decodeData(submitNoConfidenceFunction, transaction.input);
  return bitmapToSlots(bitmap);
}

function bitmapToSlots(bitmap: bigint): readonly number[] {
  return Array.from({ length: 256 }, (_, slot) => slot).filter(
    (slot) => ((bitmap >> BigInt(slot)) & 1n) === 1n,
  );
}
