/**
 * This process's enclave: its identity, the key derivation of its wallet, and quotes, all through dstack's guest agent.
 * `readEnclave` derives the wallet, agent.ts calls the SDK's `getKey`, and ../keyProof.ts has the derivation path and its
 * proof. Next, proveBoot.ts gets the quote that binds this wallet to the enclave's code.
 *
 * Safety assumes: the socket is the guest agent's own, as it is inside a CVM. Liveness assumes: the guest agent
 * responds sooner or later. Until then `openEnclave` waits.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import type { MemberId } from "../../consensus/state/ids.ts";
import type { KeyProof, Wallet } from "../../runtime/attestation.ts";
import { retry } from "../../runtime/lib/retry.ts";
import type { Log } from "../../runtime/ports.ts";
import { EnclaveError, getWalletDerivation, proveKey } from "../keyProof.ts";
import { type Agent, type AgentInfo, createGuestAgent, type Quoted } from "./agent.ts";
import type { SavedWallet } from "./savedKeys.ts";
import { createWallet } from "./wallet.ts";

export type Enclave = AgentInfo & {
  readonly wallet: Wallet;
  readonly keyProof: KeyProof;
  /** Address of the KMS root behind `keyProof`; see `ProvenKey` for app epochs after 0. */
  readonly kmsRoot: MemberId;
  /** The root from which the guest agent derives keys. It differs from `kmsRoot` if the CVM has booted after a rotation. */
  readonly agentKmsRoot: MemberId;
  /** The wallet's key and its proof, to be saved for boots after a rotation. It is a function, so no log can show the key. */
  exportWallet(): SavedWallet;
  /**
   * @param reportData at most 64 bytes; the agent pads with zeros on the right
   * @throws EnclaveError
   */
  quote(reportData: Uint8Array): Promise<Quoted>;
  /**
   * 32 bytes as hex, derived for this app and `path`: the same on all its instances that have this `agentKmsRoot`.
   *
   * @throws EnclaveError
   */
  secret(path: string): Promise<string>;
};

/**
 * Reads identity and wallet from the guest agent, and retries until it responds.
 *
 * @param options.endpoint a socket's path or an http URL; undefined for dstack's default socket
 * @param options.walletSecret 32 bytes, hex; null if every instance of the app may derive this wallet
 * @param options.savedWallet replaces the derived wallet, if it was saved for the same app, instance and secret
 * @param options.onWaiting called after every failed attempt with what the node waits for
 * @throws the signal's reason, once it is aborted
 */
export async function openEnclave(options: {
  readonly endpoint?: string | undefined;
  readonly walletSecret?: string | null;
  readonly savedWallet?: SavedWallet | undefined;
  readonly log: Log;
  readonly onWaiting?: (reason: string) => void;
  readonly signal?: AbortSignal;
}): Promise<Enclave> {
  const { endpoint, walletSecret = null, savedWallet, log, onWaiting, signal } = options;
  const agent = createGuestAgent(endpoint);
  let lastReason = "";
  const enclave = await retry(() => readEnclave(agent, walletSecret, savedWallet), {
    signal,
    onFailure(error) {
      if (!(error instanceof EnclaveError)) throw error;
      onWaiting?.(error.message);
      if (error.message !== lastReason)
        log.warn({ fault: error.fault }, "waiting for the guest agent");
      lastReason = error.message;
    },
  });
  const { instanceId, appId, composeHash, wallet, kmsRoot, agentKmsRoot } = enclave;
  const identity = { instanceId, appId, composeHash, wallet: wallet.address, kmsRoot };
  log.info({ event: "key-derived", ...identity }, "the guest agent reported this node's identity");
  if (agentKmsRoot !== kmsRoot) {
    log.warn(
      { kmsRoot, agentKmsRoot },
      "dstack's KMS has a new root or the app a new key, and this node continues with its saved keys: `dstack-cluster doctor` says what to do",
    );
  }
  return enclave;
}

/** One attempt of `openEnclave`. @throws EnclaveError */
export async function readEnclave(
  agent: Agent,
  secret: string | null,
  saved: SavedWallet | undefined,
): Promise<Enclave> {
  const info = await agent.info();
  const { path, purpose } = getWalletDerivation(info.instanceId, secret);
  const { appId } = info;
  const derived = await agent.key(path, purpose);
  const agentKmsRoot = proveKey(derived, purpose, appId).kmsRoot;
  const savedWallet =
    saved?.appId === appId && saved.path === path
      ? saved
      : {
          appId,
          path,
          key: bytesToHex(derived.key),
          signatureChain: derived.signatureChain.map(bytesToHex),
        };
  const key = hexToBytes(savedWallet.key);
  const signatureChain = savedWallet.signatureChain.map(hexToBytes);
  const { proof, kmsRoot } = proveKey({ key, signatureChain }, purpose, appId);
  return {
    ...info,
    wallet: createWallet(key),
    keyProof: proof,
    kmsRoot,
    agentKmsRoot,
    exportWallet: () => savedWallet,
    quote: (reportData) => agent.quote(reportData),
    secret: async (path) => (await agent.key(path, "service")).key.toHex(),
  };
}
