/**
 * Bounds the bytes that wait in memory for clients: answers until they are taken, messages until they are complete.
 *
 * Beyond the bound, the address with the most bytes loses the call that has lagged for longest. etcd's clients then
 * begin the watch again from where it stood, so they miss nothing.
 */
import type { ServerResponse } from "node:http";
import { networkOf } from "../load/fairQueue.ts";

export type Lag = {
  /** The client's network, from `networkOf`. */
  readonly address: string;
  /** All bytes that are held for the client now. */
  readonly bytes: number;
  /** Ends the client's call. */
  readonly cut: () => void;
};

export type SendBacklog = {
  /** @returns whether nothing was held for the client before */
  track(who: object, lag: Lag): boolean;
  /** The client has caught up, or is gone. */
  release(who: object): void;
};

/** @param bytesMax a single client may exceed it: one answer may be larger */
export function createSendBacklog(bytesMax: number): SendBacklog {
  const lags = new Map<object, Lag>();
  /** Within each address, the client that has lagged for longest comes first. */
  const addresses = new Map<string, { bytes: number; readonly who: Set<object> }>();
  let total = 0;

  function add({ address, bytes }: Lag, sign: 1 | -1): Set<object> {
    const held = addresses.get(address) ?? { bytes: 0, who: new Set() };
    addresses.set(address, held);
    held.bytes += sign * bytes;
    total += sign * bytes;
    return held.who;
  }

  function release(who: object): void {
    const lag = lags.get(who);
    if (lag === undefined) return;
    lags.delete(who);
    const others = add(lag, -1);
    others.delete(who);
    if (others.size === 0) addresses.delete(lag.address);
  }

  function makeRoom(): void {
    let greediest = { bytes: -1, who: new Set<object>() };
    for (const held of addresses.values()) if (held.bytes > greediest.bytes) greediest = held;
    for (const slowest of greediest.who) {
      const lag = lags.get(slowest);
      release(slowest);
      lag?.cut();
      return;
    }
  }

  return {
    release,
    track(who, lag) {
      const known = lags.get(who);
      if (known !== undefined) add(known, -1);
      lags.set(who, lag);
      add(lag, 1).add(who);
      while (total > bytesMax && lags.size > 1) makeRoom();
      return known === undefined;
    },
  };
}

export const sendBacklog = createSendBacklog(64 * 1_024 * 1_024);

/** Sends a piece of an answer. @returns false if the client lags; `drain` is emitted once it has caught up */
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
    address: networkOf(response.socket?.remoteAddress),
    bytes: response.writableLength,
    cut: () => response.destroy(why),
  });
  if (isFirst) response.on("drain", leave).on("close", leave);
  return false;
}
