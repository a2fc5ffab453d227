/**
 * Deletes the nonces of signed calls without making replays possible. Every call that was refused before is still
 * refused afterwards, in one of two ways.
 *
 * A nonce is normally a time. Once that time has passed, the nonce is merged into one floor for all addresses without a
 * row. New calls carry the current time, which is above the floor.
 *
 * A nonce in the future would raise the floor for everybody. So it is deleted only if root asks for that, and its
 * address goes into a Bloom filter of addresses that may never call again. The filter takes at most 1.5 MB. With
 * 500,000 addresses in it, it also matches about one other address in 2,000. Addresses with a row are not affected.
 *
 * The floor and the filter are rows of the nonces' own table, so every service that checks nonces sees them.
 */
import * as Base64 from "ox/Base64";
import * as Bytes from "ox/Bytes";
import * as Hash from "ox/Hash";
import type { ReclaimOptions } from "../framework/declarations.ts";
import type { Rows, WritableRows } from "../framework/tables.ts";

/** A nonce, or a part of the filter in Base64. */
export type NonceRow = number | string;

const floorId = "floor";
/** The floor stays this far in the past, for calls in flight and for clocks that are behind. */
const floorAgeMs = 600_000;
/** An address is not blocked for a clock that is ahead by less than this. */
const clockAheadMsMax = 86_400_000;
/** Each part starts with a random salt, so that nobody can choose addresses that block a given one. */
const filter = { saltBytes: 16, bitCount: 32_768, bitsPerAddress: 7 };

/** @returns the number that the address's next nonce must exceed; null if the address is blocked */
export function readLastNonce(nonces: Rows<NonceRow>, address: string): number | null {
  const own = nonces.get(address);
  if (own !== undefined) return Number(own);
  const part = readFilterPart(nonces, address);
  const isBlocked =
    part !== null &&
    listBits(part, address).every(({ offset, mask }) => ((part[offset] ?? 0) & mask) !== 0);
  return isBlocked ? null : readFloor(nonces);
}

/** A `reclaim` hook for the table of nonces. */
export function forgetNonce(
  { nonces, now }: { readonly nonces: WritableRows<NonceRow>; readonly now: number },
  id: string,
  { isForced, blockSigners }: ReclaimOptions,
): void {
  if (!id.startsWith("0x")) return;
  const nonce = Number(nonces.get(id));
  if (nonce <= now - (isForced ? 0 : floorAgeMs)) {
    if (nonce > readFloor(nonces)) nonces.set(floorId, nonce);
    nonces.delete(id);
  } else if (blockSigners && nonce > now + clockAheadMsMax) {
    blockAddress(nonces, id);
    nonces.delete(id);
  }
}

function readFloor(nonces: Rows<NonceRow>): number {
  return Number(nonces.get(floorId) ?? -1);
}

function blockAddress(nonces: WritableRows<NonceRow>, address: string): void {
  const part =
    readFilterPart(nonces, address) ??
    Bytes.concat(Bytes.random(filter.saltBytes), new Uint8Array(filter.bitCount / 8));
  for (const { offset, mask } of listBits(part, address)) part[offset] = (part[offset] ?? 0) | mask;
  nonces.set(toFilterId(address), Base64.fromBytes(part));
}

/** The filter has one part for each first byte of an address. */
function toFilterId(address: string): string {
  return `blocked/${address.slice(2, 4)}`;
}

function readFilterPart(nonces: Rows<NonceRow>, address: string): Uint8Array | null {
  const text = nonces.get(toFilterId(address));
  return typeof text === "string" ? Base64.toBytes(text) : null;
}

function listBits(part: Uint8Array, address: string) {
  const salt = part.subarray(0, filter.saltBytes);
  const hash = Hash.sha256(Bytes.concat(salt, Bytes.fromString(address)));
  const view = new DataView(hash.buffer, hash.byteOffset);
  return Array.from({ length: filter.bitsPerAddress }, (_, index) => {
    const bit = view.getUint16(2 * index) % filter.bitCount;
    return { offset: filter.saltBytes + (bit >> 3), mask: 1 << (bit & 7) };
  });
}
