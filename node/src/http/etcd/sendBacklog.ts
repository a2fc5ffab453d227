/**
 * Bounds the bytes that are buffered for clients: responses until they are read, and messages until they are complete.
 *
 * When the limit is exceeded, the address with the most buffered bytes has its longest-lagging call closed. etcd's
 * clients then resume their watch from the last revision they received, so they miss nothing.
 */

import type { ServerResponse } from "node:http";
import { type LoadLimit, recordRefusal } from "../../lib/loadLimits.ts";
import { sizeBudget } from "../../lib/memoryLimit.ts";
import { toClientNetwork } from "../../runtime/network/addresses.ts";
import { getRemoteAddress } from "../../runtime/network/proxyProtocol.ts";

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
  /**
   * Like `track`, but it makes room only at the cost of addresses that hold more than the client's would.
   * @param usableBytes a lower limit on the total, for this entry
   * @returns false if there is no room, and the client's entry is unchanged
   */
  admit(client: object, entry: BacklogEntry, usableBytes?: number): boolean;
  /** Call this when the client has caught up, or has disconnected. */
  release(client: object): void;
};

/**
 * @param bytesMax the limit for all clients together. A single client may exceed it, because one response may be larger
 */
export function createSendBacklog(bytesMax: number, limit: LoadLimit = "buffers"): SendBacklog {
  const entries = new Map<object, BacklogEntry>();
  /** The buffered bytes and the clients of each address. The client that has lagged for longest comes first. */
  const addresses = new Map<string, { bytes: number; readonly clients: Set<object> }>();
  let totalBytes = 0;

  function add({ address, bytes }: BacklogEntry, sign: 1 | -1): Set<object> {
    const usage = addresses.getOrInsertComputed(address, () => ({ bytes: 0, clients: new Set() }));
    usage.bytes += sign * bytes;
    totalBytes += sign * bytes;
    return usage.clients;
  }

  function release(client: object): void {
    const entry = entries.get(client);
    if (entry === undefined) return;
    entries.delete(client);
    const addressClients = add(entry, -1);
    addressClients.delete(client);
    if (addressClients.size === 0) addresses.delete(entry.address);
  }

  function findLargest() {
    let largest = { bytes: -1, clients: new Set<object>() };
    for (const usage of addresses.values()) if (usage.bytes > largest.bytes) largest = usage;
    return largest;
  }

  function disconnectSlowest(): void {
    recordRefusal(limit);
    for (const slowest of findLargest().clients) {
      const entry = entries.get(slowest);
      release(slowest);
      entry?.disconnect();
      return;
    }
  }

  function track(client: object, entry: BacklogEntry): boolean {
    const previousEntry = entries.get(client);
    if (previousEntry !== undefined) add(previousEntry, -1);
    entries.set(client, entry);
    add(entry, 1).add(client);
    while (totalBytes > bytesMax && entries.size > 1) disconnectSlowest();
    return previousEntry === undefined;
  }

  function admit(client: object, entry: BacklogEntry, usableBytes = bytesMax): boolean {
    const addedBytes = entry.bytes - (entries.get(client)?.bytes ?? 0);
    const ownBytes = (addresses.get(entry.address)?.bytes ?? 0) + addedBytes;
    while (totalBytes + addedBytes > usableBytes) {
      if (findLargest().bytes <= ownBytes) {
        recordRefusal(limit);
        return false;
      }
      disconnectSlowest();
    }
    track(client, entry);
    return true;
  }

  return { release, track, admit };
}

export const sendBacklog = createSendBacklog(sizeBudget(64));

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
  const untrack = () => {
    release(response);
    response.off("drain", untrack).off("close", untrack);
  };
  const slowReaderError = new Error("the client did not read its responses");
  const isFirst = track(response, {
    address: response.socket ? toClientNetwork(getRemoteAddress(response.socket)) : "",
    bytes: response.writableLength,
    disconnect: () => response.destroy(slowReaderError),
  });
  if (isFirst) response.on("drain", untrack).on("close", untrack);
  return false;
}
