/**
 * Transactions of wallets that all members share. They are signed first, and sent
 * once they are recorded in the log.
 */

import * as Address from "ox/Address";
import * as TxEnvelope from "ox/TxEnvelopeEip1559";
import type { Outgoing } from "../../framework/service.ts";
import type { Wallet } from "../../runtime/attestation.ts";
import {
  type Account,
  type SharedWallet,
  type SignedTransaction,
  WalletError,
} from "../../runtime/hosting/sharedWallet.ts";
import { readMedian } from "../endpoints/medianRead.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { withRateLimitRetries } from "../endpoints/retries.ts";
import { type Endpoint, hexCount, hexWei, parseResult } from "../endpoints/rpc.ts";
import { developmentChainId } from "../finality.ts";
import { type Fees, isSignedBy, signTransaction } from "../signed/envelope.ts";
import { readMaxCost, requireAffordable, type WalletState } from "./affordability.ts";
import { type ConfirmedSendOptions, readFinal, sendConfirmed } from "./confirmedSend.ts";
import { readMedianDataFee } from "./dataFee.ts";
import { createDelivery } from "./delivery.ts";
import { capFees, createFeeEstimator, raiseFees, replacementFees } from "./fees.ts";

export type SharedWalletOptions = ConfirmedSendOptions & {
  readonly currentFees: () => Promise<Fees>;
  readonly chainId: number;
  /** Maximum cost of one transaction without its value, in wei. */
  readonly costMax: bigint;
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
    const quorum = Math.floor(endpoints.length / 2) + 1;
    // Transactions are recorded by chain, so with a wrong id an effect would send its transaction a second time.
    const chainId = await readWithQuorum(endpoints.map(withRateLimitRetries), quorum, {
      query: async (endpoint) =>
        Number(parseResult(hexCount, await endpoint.call("eth_chainId", []), "eth_chainId")),
      toKey: String,
    });
    // If the given endpoints serve the cluster's own chain, the wallet has the same nonces there, so it is the same
    // wallet.
    if (chainId === homeChain.chainId) return homeChainFactory;
    const currentFees = createFeeEstimator(endpoints, quorum);
    return createWalletFactory({ ...homeChain, endpoints, quorum, currentFees, chainId }, chainId);
  }

  return async (wallet, rpcUrls) => {
    if (rpcUrls === undefined) return homeChainFactory(wallet);
    const name = rpcUrls.join();
    const factory = otherChainFactories.getOrInsertComputed(name, () => openOtherChain(rpcUrls));
    factory.catch(() => otherChainFactories.delete(name));
    return (await factory)(wallet);
  };
}

function createWalletFactory(
  plainOptions: SharedWalletOptions,
  chain: SharedWallet["chain"],
): (wallet: Wallet) => SharedWallet {
  const options = { ...plainOptions, endpoints: plainOptions.endpoints.map(withRateLimitRetries) };
  const { chainId } = options;
  const delivery = createDelivery(plainOptions.endpoints, () => []);

  async function readState(
    wallet: Wallet,
    recorded: WalletState["recorded"],
  ): Promise<WalletState> {
    const [account, dataFee] = await Promise.all([
      readAccount(options, wallet),
      readMedianDataFee(options),
    ]);
    return { ...account, dataFee, address: wallet.address, recorded };
  }

  return (wallet) => ({
    address: wallet.address,
    chain,
    isDevelopmentChain: chainId === developmentChainId,
    readAccount: () => readAccount(options, wallet),
    confirmCount: (recordedCount) => confirmCount(options, wallet, recordedCount),
    async sign(outgoing, nonce, recorded) {
      const state = await readState(wallet, recorded);
      // Without this, an empty wallet would fail in the simulation, with a reason that differs between endpoints.
      const value = BigInt(toCallRequest(outgoing).value);
      if (outgoing.to !== null) requireChecksum(outgoing.to);
      requireAffordable(state, nonce, value);
      const { gas, marketFees, feeMax } = await estimateCost(options, wallet, outgoing);
      const fees = capFees(feeMax, marketFees);
      return requirePayable(state, signOutgoing(wallet, outgoing, { chainId, gas, nonce, fees }));
    },
    async raiseFee(previous, recorded) {
      const outgoing = parseOutgoing(previous);
      const state = await readState(wallet, recorded);
      requireUnusedNonce(state, previous);
      requirePayable(state, previous);
      const { gas, marketFees, feeMax } = await estimateCost(options, wallet, outgoing);
      const fees = chooseHigherFees(state, previous, marketFees, feeMax);
      return requirePayable(
        state,
        signOutgoing(wallet, outgoing, { chainId, gas, nonce: previous.nonce, fees }),
      );
    },
    async signEmpty(previous, recorded) {
      const state = await readState(wallet, recorded);
      if (state.minedCount > previous.nonce) return null;
      const empty = { to: wallet.address };
      const { gas, marketFees } = await estimateCost(options, wallet, empty);
      // It may exceed the limit on fees by one step, because the chain's nodes would not accept it otherwise.
      const fees = raiseFees(parseFees(previous), capFees(options.costMax / gas, marketFees));
      return requirePayable(
        state,
        signOutgoing(wallet, empty, { chainId, gas, nonce: previous.nonce, fees }),
      );
    },
    send: (signed) => sendConfirmed(options, delivery, signed),
    readFinal: (signed) => readFinal(options, signed),
    async fillNonce(nonce, block) {
      if (!(await isNextNonce(options, wallet, nonce, block))) return null;
      const empty = { to: wallet.address };
      const state = { ...(await readState(wallet, [])), minedCount: nonce };
      const { gas, marketFees, feeMax } = await estimateCost(options, wallet, empty);
      const fees = capFees(feeMax, marketFees);
      const signed = signOutgoing(wallet, empty, { chainId, gas, nonce, fees });
      await delivery.broadcast(requirePayable(state, signed).raw);
      return signed.hash;
    },
    hasSigned: ({ from, raw }) =>
      from === undefined ? isSignedBy(wallet, raw) : from === wallet.address,
    async sendBalance(to, recorded) {
      const { balance, minedCount } = await readAccount(options, wallet);
      const isAwaited = (count: number) => recorded.some(({ nonce }) => nonce >= count);
      if (balance === 0n || isAwaited(minedCount)) return;
      const { gas, marketFees, feeMax } = await estimateCost(options, wallet, { to });
      const fees = capFees(feeMax, marketFees);
      const dataFee = await readMedianDataFee(options);
      // Twice the fee for gas, because a chain may add other fees too.
      const value = balance - 2n * gas * fees.maxFeePerGas - dataFee(0);
      if (value <= 0n) return;
      const nonce = await confirmCount(options, wallet, 0);
      // The median above may be a liar's, if another endpoint has failed.
      if (isAwaited(nonce)) return;
      const signed = signOutgoing(
        wallet,
        { to, value: String(value) },
        { chainId, gas, nonce, fees },
      );
      await delivery.broadcast(signed.raw);
      await delivery.waitForReceipt([signed.hash], options.minedTimeoutMs);
    },
  });
}

async function estimateCost(options: SharedWalletOptions, wallet: Wallet, outgoing: Outgoing) {
  const request = { from: wallet.address, ...toCallRequest(outgoing) };
  const [estimate, marketFees] = await Promise.all([
    // With too little gas, the transaction would be mined and fail.
    readMedian(options, "eth_estimateGas", [request], hexCount),
    options.currentFees(),
    request.data === "0x" || request.to === null ? null : requireContract(options, request.to),
  ]);
  const gas = (estimate * 12n) / 10n;
  return { gas, marketFees, feeMax: options.costMax / gas };
}

/** A call of an address without code would succeed, but do nothing. */
async function requireContract({ endpoints, quorum, chainId }: SharedWalletOptions, to: string) {
  const hasCode = await readWithQuorum(endpoints, quorum, {
    query: async (endpoint) => (await endpoint.call("eth_getCode", [to, "latest"])) !== "0x",
    toKey: String,
  });
  if (!hasCode)
    throw new Error(`${to} is not a contract on chain ${chainId}: expected one to call`);
}

function signOutgoing(
  wallet: Wallet,
  outgoing: Outgoing,
  terms: { chainId: number; gas: bigint; nonce: number; fees: Fees },
): SignedTransaction {
  const { to, data, value } = toCallRequest(outgoing);
  const { raw, hash } = signTransaction(wallet, { ...terms, to, data, value: BigInt(value) });
  return {
    from: wallet.address,
    nonce: terms.nonce,
    hash,
    raw,
    maxFeePerGas: String(terms.fees.maxFeePerGas),
    maxPriorityFeePerGas: String(terms.fees.maxPriorityFeePerGas),
  };
}

async function readAccount(options: SharedWalletOptions, { address }: Wallet): Promise<Account> {
  const params = [address, "latest"];
  // In this order, a transaction that is mined in between counts as both paid and pending, and never as neither.
  const minedCount = Number(await readMedian(options, "eth_getTransactionCount", params, hexCount));
  return { minedCount, balance: await readMedian(options, "eth_getBalance", params, hexWei) };
}

async function confirmCount(
  { endpoints, quorum }: SharedWalletOptions,
  { address }: Wallet,
  recordedCount: number,
): Promise<number> {
  // So the endpoints need not agree on how many of the recorded transactions are mined.
  const readCount = async (endpoint: Endpoint, block: string) =>
    Math.max(recordedCount, await fetchCount(endpoint, address, block));
  const [mined, sent] = await readWithQuorum(endpoints, quorum, {
    query: (endpoint) =>
      Promise.all([readCount(endpoint, "latest"), readCount(endpoint, "pending")]),
    toKey: String,
  });
  if (sent <= mined) return mined;
  const summary = `${address} waits for its transaction with nonce ${mined}, which this cluster has not sent`;
  throw new WalletError("unmined", summary);
}

function isNextNonce(
  { endpoints, quorum }: SharedWalletOptions,
  { address }: Wallet,
  nonce: number,
  block: string,
): Promise<boolean> {
  return readWithQuorum(endpoints, quorum, {
    query: async (endpoint) => (await fetchCount(endpoint, address, block)) === nonce,
    toKey: String,
    isPreferred: (isNext) => !isNext,
  });
}

async function fetchCount(endpoint: Endpoint, address: string, block: string): Promise<number> {
  const method = "eth_getTransactionCount";
  return Number(parseResult(hexCount, await endpoint.call(method, [address, block]), method));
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

function toCallRequest({ to, data = "0x", value = "0" }: Outgoing) {
  if ((to !== null || data === "0x") && !/^0x[0-9a-fA-F]{40}$/.test(String(to)))
    throw new Error(`to: expected an address, got "${to}"`);
  if (!/^0x(?:[0-9a-fA-F]{2})*$/.test(data)) throw new Error("data: expected 0x and hex digits");
  if (!/^[0-9]{1,78}$/.test(value))
    throw new Error(`value: expected wei as digits, got "${value}"`);
  const hex: `0x${string}` = `0x${BigInt(value).toString(16)}`;
  return { to: to as `0x${string}` | null, data: data as `0x${string}`, value: hex };
}

function parseOutgoing({ raw }: SignedTransaction): Outgoing {
  const { to, data = "0x", value = 0n } = TxEnvelope.deserialize(raw as TxEnvelope.Serialized);
  return { to: to ?? null, data, value: String(value) };
}

/** An address in one case has no checksum. See EIP-55. */
function requireChecksum(to: string): void {
  if (/[a-f]/.test(to) && /[A-F]/.test(to) && Address.checksum(to) !== to)
    throw new Error(`to: the checksum of ${to} is wrong, so it has a typing mistake`);
}

function parseFees({ maxFeePerGas, maxPriorityFeePerGas }: SignedTransaction): Fees {
  return { maxFeePerGas: BigInt(maxFeePerGas), maxPriorityFeePerGas: BigInt(maxPriorityFeePerGas) };
}
