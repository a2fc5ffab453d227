/**
 * How mandates began, and who voted for that. It is read from the contract's events, only to be
 * shown to people.
 *
 * Nothing depends on it, so the answer of a single endpoint is enough.
 */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import type { MandateBegun, ReadMandates } from "../../runtime/contract/mandates.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { answerAs, hexCount } from "../endpoints/rpc.ts";
import { hexSchema } from "./viewCalls.ts";

const started = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "MandateStarted"));
const cast = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "NoConfidenceCast"));
const certificate = AbiFunction.fromAbi(membershipAbi, "submitNoConfidence");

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
    const topics = [[started, cast]];
    const [fromBlock, toBlock] = [from, to].map((block) => `0x${block.toString(16)}`);
    const method = "eth_getLogs";
    const answer = await endpoints.call(method, [
      { address: contract, topics, fromBlock, toBlock },
    ]);
    const logs = answerAs(logsSchema, answer, method);
    const begun = logs.filter(({ topics: [event] }) => event === started);
    return await Promise.all(begun.map((one) => describe(endpoints, one, logs)));
  };
}

async function describe(
  endpoints: Endpoints,
  { topics: [, mandate, leader], data, blockNumber, blockTimestamp, transactionHash }: Logged,
  logs: readonly Logged[],
): Promise<MandateBegun> {
  const reason = reasons[Number(data)] ?? "genesis";
  const votes = logs.filter(
    ({ topics: [event, votedOn] }) => event === cast && votedOn === mandate - 1,
  );
  const voters =
    reason === "no-confidence" && votes.length === 0
      ? await signersIn(endpoints, transactionHash)
      : votes.map(({ topics: [, , slot] }) => slot);
  const timeMs = blockTimestamp == null ? null : blockTimestamp * 1_000;
  return { mandate, leader, reason, voters, block: blockNumber, timeMs };
}

const transactionSchema = z.object({ input: hexSchema }).nullable();

/** No event names the signers of a certificate, but the call does. */
async function signersIn(endpoints: Endpoints, hash: string): Promise<readonly number[]> {
  const method = "eth_getTransactionByHash";
  const found = answerAs(transactionSchema, await endpoints.call(method, [hash]), method);
  if (found === null || !found.input.startsWith(AbiFunction.getSelector(certificate))) return [];
  const [, , , bitmap] = AbiFunction.decodeData(certificate, found.input);
  return Array.from({ length: 256 }, (_, slot) => slot).filter(
    (slot) => ((bitmap >> BigInt(slot)) & 1n) === 1n,
  );
}
