/**
 * Keeps what clients send before they have a member, within one total.
 *
 * Only a socket that is being read notices that its client has given up. That client may have repeated its request since, so
 * the request must not reach a member late. Therefore a client is read before anything of it is forwarded.
 *
 * A client that sends more than a small request needs a share of the total, and is paused until one is free. A share fits the
 * largest request, so no client waits for more while it holds one.
 */
import type { Socket } from "node:net";
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";

export const keptLimits = {
  totalBytes: 32 * 2 ** 20,
  /** The largest request of etcd's API fits. */
  shareBytes: 4 * 2 ** 20,
  /** This much needs no share. A gRPC client sends less until the member has responded. */
  smallBytes: 96 * 1_024,
  /** While others wait, a client is disconnected if no member has taken any of its share for this long. */
  stallMs: 10_000,
} as const;

/** The state of one tunnel. Each holder has its timer for `stallMs`, and each waiting client a function that resumes it. */
export type Shares = {
  readonly holders: Map<Socket, NodeJS.Timeout>;
  readonly waiting: Map<Socket, () => void>;
};

type KeptBytes = {
  /** Resolves once the client needs no share, has one, or has closed. */
  waitForTurn(): Promise<void>;
  /** Leaves the client paused. @returns false if either side has closed */
  sendTo(member: Socket): Promise<boolean>;
  /** For another reader of the paused client. It keeps its share until it closes. */
  putBack(): void;
};

/** Starts to read from the client. */
export function keepBytes(shares: Shares, client: Socket, firstBytes: Buffer): KeptBytes {
  const kept = [firstBytes];
  let caughtUp: Promise<void> | null = null;

  function keep(bytes: Buffer): void {
    kept.push(bytes);
    if (client.bytesRead > keptLimits.shareBytes) client.pause();
    else if (client.bytesRead > keptLimits.smallBytes) caughtUp ??= readWithShare(shares, client);
  }

  function release(): void {
    kept.length = 0;
    releaseShare(shares, client);
  }

  async function waitForTurn(): Promise<void> {
    // By the end of this turn, all that has arrived with the first bytes is read.
    await nextTurn();
    await caughtUp;
  }

  function putBack(): void {
    client.off("data", keep).pause();
    for (const bytes of kept.splice(0).reverse()) client.unshift(bytes);
    if (shares.waiting.has(client)) release();
  }

  async function sendTo(member: Socket): Promise<boolean> {
    if (caughtUp !== null) await caughtUp;
    client.off("data", keep).pause();
    // A write to a stalled member ends only when its socket is destroyed.
    const abandon = () => member.destroy();
    client.once("close", abandon);
    while (kept.length > 0 && client.readable && member.writable) {
      await new Promise((resolve) => member.write(kept.shift() ?? "", resolve));
      shares.holders.get(client)?.refresh();
    }
    client.off("close", abandon).off("close", release);
    release();
    return client.readable && !member.destroyed;
  }

  client.on("data", keep).once("close", release);
  return { waitForTurn, sendTo, putBack };
}

/** Resolves once the client has a share and all that it sent meanwhile is read, or once it has closed. */
async function readWithShare(shares: Shares, client: Socket): Promise<void> {
  const { promise: turn, resolve } = Promise.withResolvers<void>();
  shares.waiting.set(client, resolve);
  grantShares(shares);
  if (shares.holders.has(client)) return;
  client.pause();
  await turn;
  if (!shares.holders.has(client)) return;
  client.resume();
  for (let bytesRead = 0; client.readable && bytesRead < client.bytesRead;) {
    bytesRead = client.bytesRead;
    // The kernel needs a moment to pass on what the client has buffered. Sockets are then read before the turn ends.
    await pause(5);
    await nextTurn();
  }
}

function grantShares(shares: Shares): void {
  const { holders, waiting } = shares;
  for (const [client, resume] of waiting) {
    if (holders.size * keptLimits.shareBytes >= keptLimits.totalBytes) return;
    const timer = setInterval(() => {
      if (waiting.size > 0) releaseShare(shares, client.destroy());
    }, keptLimits.stallMs);
    holders.set(client, timer.unref());
    waiting.delete(client);
    resume();
  }
}

function releaseShare(shares: Shares, client: Socket): void {
  clearInterval(shares.holders.get(client));
  shares.holders.delete(client);
  shares.waiting.get(client)?.();
  shares.waiting.delete(client);
  grantShares(shares);
}
