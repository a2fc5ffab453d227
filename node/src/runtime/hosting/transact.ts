/**
 * Transactions of an effect. Each is recorded in a log entry before it is sent, so that
 * the chain executes it only once.
 */

import type { AnyService } from "../../framework/anyService.ts";
import { readResult, toRequest } from "../../framework/command.ts";
import { nextNonce, type PendingTransaction } from "../../framework/sentTransactions.ts";
import type { Mined, Outgoing } from "../../framework/service.ts";
import { encodeRequest } from "../../stateMachine/request.ts";
import type { Replicated } from "../state/replicated.ts";
import type { SharedWallet, SignedTransaction } from "./sharedWallet.ts";

export type TransactOptions = {
  readonly replicated: () => Pick<Replicated, "read">;
  /** Executes a request. Resolves with its result once it is committed. */
  readonly executeRequest: (request: Uint8Array) => Promise<{ readonly result: string }>;
  /** @param rpcUrls endpoints of a chain other than the membership contract's */
  readonly getWallet: (service: string, rpcUrls?: readonly string[]) => Promise<SharedWallet>;
};

export type Transact = (
  service: AnyService,
  position: { readonly id: string; readonly nth: number },
  outgoing: Outgoing,
) => Promise<Mined>;

type TransactionKey = Pick<PendingTransaction, "id" | "nth" | "chain">;

export function createTransact({
  replicated,
  executeRequest,
  getWallet,
}: TransactOptions): Transact {
  /**
   * Transactions are signed one at a time, because the next nonce is known only once the previous transaction is
   * recorded.
   */
  let queue: Promise<unknown> = Promise.resolve();

  async function record(
    service: AnyService,
    { id, nth, chain }: TransactionKey,
    signed: readonly SignedTransaction[],
  ): Promise<readonly SignedTransaction[]> {
    const origin = { caller: null, idempotencyKey: null };
    const request = toRequest(service, ["sent", id, nth, signed, chain], origin);
    const { status, body } = readResult((await executeRequest(encodeRequest(request))).result);
    if (status !== 200) throw new Error(`the transaction was not recorded: ${body}`);
    return JSON.parse(body) as readonly SignedTransaction[];
  }

  return async (service, effect, outgoing) => {
    const wallet = await getWallet(service.name, outgoing.rpcUrls);
    const { chain } = wallet;
    const key = { ...effect, chain };
    const recording = queue.then(async () => {
      const recorded = await record(service, key, []);
      if (recorded.length > 0) return recorded;
      const nonceMin = replicated().read(({ system }, moment) =>
        nextNonce(system, moment.system, { service: service.name, chain }),
      );
      return record(service, key, [await wallet.sign(outgoing, nonceMin)]);
    });
    queue = recording.catch(() => undefined);
    const signed = await recording;
    const mined = await wallet.send(signed);
    if (mined !== null) return mined;
    const lastSigned = signed.at(-1);
    if (lastSigned !== undefined)
      await record(service, key, [...signed, await wallet.raiseFee(outgoing, lastSigned)]);
    throw new Error(
      `${lastSigned?.hash} was not mined in time: the next attempt offers a higher fee`,
    );
  };
}
