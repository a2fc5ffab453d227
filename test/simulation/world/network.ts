/**
 * The network between processes: delay, loss, duplication, reordering, cuts.
 *
 * A member's address may lead each sender to another process of that member, because hosts route as they like. But
 * real channels verify the boot, so a message for one boot never reaches another. In `ordered` mode a channel keeps
 * the order, like TCP. The protocol must be safe without it.
 */
import type { Random } from "../../../scripts/lib/random.ts";

export type NetworkSettings = {
  readonly delayMs: number;
  /** Mean of an exponentially distributed delay that is added to `delayMs`. */
  readonly jitterMs: number;
  readonly loss: number;
  readonly duplication: number;
  readonly ordered: boolean;
};

/** The sites at both ends, and the channel between two processes. A client's site is -1. */
export type Path = { readonly from: number; readonly to: number; readonly key: string };

export type Network = {
  /** Calls `deliver` once, twice or never. */
  carry(path: Path, deliver: () => void): void;
  /** Calls `deliver` once or never: for requests and responses, whose channel detects duplicates. */
  carryOnce(path: Path, deliver: () => void): void;
  isCut(from: number, to: number): boolean;
  /** Cuts one direction; the returned function undoes this. A link with several cuts works once all are undone. */
  cut(from: number, to: number): () => void;
  /** Increases the loss; the returned function undoes this. */
  worsen(loss: number): () => void;
  /** From now on no cut or loss applies between these sites, nor between them and clients. */
  connect(sites: readonly number[]): void;
  /** No cuts, no loss, no duplication, until a link is cut again. */
  heal(): void;
};

export function createNetwork(options: {
  readonly settings: NetworkSettings;
  readonly random: Random;
  readonly nowMs: () => number;
  readonly after: (delayMs: number, run: () => void) => void;
}): Network {
  const { random, nowMs, after } = options;
  let { settings } = options;
  let extraLoss = 0;
  /** Counts healings. Cuts and losses that began before the last one are already undone. */
  let healings = 0;
  const cuts = new Map<number, number>();
  const connected = new Set<number>();
  const lastMs = new Map<string, number>();
  const pair = (from: number, to: number) => from * 64 + to;

  function delay(key: string): number {
    const jitter = -Math.log(1 - random.float()) * settings.jitterMs;
    const delayMs = settings.delayMs + jitter;
    if (!settings.ordered) return delayMs;
    const atMs = Math.max(nowMs() + delayMs, lastMs.get(key) ?? 0);
    lastMs.set(key, atMs);
    return atMs - nowMs();
  }

  const isConnected = (from: number, to: number) => connected.has(from) && connected.has(to);
  const isCut = (from: number, to: number) =>
    (cuts.get(pair(from, to)) ?? 0) > 0 && !isConnected(from, to);

  function carryOnce({ from, to, key }: Path, deliver: () => void): boolean {
    const loss = isConnected(from, to) ? 0 : settings.loss + extraLoss;
    if (isCut(from, to) || random.chance(loss)) return false;
    after(delay(key), deliver);
    return true;
  }

  return {
    isCut,
    carry(path, deliver) {
      if (!carryOnce(path, deliver)) return;
      if (random.chance(settings.duplication)) after(delay(path.key), deliver);
    },
    carryOnce,
    cut(from, to) {
      const key = pair(from, to);
      const since = healings;
      cuts.set(key, (cuts.get(key) ?? 0) + 1);
      return () => {
        if (since === healings) cuts.set(key, (cuts.get(key) ?? 0) - 1);
      };
    },
    worsen(loss) {
      const since = healings;
      extraLoss += loss;
      return () => {
        if (since === healings) extraLoss -= loss;
      };
    },
    connect(sites) {
      for (const site of [-1, ...sites]) connected.add(site);
    },
    heal() {
      connected.clear();
      healings += 1;
      cuts.clear();
      extraLoss = 0;
      settings = { ...settings, loss: 0, duplication: 0 };
    },
  };
}
