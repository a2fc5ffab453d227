/**
 * Keys and values are bytes, kept as text with one character per byte (latin1). Such text compares
 * as bytes do, and a short one takes half the memory of an array.
 */
export type Bytes = string & { readonly brand: "Bytes" };

/** @param text all its characters are below U+0100 */
export const toBytes = (text: string): Bytes => text as Bytes;
export const noBytes = toBytes("");

/** Keys from `from` up to, but not including, `to`. If `to` is null, up to the last key. */
export type Interval = { readonly from: Bytes; readonly to: Bytes | null };

/** The first key after `key`. */
export const keyAfter = (key: Bytes): Bytes => toBytes(`${key}\0`);
export const singleKey = (key: Bytes): Interval => ({ from: key, to: keyAfter(key) });

/** All keys that begin with `prefix`. */
export function prefixInterval(prefix: Bytes): Interval {
  const trimmed = prefix.replace(/\xff+$/, "");
  if (trimmed === "") return { from: prefix, to: null };
  const last = trimmed.charCodeAt(trimmed.length - 1);
  return { from: prefix, to: toBytes(trimmed.slice(0, -1) + String.fromCharCode(last + 1)) };
}

export function isWithin(key: Bytes, { from, to }: Interval): boolean {
  return key >= from && (to === null || key < to);
}

/** @returns null when they have no key in common */
export function intersect(one: Interval, other: Interval): Interval | null {
  const from = isWithin(other.from, { from: one.from, to: null }) ? other.from : one.from;
  const [first, second] = [one.to ?? other.to, other.to ?? one.to];
  const to = first === null || second === null || first < second ? first : second;
  return to === null || from < to ? { from, to } : null;
}
