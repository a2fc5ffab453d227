/**
 * Transactions of an effect. Each is recorded in a log entry before it is sent, so that
 * the chain executes it only once.
 *
 * A transaction that is given up is replaced by an empty one with the same nonce, so the chain mines only one of the two.
 *
 * An effect cannot take back what it does with an outcome. So it learns the outcome only from a final block, unless sending the
 * transaction again restores that outcome after a reorganisation (keptTransactions.ts).
 */

import * as ContractAddress from "ox/ContractAddress";
import { getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { readResult, toRequest } from "../../framework/command.ts";
import {
  listSigned,
  nextNonce,
  type PendingTransaction,
  type Recorded,
} from "../../framework/sentTransactions.ts";
import type { Mined, Outgoing } from "../../framework/service.ts";
import { encodeRequest } from "../../stateMachine/request.ts";
import type { Replicated } from "../state/replicated.ts";
import type { AnchorStep } from "./anchoredEffects.ts";
import { createGapFiller, type GapFillerOptions } from "./nonceGaps.ts";
import {
  NonceGapError,
  type ServiceWallets,
  type SharedWallet,
  type SignedTransaction,
  UnconfirmedError,
  WalletError,
} from "./sharedWallet.ts";

export type TransactOptions = GapFillerOptions & {
  /** Executes a request. Resolves with its result once it is committed. */
  readonly executeRequest: (request: Uint8Array) => Promise<{ readonly result: string }>;
  /** @param rpcUrls endpoints of a chain other than the membership contract's */
  readonly openWallets: (service: string, rpcUrls?: readonly string[]) => Promise<ServiceWallets>;
};

/** Resolves to null if the transaction was given up. */
export type Transact = (
  service: AnyService,
  position: { readonly id: string; readonly nth: number },
  outgoing: Outgoing,
  anchorStep?: AnchorStep | null,
) => Promise<Mined | null>;

type Versions = readonly SignedTransaction[];
type TransactionKey = Pick<PendingTransaction, "id" | "nth" | "chain" | "generation">;

type Attempt = {
  readonly service: AnyService;
  readonly key: TransactionKey;
  readonly wallets: ServiceWallets;
  readonly outgoing: Outgoing;
  readonly anchorStep: AnchorStep | null;
};

export function createTransact(options: TransactOptions): Transact {
  const send = createSend(options);
  const fillGap = createGapFiller(options);
  /** Many effects may wait behind one gap. They fill it one at a time, so that it is reported once. */
  let filling: Promise<unknown> = Promise.resolve();

  return async (service, effect, outgoing, anchorStep = null) => {
    const wallets = await options.openWallets(service.name, outgoing.rpcUrls);
    const key = { ...effect, chain: wallets.wallet.chain, generation: wallets.generation };
    try {
      return await send({ service, key, wallets, outgoing, anchorStep });
    } catch (error) {
      if (!(error instanceof NonceGapError)) throw error;
      const filled = filling.then(() => fillGap(service.name, wallets, error));
      filling = filled.catch(() => undefined);
      await filled;
      throw error;
    }
  };
}

function createSend({ replicated, executeRequest, wallMs, log }: TransactOptions) {
  /**
   * Transactions are signed one at a time, because the next nonce is known only once the previous transaction is
   * recorded.
   */
  let queue: Promise<unknown> = Promise.resolve();
  const record = createRecorder(executeRequest);

  /** A failure does not stop the effect, because the new wallet may have coins of its own. */
  async function collectFormerCoins(service: string, wallets: ServiceWallets): Promise<void> {
    try {
      for (const former of await wallets.listFormer())
        await former.sendBalance(
          wallets.wallet.address,
          listRecorded(replicated(), service, former),
        );
    } catch (error) {
      const fields = { service, reason: getErrorMessage(error) };
      log.warn(fields, "the coins of a service's former wallet could not be moved");
    }
  }

  /** After a recovery or a rollback, the chain may have transactions that the state lacks. */
  async function findFreeNonce(attempt: Attempt): Promise<number> {
    const { service, key, wallets } = attempt;
    const recordedCount = replicated().read(({ system }, moment) =>
      nextNonce(system, moment.system, { ...key, service: service.name }),
    );
    const minedCount = await wallets.wallet.confirmCount(recordedCount);
    if (minedCount > recordedCount)
      requireNotHeld(attempt, await record(service, key, [], minedCount));
    return minedCount;
  }

  /** Signs and records the transaction, unless it has a nonce already or is given up. */
  function takeNonce(attempt: Attempt): Promise<Recorded<Versions>> {
    const { service, key, wallets, outgoing } = attempt;
    const { wallet, generation } = wallets;
    const recording = queue.then(async () => {
      const recorded = await record(service, key, []);
      if (recorded.signed.length > 0) return recorded;
      requireNotHeld(attempt, recorded);
      const nonce = await findFreeNonce(attempt);
      if (recorded.isGivenUp) return recorded;
      if (generation > 0) await collectFormerCoins(service.name, wallets);
      const signed = await wallet.sign(
        outgoing,
        nonce,
        listRecorded(replicated(), service.name, wallet),
      );
      return record(service, key, [{ ...signed, signedMs: wallMs() }]);
    });
    queue = recording.catch(() => undefined);
    return recording;
  }

  async function addEmptyVersion(
    { service, key, wallets }: Attempt,
    signed: Versions,
  ): Promise<Versions> {
    const previous = findHighestOffer(signed);
    if (previous.isEmpty) return signed;
    const signer = await findSigner(wallets, previous);
    const empty = await signer.signEmpty(
      previous,
      listRecorded(replicated(), service.name, signer),
    );
    if (empty === null) return signed;
    return (await record(service, key, [...signed, { ...empty, isEmpty: true }])).signed;
  }

  async function raiseFee({ service, key, wallets }: Attempt, signed: Versions): Promise<never> {
    const previous = findHighestOffer(signed);
    const { isEmpty } = previous;
    const signer = await findSigner(wallets, previous);
    const recorded = listRecorded(replicated(), service.name, signer);
    const raised = await signer.raiseFee(previous, recorded);
    await record(service, key, [...signed, { ...raised, ...(isEmpty && { isEmpty }) }]);
    throw new WalletError(
      "unmined",
      `${previous.hash} was not mined in time: the next attempt offers a higher fee`,
    );
  }

  return async (attempt: Attempt): Promise<Mined | null> => {
    const recorded = await takeNonce(attempt);
    const signed =
      recorded.isGivenUp && recorded.signed.length > 0
        ? await addEmptyVersion(attempt, recorded.signed)
        : recorded.signed;
    // With no version, this anchors that the transaction is given up.
    await attempt.anchorStep?.(`${attempt.key.nth} ${signed.length}`);
    if (signed.length === 0) return null;
    const confirmed = await attempt.wallets.wallet.send(signed);
    if (confirmed === null) return raiseFee(attempt, signed);
    const mined = await requireLasting(attempt, signed, confirmed);
    if (signed.some(({ hash, isEmpty }) => isEmpty && hash === mined.hash)) return null;
    if (attempt.outgoing.to !== null) return mined;
    const { from = attempt.wallets.wallet.address, nonce } = findHighestOffer(signed);
    const creator = { from: from as `0x${string}`, nonce: BigInt(nonce) };
    return { ...mined, contractAddress: ContractAddress.fromCreate(creator).toLowerCase() };
  };
}

/** @throws UnconfirmedError while a reorganisation could change the outcome */
async function requireLasting(
  { wallets: { wallet }, outgoing: { data = "0x", isRepeatable } }: Attempt,
  signed: Versions,
  confirmed: Mined,
): Promise<Mined> {
  // The next leader could not send a transfer on another chain again, because it lacks that chain's endpoints.
  const isRestorable = isRepeatable === true || (data === "0x" && wallet.chain === null);
  const hasOneOutcome =
    isRestorable && confirmed.succeeded && !signed.some(({ isEmpty }) => isEmpty);
  if (hasOneOutcome || wallet.isDevelopmentChain) return confirmed;
  const final = await wallet.readFinal(signed);
  if (final === null) throw new UnconfirmedError(confirmed.hash, "finality");
  return final;
}

function createRecorder(executeRequest: TransactOptions["executeRequest"]) {
  return async (
    service: AnyService,
    { id, nth, chain, generation = 0 }: TransactionKey,
    signed: Versions,
    minedCount = 0,
  ): Promise<Recorded<Versions>> => {
    const command = ["sent", id, nth, signed, chain, generation, minedCount] as const;
    const request = toRequest(service, command, { caller: null, idempotencyKey: null });
    const { status, body } = readResult((await executeRequest(encodeRequest(request))).result);
    if (status !== 200) throw new Error(`the transaction was not recorded: ${body}`);
    return JSON.parse(body) as Recorded<Versions>;
  };
}

/** A transaction that was given up is held too, because the service would otherwise learn that it was never mined. */
function requireNotHeld({ key, wallets, outgoing }: Attempt, { isHeld }: Recorded): void {
  if (!isHeld || outgoing.isRepeatable) return;
  const summary = `held, because ${wallets.wallet.address} has sent transactions that this cluster does not know: if this payment is not among them, run \`dstack-cluster effects --release ${key.id}\``;
  throw new WalletError("held", summary);
}

export function listRecorded(
  replicated: Pick<Replicated, "read">,
  service: string,
  { chain, hasSigned }: SharedWallet,
): Versions {
  return replicated
    .read(({ system }, moment) =>
      listSigned<SignedTransaction>(system, moment.system, { service, chain }),
    )
    .filter(hasSigned);
}

/** The version that a replacement has to outbid. */
export function findHighestOffer(signed: Versions): SignedTransaction {
  return signed.reduce((highest, version) =>
    BigInt(version.maxFeePerGas) >= BigInt(highest.maxFeePerGas) ? version : highest,
  );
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
