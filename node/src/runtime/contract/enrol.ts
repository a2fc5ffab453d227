/** Registers this wallet with the contract, and reports when someone else has to act first. */
import { setTimeout as pause } from "node:timers/promises";
import type { BootKey } from "../../consensus/state/ids.ts";
import { ClusterError } from "../../errors.ts";
import { retry } from "../lib/retry.ts";
import type { Chain, Log, Registration, Standing } from "../ports.ts";

export type EnrolOptions = {
  readonly chain: Pick<
    Chain,
    | "standing"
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
  readonly onWaiting: (what: string | null) => void;
  readonly log: Log;
  readonly signal: AbortSignal;
};

type Listed = Extract<Standing, { kind: "registered" }>;

/** Time between two checks whether someone else has acted. It grows, as RPC endpoints limit the number of calls. */
const lookAgainMs = 1_000;
const lookAgainMsMax = 10_000;

/**
 * Resolves once the contract lists this wallet with the addresses of this process.
 *
 * @returns `this-boot` when this process itself registered the boot key in the contract, so that it has not forgotten
 * anything; `earlier-boot` when this process is a restart
 */
export async function enrol(options: EnrolOptions): Promise<"this-boot" | "earlier-boot"> {
  const { log, signal, onWaiting } = options;
  let lastReason = "";
  const say = (what: string) => {
    onWaiting(what);
    if (what !== lastReason) log.info({ waitingFor: what }, "waiting");
    lastReason = what;
  };
  const attempt = attempts(options, say);
  let pauseMs = lookAgainMs;
  for (;;) {
    const outcome = await retry(attempt, {
      signal,
      onFailure: (error) => say(`the chain: ${error instanceof Error ? error.message : error}`),
    });
    if (outcome !== "wait") {
      onWaiting(null);
      return outcome;
    }
    await pause(pauseMs, undefined, { signal });
    pauseMs = Math.min(pauseMs * 1.5, lookAgainMsMax);
  }
}

/** Reads the contract once and acts on it. Each attempt knows whether an earlier one may have registered. */
function attempts(
  options: EnrolOptions,
  tell: (what: string) => void,
): () => Promise<"this-boot" | "earlier-boot" | "wait"> {
  const { chain, bootKey, tokenId, registration, log } = options;
  let mayBeRegistered = false;

  async function attempt(): Promise<"this-boot" | "earlier-boot" | "wait"> {
    const standing = await chain.standing();
    switch (standing.kind) {
      case "registered":
        if (tokenId !== null && tokenId !== standing.tokenId) noteToken(options, standing);
        await publish(options, standing, tell);
        // A cold start lists recovering boots as well, so the key alone does not show that this process registered.
        if (standing.bootKey === bootKey && mayBeRegistered) return "this-boot";
        if (standing.waiting) return reregister(await registration());
        await announce(options);
        return "earlier-boot";
      case "revoked":
        tell(`nothing: the owner revoked token ${standing.tokenId}, this wallet cannot register`);
        return "wait";
      case "no-token":
        if (tokenId === null) {
          tell(`a membership token for wallet ${standing.wallet}: mint or assign one to it`);
          return "wait";
        }
        return register(tokenId, await registration());
      case "token":
        return register(tokenId ?? standing.tokenId, await registration());
      default:
        return standing satisfies never;
    }
  }

  function register(token: bigint, own: Registration): Promise<"this-boot"> {
    log.info({ tokenId: token.toString() }, "registering");
    return noted(() => chain.register(token, own));
  }

  function reregister({ quoteHash }: Registration): Promise<"this-boot"> {
    log.info({}, "registering this boot in place of the one that waits to become a member");
    return noted(() => chain.reregister(bootKey, quoteHash));
  }

  /** The flag is set before sending, as the transaction may be mined even if its answer is lost. */
  async function noted(send: () => Promise<void>): Promise<"this-boot"> {
    const before = mayBeRegistered;
    mayBeRegistered = true;
    try {
      await send();
      return "this-boot";
    } catch (error) {
      // The contract refused it, so it was not mined. A cold start might still list this boot.
      if (isRefusal(error)) mayBeRegistered = before;
      throw error;
    }
  }

  return attempt;
}

function isRefusal(error: unknown): boolean {
  return error instanceof ClusterError && error.fault.code === "chain.reverted";
}

function noteToken({ tokenId, log }: EnrolOptions, listed: Listed): void {
  const tokens = { registered: `${listed.tokenId}`, TOKEN_ID: `${tokenId}` };
  log.warn(tokens, "this node is registered with another token: TOKEN_ID counts once it has left");
}

/**
 * Updates the addresses in the contract, which members and clients use. If that fails, this node takes part under the
 * old address, as long as that one still leads to it.
 */
async function publish(
  { chain, endpoint, peerEndpoint }: EnrolOptions,
  listed: Listed,
  tell: (what: string) => void,
): Promise<void> {
  const move = async (name: string, from: string, to: string, send: () => Promise<void>) => {
    if (from === to) return;
    tell(`the chain: the contract lists ${from} as ${name}, and is told of ${to}`);
    await send().catch((error: unknown) => {
      const reason = error instanceof Error ? error.message : String(error);
      const what = `the contract lists ${from} as ${name}, and cannot be told of ${to}`;
      throw new Error(`${what}: ${reason}`, { cause: error });
    });
  };
  // Update this one first: without it, a restarted node cannot rejoin.
  await move("PEER_ENDPOINT", listed.peerEndpoint, peerEndpoint, () =>
    chain.updatePeerEndpoint(peerEndpoint),
  );
  await move("ENDPOINT", listed.endpoint, endpoint, () => chain.updateEndpoint(endpoint));
}

/** Announces the restart on the chain. The roster does not change, so nothing depends on it. */
async function announce({ chain, bootKey, registration, log }: EnrolOptions): Promise<void> {
  try {
    const { quoteHash } = await registration();
    await chain.announceBoot(bootKey, quoteHash);
  } catch (error) {
    log.warn({ error: String(error) }, "this restart could not be announced on the chain");
  }
}
