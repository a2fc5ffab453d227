/**
 * Transactions of an effect. Each is recorded in a log entry before it is sent, so that
 * the chain executes it only once.
 */

import { getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { readResult, toRequest } from "../../framework/command.ts";
import { nextNonce, type PendingTransaction } from "../../framework/sentTransactions.ts";
import type { Mined, Outgoing } from "../../framework/service.ts";
import { encodeRequest } from "../../stateMachine/request.ts";
import type { Log } from "../ports.ts";
import type { Replicated } from "../state/replicated.ts";
import type { SharedWallet, SignedTransaction } from "./sharedWallet.ts";

export type TransactOptions = {
  readonly replicated: () => Pick<Replicated, "read">;
  /** Executes a request. Resolves with its result once it is committed. */
  readonly executeRequest: (request: Uint8Array) => Promise<{ readonly result: string }>;
  /** @param rpcUrls endpoints of a chain other than the membership contract's */
  readonly openWallets: (service: string, rpcUrls?: readonly string[]) => Promise<ServiceWallets>;
  /** Milliseconds since the Unix epoch. */
  readonly wallMs: () => number;
  readonly log: Pick<Log, "warn">;
};

/** A service gets a new wallet when the cluster moves to a new KMS root. */
export type ServiceWallets = {
  readonly wallet: SharedWallet;
  /** How many wallets the service has had before this one. */
  readonly generation: number;
  listFormer(): Promise<readonly SharedWallet[]>;
};

export type Transact = (
  service: AnyService,
  position: { readonly id: string; readonly nth: number },
  outgoing: Outgoing,
) => Promise<Mined>;

type TransactionKey = Pick<PendingTransaction, "id" | "nth" | "chain" | "generation">;

export function createTransact({
  replicated,
  executeRequest,
  openWallets,
  wallMs,
  log,
}: TransactOptions): Transact {
  /**
   * Transactions are signed one at a time, because the next nonce is known only once the previous transaction is
   * recorded.
   */
  let queue: Promise<unknown> = Promise.resolve();

  async function record(
    service: AnyService,
    { id, nth, chain, generation = 0 }: TransactionKey,
    signed: readonly SignedTransaction[],
  ): Promise<readonly SignedTransaction[]> {
    const origin = { caller: null, idempotencyKey: null };
    const command = ["sent", id, nth, signed, chain] as const;
    const request = toRequest(
      service,
      generation === 0 ? command : [...command, generation],
      origin,
    );
    const { status, body } = readResult((await executeRequest(encodeRequest(request))).result);
    if (status !== 200) throw new Error(`the transaction was not recorded: ${body}`);
    return JSON.parse(body) as readonly SignedTransaction[];
  }

  function readNextNonce(
    service: string,
    { wallet, generation }: Omit<ServiceWallets, "listFormer">,
  ) {
    return replicated().read(({ system }, moment) =>
      nextNonce(system, moment.system, { service, chain: wallet.chain, generation }),
    );
  }

  /** A failure does not stop the effect, because the new wallet may have coins of its own. */
  async function collectFormerCoins(service: string, wallets: ServiceWallets): Promise<void> {
    const { wallet, generation } = wallets;
    const nonceMin = readNextNonce(service, { wallet, generation: generation - 1 });
    try {
      for (const former of await wallets.listFormer())
        await former.sendBalance(wallet.address, nonceMin);
    } catch (error) {
      const fields = { service, reason: getErrorMessage(error) };
      log.warn(fields, "the coins of a service's former wallet could not be moved");
    }
  }

  return async (service, effect, outgoing) => {
    const wallets = await openWallets(service.name, outgoing.rpcUrls);
    const { wallet, generation } = wallets;
    const key = { ...effect, chain: wallet.chain, generation };
    const recording = queue.then(async () => {
      const recorded = await record(service, key, []);
      if (recorded.length > 0) return recorded;
      if (generation > 0) await collectFormerCoins(service.name, wallets);
      const nonceMin = readNextNonce(service.name, wallets);
      return record(service, key, [
        { ...(await wallet.sign(outgoing, nonceMin)), signedMs: wallMs() },
      ]);
    });
    queue = recording.catch(() => undefined);
    const signed = await recording;
    const mined = await wallet.send(signed);
    if (mined !== null) return mined;
    const lastSigned = signed.at(-1);
    if (lastSigned !== undefined) {
      const signer = await findSigner(wallets, lastSigned);
      await record(service, key, [...signed, await signer.raiseFee(outgoing, lastSigned)]);
    }
    throw new Error(
      `${lastSigned?.hash} was not mined in time: the next attempt offers a higher fee`,
    );
  };
}

/** Only the wallet that signed a transaction can replace it. With another wallet, both would be executed. */
async function findSigner(
  { wallet, listFormer }: ServiceWallets,
  signed: SignedTransaction,
): Promise<SharedWallet> {
  if (wallet.hasSigned(signed)) return wallet;
  const signer = (await listFormer()).find((former) => former.hasSigned(signed));
  if (signer !== undefined) return signer;
  throw new Error(`${signed.hash} was not mined in time, and this member lacks its wallet`);
}
