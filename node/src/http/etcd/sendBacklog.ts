/**
 * Bounds the bytes that are buffered for clients: responses until they are read, and messages until they are complete.
 *
 * Beyond the bound, the address with the most bytes loses the call that has lagged for longest. etcd's clients then
 * resume the watch from where it stood, so they miss nothing.
 */
import type { ServerResponse } from "node:http";
import { toClientNetwork } from "../load/fairQueue.ts";

export type BacklogEntry = {
  /** The client's network, from `toClientNetwork`. */
  readonly address: string;
  /** All bytes that are held for the client now. */
  readonly bytes: number;
  /** Ends the client's call. */
  readonly disconnect: () => void;
};

export type SendBacklog = {
  /** @returns whether nothing was held for the client before */
  track(client: object, entry: BacklogEntry): boolean;
  /** The client has caught up, or is gone. */
  release(client: object): void;
};

/** @param bytesMax a single client may exceed it: one answer may be larger */
export function createSendBacklog(bytesMax: number): SendBacklog {
  const entries = new Map<object, BacklogEntry>();
  /** Within each address, the client that has lagged for longest comes first. */
  const addresses = new Map<string, { bytes: number; readonly who: Set<object> }>();
  let total = 0;

  function add({ address, bytes }: BacklogEntry, sign: 1 | -1): Set<object> {
    const held = addresses.get(address) ?? { bytes: 0, who: new Set() };
    addresses.set(address, held);
    held.bytes += sign * bytes;
    total += sign * bytes;
    return held.who;
  }

  function release(client: object): void {
    const entry = entries.get(client);
    if (entry === undefined) return;
    entries.delete(client);
    const others = add(entry, -1);
    others.delete(client);
    if (others.size === 0) addresses.delete(entry.address);
  }

  function makeRoom(): void {
    let largest = { bytes: -1, who: new Set<object>() };
    for (const held of addresses.values()) if (held.bytes > largest.bytes) largest = held;
    for (const slowest of largest.who) {
      const entry = entries.get(slowest);
      release(slowest);
      entry?.disconnect();
      return;
    }
  }

  return {
    release,
    track(client, entry) {
      const known = entries.get(client);
      if (known !== undefined) add(known, -1);
      entries.set(client, entry);
      add(entry, 1).add(client);
      while (total > bytesMax && entries.size > 1) makeRoom();
      return known === undefined;
    },
  };
}

export const sendBacklog = createSendBacklog(64 * 1_024 * 1_024);

/**
 * Sends a piece of a response.
 * @returns false if the client lags; `drain` is emitted once it has caught up
 */
export function send(
  response: ServerResponse,
  piece: Uint8Array | string,
  { track, release }: SendBacklog = sendBacklog,
): boolean {
  if (response.destroyed || response.write(piece)) return true;
  const leave = () => {
    release(response);
    response.off("drain", leave).off("close", leave);
  };
  const why = new Error("the client did not take its answers");
  const isFirst = track(response, {
    address: toClientNetwork(response.socket?.remoteAddress),
    bytes: response.writableLength,
    disconnect: () => response.destroy(why),
  });
  if (isFirst) response.on("drain", leave).on("close", leave);
  return false;
}
