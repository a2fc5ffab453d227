/**
 * Transactions of wallets that all members share. They are signed first, and sent
 * once they are recorded in the log.
 */

import * as Address from "ox/Address";
import type { Mined, Outgoing } from "../../framework/service.ts";
import type { Wallet } from "../../runtime/attestation.ts";
import {
  type Account,
  type SharedWallet,
  type SignedTransaction,
  WalletError,
} from "../../runtime/hosting/sharedWallet.ts";
import { failover } from "../endpoints/failover.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { type Endpoint, hexCount, hexWei, parseResult } from "../endpoints/rpc.ts";
import { type Fees, isSignedBy, signTransaction } from "../signed/envelope.ts";
import { readMaxCost, requireAffordable, type WalletState } from "./affordability.ts";
import { fetchDataFee } from "./dataFee.ts";
import { createDelivery, type Delivery, isConfirmedAt } from "./delivery.ts";
import { capFees, createFeeEstimator, raiseFees, replacementFees } from "./fees.ts";

export type SharedWalletOptions = {
  readonly endpoints: readonly Endpoint[];
  readonly currentFees: () => Promise<Fees>;
  readonly chainId: number;
  /** How many endpoints must confirm that a transaction was given up, and after how many blocks. */
  readonly quorum: number;
  readonly confirmations: number;
  /** Maximum cost of one transaction without its value, in wei. */
  readonly costMax: bigint;
  readonly minedTimeoutMs: number;
};

/** @param openEndpoint creates an endpoint of another chain */
export function createSharedWallets(
  homeChain: SharedWalletOptions,
  openEndpoint: (url: string, position: number) => Endpoint,
): (wallet: Wallet, rpcUrls?: readonly string[]) => Promise<SharedWallet> {
  const homeChainFactory = createWalletFactory(homeChain, null);
  const otherChainFactories = new Map<string, Promise<typeof homeChainFactory>>();

  async function openOtherChain(urls: readonly string[]): Promise<typeof homeChainFactory> {
    const endpoints = urls.map(openEndpoint);
    const response = await failover(endpoints).call("eth_chainId", []);
    const chainId = Number(parseResult(hexCount, response, "eth_chainId"));
    // If the given endpoints serve the cluster's own chain, the wallet has the same nonces there, so it is the same
    // wallet.
    if (chainId === homeChain.chainId) return homeChainFactory;
    const quorum = Math.floor(endpoints.length / 2) + 1;
    return createWalletFactory(
      { ...homeChain, endpoints, quorum, currentFees: createFeeEstimator(endpoints, 1), chainId },
      chainId,
    );
  }

  return async (wallet, rpcUrls) => {
    if (rpcUrls === undefined) return homeChainFactory(wallet);
    const name = rpcUrls.join();
    const factory = otherChainFactories.get(name) ?? openOtherChain(rpcUrls);
    otherChainFactories.set(name, factory);
    factory.catch(() => otherChainFactories.delete(name));
    return (await factory)(wallet);
  };
}

function createWalletFactory(
  options: SharedWalletOptions,
  chain: SharedWallet["chain"],
): (wallet: Wallet) => SharedWallet {
  const endpoints = failover(options.endpoints);
  const delivery = createDelivery(options.endpoints, () => []);

  async function estimateCost(wallet: Wallet, outgoing: Outgoing) {
    const request = { from: wallet.address, ...toCallRequest(outgoing) };
    const [estimate, marketFees, code] = await Promise.all([
      endpoints.call("eth_estimateGas", [request]),
      options.currentFees(),
      request.data === "0x" ? null : endpoints.call("eth_getCode", [request.to, "latest"]),
    ]);
    // The transaction would succeed, but do nothing.
    if (code === "0x") {
      throw new Error(
        `${request.to} is not a contract on chain ${options.chainId}: expected one to call`,
      );
    }
    const gas = (BigInt(parseResult(hexCount, estimate, "eth_estimateGas")) * 12n) / 10n;
    return { gas, marketFees, feeMax: options.costMax / gas };
  }

  function signOutgoing(
    wallet: Wallet,
    outgoing: Outgoing,
    gas: bigint,
    nonce: number,
    fees: Fees,
  ): SignedTransaction {
    const { chainId } = options;
    const { to, data, value } = toCallRequest(outgoing);
    const unsigned = { chainId, to, data, value: BigInt(value), gas, nonce, fees };
    const { raw, hash } = signTransaction(wallet, unsigned);
    const { maxFeePerGas, maxPriorityFeePerGas } = fees;
    return {
      from: wallet.address,
      nonce,
      hash,
      raw,
      maxFeePerGas: String(maxFeePerGas),
      maxPriorityFeePerGas: String(maxPriorityFeePerGas),
    };
  }

  async function readAccount({ address }: Wallet): Promise<Account> {
    const read = async (method: string, schema: typeof hexCount) =>
      BigInt(parseResult(schema, await endpoints.call(method, [address, "latest"]), method));
    // In this order, a transaction that is mined in between counts as both paid and pending, and never as neither.
    const minedCount = Number(await read("eth_getTransactionCount", hexCount));
    return { minedCount, balance: await read("eth_getBalance", hexWei) };
  }

  async function readState(
    wallet: Wallet,
    recorded: WalletState["recorded"],
  ): Promise<WalletState> {
    const [account, dataFee] = await Promise.all([readAccount(wallet), fetchDataFee(endpoints)]);
    return { ...account, dataFee, address: wallet.address, recorded };
  }

  return (wallet) => ({
    address: wallet.address,
    chain,
    readAccount: () => readAccount(wallet),
    confirmCount: (recordedCount) => confirmCount(options, wallet, recordedCount),
    async sign(outgoing, nonceMin, recorded) {
      const state = await readState(wallet, recorded);
      const nonce = Math.max(nonceMin, state.minedCount);
      // Without this, an empty wallet would fail in the simulation, with a reason that differs between endpoints.
      const value = BigInt(toCallRequest(outgoing).value);
      requireChecksum(outgoing.to);
      requireAffordable(state, nonce, value);
      const { gas, marketFees, feeMax } = await estimateCost(wallet, outgoing);
      const signed = signOutgoing(wallet, outgoing, gas, nonce, capFees(feeMax, marketFees));
      return requirePayable(state, signed);
    },
    async raiseFee(outgoing, previous, recorded) {
      const state = await readState(wallet, recorded);
      requireUnusedNonce(state, previous);
      requirePayable(state, previous);
      const { gas, marketFees, feeMax } = await estimateCost(wallet, outgoing);
      const fees = chooseHigherFees(state, previous, marketFees, feeMax);
      return requirePayable(state, signOutgoing(wallet, outgoing, gas, previous.nonce, fees));
    },
    async signEmpty(previous, recorded) {
      const state = await readState(wallet, recorded);
      if (state.minedCount > previous.nonce) return null;
      const empty = { to: wallet.address };
      const { gas, marketFees } = await estimateCost(wallet, empty);
      // It may exceed the limit on fees by one step, because the chain's nodes would not accept it otherwise.
      const fees = raiseFees(parseFees(previous), capFees(options.costMax / gas, marketFees));
      return requirePayable(state, signOutgoing(wallet, empty, gas, previous.nonce, fees));
    },
    send: (signed) => sendAny(delivery, signed, options.minedTimeoutMs),
    isConfirmed: (hash) => isConfirmed(options, hash),
    hasSigned: ({ from, raw }) =>
      from === undefined ? isSignedBy(wallet, raw) : from === wallet.address,
    async sendBalance(to, nonceMin) {
      const { balance, minedCount: nonce } = await readAccount(wallet);
      if (balance === 0n || nonce < nonceMin) return;
      const { gas, marketFees, feeMax } = await estimateCost(wallet, { to });
      const fees = capFees(feeMax, marketFees);
      const dataFee = await fetchDataFee(endpoints);
      // Twice the fee for gas, because a chain may add other fees too.
      const value = balance - 2n * gas * fees.maxFeePerGas - dataFee(0);
      if (value <= 0n) return;
      const signed = signOutgoing(wallet, { to, value: String(value) }, gas, nonce, fees);
      await sendAny(delivery, [signed], options.minedTimeoutMs);
    },
  });
}

function isConfirmed(options: SharedWalletOptions, hash: string): Promise<boolean> {
  return readWithQuorum(options.endpoints, options.quorum, {
    query: (endpoint) => isConfirmedAt(endpoint, hash, options.confirmations),
    toKey: String,
    isPreferred: (result) => result,
  });
}

async function confirmCount(
  { endpoints, quorum }: SharedWalletOptions,
  { address }: Wallet,
  recordedCount: number,
): Promise<number> {
  async function readCount(endpoint: Endpoint, block: string): Promise<number> {
    const response = await endpoint.call("eth_getTransactionCount", [address, block]);
    const count = Number(parseResult(hexCount, response, "eth_getTransactionCount"));
    // So the endpoints need not agree on how many of the recorded transactions are mined.
    return Math.max(recordedCount, count);
  }

  const [mined, sent] = await readWithQuorum(endpoints, quorum, {
    query: (endpoint) =>
      Promise.all([readCount(endpoint, "latest"), readCount(endpoint, "pending")]),
    toKey: String,
  });
  if (sent <= mined) return mined;
  const summary = `${address} waits for its transaction with nonce ${mined}, which this cluster has not sent`;
  throw new WalletError("unmined", summary);
}

function requirePayable(state: WalletState, signed: SignedTransaction): SignedTransaction {
  requireAffordable(state, signed.nonce, readMaxCost(signed, state.dataFee));
  return signed;
}

function requireUnusedNonce({ minedCount }: Account, { nonce, hash }: SignedTransaction): void {
  if (minedCount <= nonce) return;
  const summary = `the nonce of ${hash} is mined, but the RPC endpoint has no receipt for it`;
  throw new WalletError("unmined", summary);
}

/** @throws WalletError if the fee is not what keeps the transaction waiting */
function chooseHigherFees(
  { minedCount }: Account,
  previous: SignedTransaction,
  marketFees: Fees,
  feeMax: bigint,
): Fees {
  const previousFees = parseFees(previous);
  if (minedCount < previous.nonce && previousFees.maxFeePerGas >= marketFees.maxFeePerGas) {
    const summary = `${previous.hash} waits for the wallet's earlier transaction with nonce ${minedCount}`;
    throw new WalletError("unmined", summary);
  }
  const fees = replacementFees(previousFees, marketFees, feeMax);
  if (fees !== null) return fees;
  const summary = `${previous.hash} is still pending, and a higher fee would not help, or would exceed TRANSACTION_GWEI_MAX`;
  throw new WalletError("unmined", summary);
}

async function sendAny(
  delivery: Delivery,
  signed: readonly SignedTransaction[],
  timeoutMs: number,
): Promise<Mined | null> {
  const last = signed.at(-1);
  if (last === undefined) return null;
  // If one of the signed transactions is already mined, the broadcast is refused. The receipt of that transaction will
  // show this.
  const refusal = await delivery.broadcast(last.raw).then(
    () => null,
    (error: unknown) => error,
  );
  const waits = signed.map(async ({ hash }) => {
    const receipt = await delivery.waitForReceipt(
      hash,
      refusal === null ? timeoutMs : refusedReceiptTimeoutMs,
    );
    if (receipt === null) throw new Error(`${hash} has not been mined`);
    const succeeded = BigInt(receipt.status) === 1n;
    return { hash, block: Number(receipt.blockNumber), succeeded };
  });
  const mined = await Promise.any(waits).catch(() => null);
  if (mined === null && refusal !== null) throw refusal;
  return mined;
}

/** Timeout for a receipt that should already exist. */
const refusedReceiptTimeoutMs = 2_000;

function toCallRequest({ to, data = "0x", value = "0" }: Outgoing) {
  if (!/^0x[0-9a-fA-F]{40}$/.test(to)) throw new Error(`to: expected an address, got "${to}"`);
  if (!/^0x(?:[0-9a-fA-F]{2})*$/.test(data)) throw new Error("data: expected 0x and hex digits");
  if (!/^[0-9]{1,78}$/.test(value))
    throw new Error(`value: expected wei as digits, got "${value}"`);
  const hex: `0x${string}` = `0x${BigInt(value).toString(16)}`;
  return { to: to as `0x${string}`, data: data as `0x${string}`, value: hex };
}

/** An address in one case has no checksum. See EIP-55. */
function requireChecksum(to: string): void {
  if (/[a-f]/.test(to) && /[A-F]/.test(to) && Address.checksum(to) !== to)
    throw new Error(`to: the checksum of ${to} is wrong, so it has a typing mistake`);
}

function parseFees({ maxFeePerGas, maxPriorityFeePerGas }: SignedTransaction): Fees {
  return { maxFeePerGas: BigInt(maxFeePerGas), maxPriorityFeePerGas: BigInt(maxPriorityFeePerGas) };
}
