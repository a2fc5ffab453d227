/**
 * Pays for each of a client's requests at most once, even if the adapter is killed in the middle of one.
 *
 * Each transaction is signed, then recorded on the disk with the client's names for the request, and only then sent.
 * When a name is repeated, the chain shows what became of the recorded transactions. A new one is sent only if each of
 * them has failed, or has a nonce that the new one would use up.
 *
 * Each transaction's data ends in random bytes, which contracts ignore. Without them, two adapters with one key could
 * sign the same transaction for two requests, and each would take its receipt for its own.
 *
 * Safety assumes: the records are kept, the endpoint still has the transactions of unfinished requests, and a transaction
 * that the endpoint has lost is not sent again after the account's nonce has gone back, as on a new development chain.
 */
import { randomBytes } from "node:crypto";
import { RefusedError } from "../../../../node/client/errors.ts";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { UsageError } from "../../../lib/command.ts";
import { describeError } from "../../../lib/failure.ts";
import type { Account, MinedTransaction, SignedTransaction } from "../../jobs/account.ts";
import { refuse } from "./fields.ts";
import type { PaymentRecord, PaymentRecords } from "./paymentRecords.ts";
import { findOutcome } from "./transactions.ts";

export type Payments = ReturnType<typeof createPayments>;
type Result = { readonly id: string };

type PaymentContext = {
  /** From `createRecordingAccount`. */
  readonly account: Account;
  readonly rpc: Endpoint;
  readonly records: PaymentRecords;
  readonly log: (message: string) => void;
};

export type Payment<Paid extends Result> = Pick<PaymentRecord, "what" | "names" | "post"> & {
  /** Must send at most one transaction through this account, which must call a contract. */
  pay(account: Account): Promise<Paid>;
  /** Whether a record is of an earlier attempt at this payment, although it has none of its names. */
  isEarlierAttempt?(record: PaymentRecord): boolean;
  /** Whether a record's result is certain to exist. If it is not, the chain decides whether it was paid for. */
  hasResult?(record: PaymentRecord): Promise<boolean>;
  /**
   * Called instead of `pay` if an earlier attempt was paid. By default, the request is refused.
   * @param receipt null if the record has its result
   */
  repeat?(record: PaymentRecord, receipt: MinedTransaction | null): Promise<Paid>;
};

export function createPayments(context: PaymentContext) {
  const namesInFlight = new Set<string>();
  const inFlight = new Set<Promise<unknown>>();

  async function pay<Paid extends Result>(payment: Payment<Paid>): Promise<Paid> {
    const { what, names } = payment;
    const busyName = names.find((name) => namesInFlight.has(`${what} ${name}`));
    if (busyName !== undefined) refuseRepeat(what, busyName, "it is being posted");
    for (const name of names) namesInFlight.add(`${what} ${name}`);
    const paid = payUnlessPaid(context, payment);
    inFlight.add(paid);
    return await paid.finally(() => {
      inFlight.delete(paid);
      for (const name of names) namesInFlight.delete(`${what} ${name}`);
    });
  }

  return {
    pay,
    /**
     * Runs `send`, unless a request with one of these names was paid for.
     * @param names the client's identifiers for this request
     */
    payOnce<Paid extends Result>(
      names: readonly string[],
      send: Payment<Paid>["pay"],
      what = "job",
    ): Promise<Paid> {
      return pay({ what, names: [...names], post: null, pay: send });
    },
    /** Waits for the payments that are in flight. */
    async finish(): Promise<void> {
      if (inFlight.size > 0) context.log("waiting for paid jobs to be posted before exiting");
      await Promise.allSettled(inFlight);
    },
  };
}

export function refuseRepeat(what: string, name: string, reason: string, fields = {}): never {
  return refuse(409, `${what}.exists`, `${name} is not paid again: ${reason}`, fields);
}

/** The name by which a request repeats a record, for messages. */
export function findSharedName(names: readonly string[], record: PaymentRecord): string {
  return names.find((name) => record.names.includes(name)) ?? "this request";
}

function refuseUnsent(error: unknown): never {
  if (error instanceof RefusedError || error instanceof UsageError) throw error;
  return refuse(503, "funding.unsent", `nothing was paid: ${describeError(error)}`);
}

async function payUnlessPaid<Paid extends Result>(
  context: PaymentContext,
  payment: Payment<Paid>,
): Promise<Paid> {
  const { what, names } = payment;
  const earlier = await checkEarlierAttempts(context, payment).catch((error: unknown) => {
    if (error instanceof RefusedError) throw error;
    const detail = `could not check whether this request was paid before: ${describeError(error)}`;
    return refuse(503, "funding.unsent", `nothing more was paid: ${detail}`);
  });
  if (earlier.paid === null) return await payAndRecord(context, payment, earlier);
  const { record, receipt } = earlier.paid;
  if (payment.repeat === undefined) {
    // A stake has no id of its own. Its result is the account's address.
    const hasId = record.result !== null && record.result !== context.account.address;
    const reason = `it is the ${what} ${hasId ? record.result : `of the transaction ${record.hash}`}`;
    refuseRepeat(what, findSharedName(names, record), reason);
  }
  const result = await payment.repeat(record, receipt);
  await saveResult(context, record, result);
  return result;
}

type EarlierAttempts = {
  readonly paid: {
    readonly record: PaymentRecord;
    readonly receipt: MinedTransaction | null;
  } | null;
  /** The hashes of the attempts that were checked. */
  readonly checked: readonly string[];
  /** A transaction with a higher nonce could be mined in addition to an earlier attempt. */
  readonly nonceMax: number;
};

async function checkEarlierAttempts(
  { account, rpc, records }: PaymentContext,
  payment: Payment<Result>,
): Promise<EarlierAttempts> {
  const attempts = (await records.refresh()).filter(
    (record) => sharesName(payment, record) || payment.isEarlierAttempt?.(record),
  );
  const checked = attempts.map(({ hash }) => hash);
  let nonceMax = Infinity;
  for (const record of attempts) {
    const { hash, nonce, result } = record;
    if (nonce === null) continue;
    if (result !== null && (await (payment.hasResult?.(record) ?? true)))
      return { paid: { record, receipt: null }, checked, nonceMax };
    const outcome = await findOutcome(rpc, account.address, { hash, nonce });
    if (outcome.kind === "mined")
      return { paid: { record, receipt: outcome.receipt }, checked, nonceMax };
    if (outcome.kind === "pending") {
      const reason = `its transaction ${hash} is not mined yet; repeat the request later`;
      refuseRepeat(payment.what, findSharedName(payment.names, record), reason);
    }
    if (outcome.kind === "unknown") nonceMax = Math.min(nonceMax, nonce);
  }
  return { paid: null, checked, nonceMax };
}

function sharesName({ what, names }: Payment<Result>, record: PaymentRecord): boolean {
  return record.what === what && names.some((name) => record.names.includes(name));
}

async function payAndRecord<Paid extends Result>(
  context: PaymentContext,
  payment: Payment<Paid>,
  { checked, nonceMax }: EarlierAttempts,
): Promise<Paid> {
  const { account, records, log } = context;
  const { what, names, post } = payment;
  let sent = null as PaymentRecord | null;
  /** By hash. A transaction and each of its replacements have a record, because any of them may be mined. */
  const signed = new Map<string, PaymentRecord>();

  async function record({ hash, nonce }: SignedTransaction): Promise<void> {
    if (nonce > nonceMax) throw new Error("an earlier attempt may still be mined; try again later");
    const unfinished = { signedMs: Date.now(), result: null, isAnswered: false };
    const saved = { format: 1 as const, hash, nonce, what, names, post, ...unfinished };
    signed.set(hash, saved);
    await records.save(saved);
    // Each adapter writes before it reads, so if two have the same request, at least one sees the other's record.
    const rival = (await records.refresh()).find(
      (other) => sharesName(payment, other) && ![...signed.keys(), ...checked].includes(other.hash),
    );
    if (rival !== undefined)
      refuseRepeat(what, findSharedName(names, rival), "another adapter is posting it");
    sent = saved;
  }

  const send: Account["send"] = async (purpose, outgoing) => {
    const mined = await account.send(purpose, {
      ...outgoing,
      data: `${outgoing.data}${randomBytes(16).toString("hex")}`,
      beforeSend: (attempt) =>
        sent === null ? record(attempt).catch(refuseUnsent) : record(attempt),
    });
    sent = signed.get(mined.transactionHash ?? "") ?? sent;
    return mined;
  };
  const result = await payment.pay({ ...account, send }).catch((error: unknown) => {
    if (sent === null) refuseUnsent(error);
    if (error instanceof RefusedError && error.code === "funding.unsent") throw error;
    // Log the error too, because the client may have disconnected.
    log(`a post may have been paid: ${describeError(error)}`);
    throw error;
  });
  if (sent !== null) await saveResult(context, sent, result);
  return result;
}

/** Never rejects, because the client has paid, and the transaction's record is enough to prevent a second payment. */
export async function saveResult(
  { records, log }: Pick<PaymentContext, "records" | "log">,
  record: PaymentRecord,
  { id }: Result,
): Promise<void> {
  await records
    .save({ ...record, result: id })
    .catch((error: unknown) => log(`${id}: could not update its record: ${describeError(error)}`));
}
