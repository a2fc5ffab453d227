/**
 * How mandates began, and who voted for that. It is read from the contract's events, only to be
 * shown to people.
 *
 * Nothing depends on it, so the answer of a single endpoint is enough.
 */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import type { MandateEvent, ReadMandates } from "../../runtime/contract/mandates.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { answerAs, hexCount } from "../endpoints/rpc.ts";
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
type Logged = z.output<typeof logsSchema>[number];

/** The returned function throws ChainError chain.unreachable, or RpcRefusal. */
export function mandateReader(endpoints: Endpoints, contract: string): ReadMandates {
  return async (from, to) => {
    const topics = [[started, cast, memberRemoved]];
    const [fromBlock, toBlock] = [from, to].map((block) => `0x${block.toString(16)}`);
    const method = "eth_getLogs";
    const answer = await endpoints.call(method, [
      { address: contract, topics, fromBlock, toBlock },
    ]);
    const logs = answerAs(logsSchema, answer, method);
    const begun = logs.filter(({ topics: [event] }) => event === started);
    return await Promise.all(begun.map((one) => describe(endpoints, contract, one, logs)));
  };
}

async function describe(
  endpoints: Endpoints,
  contract: string,
  { topics: [, mandate, leader], data, blockNumber, blockTimestamp, transactionHash }: Logged,
  logs: readonly Logged[],
): Promise<MandateEvent> {
  const reason = reasons[Number(data)] ?? "genesis";
  const timeMs = blockTimestamp == null ? null : blockTimestamp * 1_000;
  const begun = {
    mandate,
    leader,
    reason,
    block: blockNumber,
    timeMs,
    transaction: transactionHash,
    removed: findRemoved(logs, mandate),
  };
  if (reason !== "no-confidence") return { ...begun, voters: [] };
  // Single votes end a mandate in the transaction of the last one. Beside a certificate they decide nothing.
  const lastVote = logs.findLast(
    ({ topics: [event, votedOn], ...log }) =>
      event === cast && votedOn === mandate - 1 && log.transactionHash === transactionHash,
  );
  const voters =
    lastVote === undefined
      ? await signersIn(endpoints, transactionHash)
      : await votersUpTo(endpoints, contract, lastVote);
  return { ...begun, voters };
}

function findRemoved(logs: readonly Logged[], mandate: number): MandateEvent["removed"] {
  const removal = logs.find(({ topics }) => topics[0] === memberRemoved && topics[1] === mandate);
  if (removal === undefined) return null;
  const [, , slot, tokenId] = removal.topics;
  return { slot, tokenId: BigInt(answerAs(hexCount, tokenId, "eth_getLogs")) };
}

/** The contract keeps the votes that were not withdrawn, however long ago they were cast. */
async function votersUpTo(
  endpoints: Endpoints,
  contract: string,
  { topics: [, mandate, slot] }: Logged,
): Promise<readonly number[]> {
  const call = { to: contract, data: AbiFunction.encodeData(votersOf, [BigInt(mandate)]) };
  const answer = answerAs(
    hexSchema,
    await endpoints.call("eth_call", [call, "latest"]),
    "eth_call",
  );
  const voters = slotsIn(AbiFunction.decodeResult(votersOf, answer));
  if (!voters.includes(slot)) throw unreachable("the endpoint does not have the last vote yet");
  return voters;
}

const transactionSchema = z.object({ input: hexSchema }).nullable();

/** No event names the signers of a certificate, but the call does. */
async function signersIn(endpoints: Endpoints, hash: string): Promise<readonly number[]> {
  const method = "eth_getTransactionByHash";
  const found = answerAs(transactionSchema, await endpoints.call(method, [hash]), method);
  if (found === null || !found.input.startsWith(AbiFunction.getSelector(certificate))) return [];
  const [, , , bitmap] = AbiFunction.decodeData(certificate, found.input);
  return slotsIn(bitmap);
}

function slotsIn(bitmap: bigint): readonly number[] {
  return Array.from({ length: 256 }, (_, slot) => slot).filter(
    (slot) => ((bitmap >> BigInt(slot)) & 1n) === 1n,
  );
}
