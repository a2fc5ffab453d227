/**
 * NFT registration: registers this node's wallet with the membership contract, using its membership NFT. Reports when
 * someone else has to act first, for example to mint the token. The contract's side is `register` in Roster.sol.
 *
 * Next, as a member, the node watches its leader in consensus/leadership/leaderMonitor.ts.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { BootKey } from "../../consensus/state/ids.ts";
import { ClusterError } from "../../errors.ts";
import { retry } from "../lib/retry.ts";
import { chooseWaitPauseMs } from "../lib/waitPause.ts";
import type { Chain, Log, Registration, RegistrationStatus } from "../ports.ts";

export type NftRegistrationOptions = {
  readonly chain: Pick<
    Chain,
    | "readRegistrationStatus"
    | "register"
    | "reregister"
    | "announceBoot"
    | "updateEndpoint"
    | "updatePeerEndpoint"
  >;
  readonly bootKey: BootKey;
  /** The addresses at which clients and members reach this process. */
  readonly endpoint: string;
  readonly peerEndpoint: string;
  /** The token to register with; null to use the one that the contract finds for this wallet. */
  readonly tokenId: bigint | null;
  readonly registration: () => Promise<Registration>;
  readonly hasRejoined: () => boolean;
  readonly hasSpareFunds: () => boolean;
  readonly onWaiting: (reason: string | null) => void;
  readonly log: Log;
  readonly signal: AbortSignal;
};

type RegisteredStatus = Extract<RegistrationStatus, { kind: "registered" }>;

/** The shortest time between two checks of whether someone else has acted. */
const pollIntervalMs = 1_000;

/**
 * Resolves once the contract lists this wallet with the addresses of this process.
 *
 * @returns `this-boot` when this process itself registered the boot key in the contract, so it cannot have lost any
 * state; `earlier-boot` when this process is a restart
 */
export async function registerWithNft(
  options: NftRegistrationOptions,
): Promise<"this-boot" | "earlier-boot"> {
  const { log, signal, onWaiting } = options;
  let lastReason = "";
  const reportWaiting = (reason: string) => {
    onWaiting(reason);
    if (reason !== lastReason) log.info({ waitingFor: reason }, "waiting");
    lastReason = reason;
  };
  const attempt = createRegistrationAttempt(options, reportWaiting);
  const startMs = performance.now();
  for (;;) {
    const outcome = await retry(attempt, {
      signal,
      isMetered: true,
      onFailure: (error) =>
        reportWaiting(`the chain: ${error instanceof Error ? error.message : error}`),
    });
    if (outcome !== "wait") {
      onWaiting(null);
      return outcome;
    }
    const pauseMs = chooseWaitPauseMs(performance.now() - startMs, pollIntervalMs);
    await pause(pauseMs, undefined, { signal });
  }
}

/**
 * Creates a function that reads the contract once and acts on the result. It remembers whether an earlier attempt may
 * have registered.
 */
function createRegistrationAttempt(
  options: NftRegistrationOptions,
  reportWaiting: (reason: string) => void,
): () => Promise<"this-boot" | "earlier-boot" | "wait"> {
  const { chain, bootKey, tokenId, registration, log } = options;
  let mayBeRegistered = false;

  async function attempt(): Promise<"this-boot" | "earlier-boot" | "wait"> {
    const status = await chain.readRegistrationStatus();
    switch (status.kind) {
      case "registered":
        if (tokenId !== null && tokenId !== status.tokenId) warnOfOtherToken(options, status);
        await updateEndpoints(options, status, reportWaiting);
        // A cold start lists recovering boots as well, so the key alone does not show that this process registered.
        if (status.bootKey === bootKey && mayBeRegistered) return "this-boot";
        if (status.waiting) return reregister(await registration());
        void announceRestart(options);
        return "earlier-boot";
      case "revoked":
        reportWaiting(
          `nothing: the owner revoked token ${status.tokenId}, this wallet cannot register`,
        );
        return "wait";
      case "no-token":
        if (tokenId === null) {
          reportWaiting(`a membership token for wallet ${status.wallet}: mint or assign one to it`);
          return "wait";
        }
        return register(tokenId, await registration());
      case "token":
        return register(tokenId ?? status.tokenId, await registration());
      default:
        return status satisfies never;
    }
  }

  async function register(token: bigint, details: Registration): Promise<"this-boot"> {
    log.info({ tokenId: token.toString() }, "registering");
    const outcome = await sendRegistration(() => chain.register(token, details));
    log.info({ event: "registered", tokenId: token.toString() }, "registered with the contract");
    return outcome;
  }

  function reregister({ quoteHash }: Registration): Promise<"this-boot"> {
    log.info({}, "registering this boot in place of the one that waits to become a member");
    return sendRegistration(() => chain.reregister(bootKey, quoteHash));
  }

  /** `mayBeRegistered` is set before sending, as the transaction may be mined even if its response is lost. */
  async function sendRegistration(send: () => Promise<void>): Promise<"this-boot"> {
    const mayHaveBeenRegistered = mayBeRegistered;
    mayBeRegistered = true;
    try {
      await send();
      return "this-boot";
    } catch (error) {
      // The contract refused it, so it was not mined. A cold start might still list this boot.
      if (isRefusal(error)) mayBeRegistered = mayHaveBeenRegistered;
      throw error;
    }
  }

  return attempt;
}

function isRefusal(error: unknown): boolean {
  return error instanceof ClusterError && error.fault.code === "chain.reverted";
}

function warnOfOtherToken(
  { tokenId, log }: NftRegistrationOptions,
  listed: RegisteredStatus,
): void {
  const tokens = { registered: `${listed.tokenId}`, TOKEN_ID: `${tokenId}` };
  log.warn(
    tokens,
    "this node is registered with another token: TOKEN_ID takes effect only after it has left the cluster",
  );
}

/**
 * Updates the addresses in the contract, which members and clients use. If that fails, this node takes part under its
 * old address, as long as it is still reachable there.
 */
async function updateEndpoints(
  { chain, endpoint, peerEndpoint }: NftRegistrationOptions,
  listed: RegisteredStatus,
  reportWaiting: (reason: string) => void,
): Promise<void> {
  const update = async (name: string, from: string, to: string, send: () => Promise<void>) => {
    if (from === to) return;
    reportWaiting(
      `the chain: the contract lists ${from} as ${name}, and is being updated to ${to}`,
    );
    await send().catch((error: unknown) => {
      const reason = error instanceof Error ? error.message : String(error);
      const what = `the contract lists ${from} as ${name}, and could not be updated to ${to}`;
      throw new Error(`${what}: ${reason}`, { cause: error });
    });
  };
  // Update the peer endpoint first: without it, a restarted node cannot rejoin.
  await update("PEER_ENDPOINT", listed.peerEndpoint, peerEndpoint, () =>
    chain.updatePeerEndpoint(peerEndpoint),
  );
  await update("ENDPOINT", listed.endpoint, endpoint, () => chain.updateEndpoint(endpoint));
}

/**
 * Announces the restart on the chain. The roster does not change, so nothing depends on it. A node may restart in a loop,
 * so it pays only for a boot that has rejoined, and never from the funds that it needs for elections.
 */
async function announceRestart(options: NftRegistrationOptions): Promise<void> {
  const { chain, bootKey, registration, hasRejoined, log, signal } = options;
  try {
    while (!hasRejoined()) await pause(pollIntervalMs, undefined, { signal });
    if (!options.hasSpareFunds()) throw new Error("the wallet is low on funds");
    const { quoteHash } = await registration();
    await chain.announceBoot(bootKey, quoteHash);
  } catch (error) {
    if (signal.aborted) return;
    log.warn({ error: String(error) }, "this restart could not be announced on the chain");
  }
}
