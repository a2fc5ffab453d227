/**
 * Transactions from the node's wallet: simulated, signed, sent and awaited.
 *
 * Liveness assumes: one endpoint forwards transactions. Nothing here matters for safety, because the node acts only on
 * the next quorum read of the contract.
 */
import type { Wallet } from "../../runtime/attestation.ts";
import type { ChainFault, Count } from "../../runtime/ports.ts";
import { toChainError } from "../contract/refusal.ts";
import { type Endpoints, failover } from "../endpoints/failover.ts";
import { type Endpoint, hexCount, parseResult } from "../endpoints/rpc.ts";
import { ChainError, reverted } from "../errors.ts";
import { type Fees, signTransaction } from "../signed/envelope.ts";
import { createDelivery, type Delivery } from "./delivery.ts";
import { capFees, replacementFees } from "./fees.ts";
import type { Funds } from "./funds.ts";
import {
  congested,
  type NonceAndFees,
  type SentTransaction,
  trackUnmined,
  type UnminedTransactions,
} from "./unmined.ts";

export type ContractCall = {
  /** The name of the contract's function, for messages and counters. */
  readonly name: string;
  readonly data: `0x${string}`;
  /** Set for anchors, which must neither delay an election nor spend its gas. */
  readonly isDeferrable?: true;
};

export type SenderOptions = {
  readonly endpoints: readonly Endpoint[];
  /** The fees that a transaction should offer now. */
  readonly currentFees: () => Promise<Fees>;
  /** Maximum cost of a transaction and its replacements, in wei. */
  readonly costMax: bigint;
  readonly funds: Pick<
    Funds,
    | "recordFailure"
    | "recordFeeCap"
    | "recordTransaction"
    | "storageFactor"
    | "canPayForAnchor"
    | "checkBalance"
  >;
  readonly chainId: number;
  readonly contract: string;
  readonly wallet: Wallet;
  readonly count: Count;
  readonly minedTimeoutMs: number;
};

type CallRequest = { readonly from: string; readonly to: string; readonly data: `0x${string}` };

/** A call that waits for a block. `sent` is the newest of its versions. */
type Submission = {
  sent: SentTransaction;
  readonly hashes: string[];
  readonly feeMax: bigint;
  readonly sign: (priced: NonceAndFees) => SentTransaction;
};

/** A deferrable call takes no further nonce once this many transactions are unmined, so that others always find room. */
const deferrableUnminedMax = 2;

// A call can cost more than in its simulation: a vote may meanwhile have become the deciding one, which also starts the
// mandate. Unused gas is not paid for. The reserve is multiplied by the chain's storage factor.
const gasReserve = 100_000n;
const weiPerGwei = 1_000_000_000n;

/**
 * Returns a function that sends a call and resolves once it is mined.
 *
 * Signing and sending are queued, so that nonces are consecutive. Waiting is not. Until a transaction is mined it is
 * sent again and again, as an endpoint that accepted it may have lost it. If it is not mined in time, the next call
 * replaces it with a higher fee, so that it blocks nothing.
 *
 * @throws ChainError chain.reverted, chain.refused, chain.notMined, chain.congested, chain.unreachable
 */
export function createSender(options: SenderOptions): (call: ContractCall) => Promise<void> {
  const { wallet, contract, chainId, count, minedTimeoutMs, funds } = options;
  const endpoints = failover(options.endpoints);
  const unmined = trackUnmined(endpoints, wallet.address);
  const delivery = createDelivery(options.endpoints, unmined.all);
  const deferrable = new Set<Submission>();
  let queue: Promise<unknown> = Promise.resolve();

  async function send(call: ContractCall): Promise<void> {
    let submitted: Submission | undefined;
    function recordOutcome(outcome: string): void {
      count("chain_transactions_total", { call: call.name, outcome });
      funds.recordTransaction({
        call: call.name,
        outcome,
        hash: submitted?.sent.hash ?? null,
        endedMs: Date.now(),
      });
    }
    try {
      const submission = queue.then(() => submit(call));
      queue = submission.catch(() => undefined);
      submitted = await submission;
      await waitUntilMined(call, submitted);
      funds.recordFailure(null);
      recordOutcome("mined");
    } catch (error) {
      endpoints.rotate();
      const refusal = toChainError(call.name, error);
      const outcome = outcomes[refusal.fault.code];
      recordOutcome(outcome);
      // A revert means that the contract does not need the call. It does not indicate a problem with the wallet.
      if (outcome !== "reverted") funds.recordFailure(refusal.message);
      throw refusal;
    }
  }

  async function submit(call: ContractCall): Promise<Submission> {
    if (call.isDeferrable) requireSpareFunds(call, options);
    const [gas, marketFees, counts] = await Promise.all([
      estimateGas(endpoints, toCallRequest(call), gasReserve * funds.storageFactor()),
      options.currentFees(),
      unmined.fetchCounts(),
    ]);
    const feeMax = options.costMax / gas;
    const cost = gas * marketFees.maxFeePerGas;
    funds.recordFeeCap(cost > options.costMax ? formatFeeCapWarning(call, cost, options) : null);
    const priced = unmined.nextNonceAndFees(counts, capFees(feeMax, marketFees), feeMax);
    const to = contract as `0x${string}`;
    const sign = (offer: NonceAndFees) => ({
      ...offer,
      ...signTransaction(wallet, { chainId, to, data: call.data, gas, ...offer }),
    });
    const ahead = unmined.all().filter(({ nonce }) => nonce < priced.nonce);
    if (call.isDeferrable && ahead.length >= deferrableUnminedMax) {
      // After a long outage the endpoints may have lost these, and no call may be left to send them again.
      await delivery.rebroadcast();
      throw congested(ahead.length);
    }
    const sent = sign(priced);
    await delivery.broadcast(sent.raw);
    unmined.recordSent(sent);
    const submission = { sent, hashes: [sent.hash], feeMax, sign };
    if (call.isDeferrable) deferrable.add(submission);
    else
      for (const earlier of deferrable) {
        if (ahead.includes(earlier.sent)) await matchFees(earlier, priced.fees, delivery, unmined);
      }
    return submission;
  }

  async function waitUntilMined(call: ContractCall, submission: Submission): Promise<void> {
    const receipt = await delivery.waitForReceipt(submission.hashes, minedTimeoutMs);
    deferrable.delete(submission);
    const { sent } = submission;
    if (receipt === null) {
      unmined.recordOverdue(sent);
      throw notMined(call, sent.hash, minedTimeoutMs);
    }
    unmined.recordMined(sent);
    if (BigInt(receipt.status) === 1n) return;
    throw await explainRevert(endpoints, call.name, toCallRequest(call), receipt.blockNumber);
  }

  function toCallRequest({ data }: ContractCall): CallRequest {
    return { from: wallet.address, to: contract, data };
  }

  return send;
}

function requireSpareFunds({ name }: ContractCall, { funds, wallet }: SenderOptions): void {
  // Anchors may follow each other much faster than the regular reads, which check the balance otherwise.
  void funds.checkBalance();
  if (funds.canPayForAnchor()) return;
  const reason = `the wallet ${wallet.address} has only its reserve for elections: add funds to it`;
  throw new ChainError(
    { code: "chain.refused", call: name, reason },
    `${name} was not sent: ${reason}`,
  );
}

/**
 * Makes an earlier transaction offer at least as much as one that waits behind it. The later one does not take its nonce instead,
 * because it would be lost whenever the earlier one is mined at that moment.
 */
async function matchFees(
  earlier: Submission,
  wanted: Fees,
  delivery: Delivery,
  unmined: UnminedTransactions,
): Promise<void> {
  const { nonce, fees: offered } = earlier.sent;
  const isEnough =
    offered.maxFeePerGas >= wanted.maxFeePerGas &&
    offered.maxPriorityFeePerGas >= wanted.maxPriorityFeePerGas;
  const fees = isEnough
    ? null
    : replacementFees(offered, capFees(earlier.feeMax, wanted), earlier.feeMax);
  if (fees === null) return;
  earlier.sent = earlier.sign({ nonce, fees });
  earlier.hashes.push(earlier.sent.hash);
  unmined.recordSent(earlier.sent);
  // It is refused if its first version was mined meanwhile, and is sent again if it was lost.
  await delivery.broadcast(earlier.sent.raw).catch(() => undefined);
}

const outcomes = {
  "chain.unreachable": "unreachable",
  "chain.tooLarge": "unreachable",
  "chain.disputed": "unreachable",
  "chain.wrongContract": "refused",
  "chain.reverted": "reverted",
  "chain.refused": "refused",
  "chain.notMined": "not-mined",
  "chain.congested": "congested",
} as const satisfies Record<ChainFault["code"], string>;

/** Simulates the call. A call that would fail is not sent, so losing a race with another member costs no gas. */
async function estimateGas(
  endpoints: Endpoints,
  request: CallRequest,
  reserve: bigint,
): Promise<bigint> {
  const method = "eth_estimateGas";
  const gas = BigInt(parseResult(hexCount, await endpoints.call(method, [request]), method));
  return (gas * 12n) / 10n + reserve;
}

/** A receipt has no revert reason, so the call is repeated on the state of its block to get the reason. */
async function explainRevert(
  endpoints: Endpoints,
  name: string,
  request: CallRequest,
  blockNumber: string,
): Promise<ChainError> {
  try {
    await endpoints.call("eth_call", [request, blockNumber]);
    return reverted(name, "for a reason that no longer applies");
  } catch (error) {
    const refusal = toChainError(name, error);
    return refusal.fault.code === "chain.reverted" ? refusal : reverted(name, refusal.message);
  }
}

function notMined({ name }: ContractCall, transactionHash: string, waitedMs: number): ChainError {
  return new ChainError(
    { code: "chain.notMined", call: name, transactionHash, waitedMs },
    `${name} was sent as ${transactionHash} but not mined within ${waitedMs} ms`,
  );
}

function formatFeeCapWarning(
  { name }: ContractCall,
  cost: bigint,
  { costMax }: SenderOptions,
): string {
  const [costText, maxText] = [cost, costMax].map((wei) => `${wei / weiPerGwei} gwei`);
  return `${name} may cost ${costText} at current prices, but TRANSACTION_GWEI_MAX is ${maxText}: its fee is capped, so it may be delayed`;
}
