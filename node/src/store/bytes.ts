/**
 * Keys and values are bytes, kept as strings with one character per byte (latin1). These strings compare as the bytes
 * do, and a short string takes half the memory of a byte array.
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

/** Equals `key.startsWith(prefix)`, which V8 compiles to a loop that takes five times as long for an app's prefix. */
export function hasPrefix(key: string, prefix: string): boolean {
  return key.lastIndexOf(prefix, 0) === 0;
}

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

/** @returns null when the intervals have no key in common */
export function intersect(a: Interval, b: Interval): Interval | null {
  const from = isWithin(b.from, { from: a.from, to: null }) ? b.from : a.from;
  const [first, second] = [a.to ?? b.to, b.to ?? a.to];
  const to = first === null || second === null || first < second ? first : second;
  return to === null || from < to ? { from, to } : null;
}

/** The smallest interval that contains both. */
export function enclose(a: Interval, b: Interval): Interval {
  const { from } = a.from < b.from ? a : b;
  const { to } = a.to === null || (b.to !== null && b.to < a.to) ? a : b;
  return { from, to };
}

/** The parts of an interval that lie outside another one, in order. */
export function subtract(interval: Interval, { from, to }: Interval): readonly Interval[] {
  if (intersect(interval, { from, to }) === null) return [interval];
  const sides = [{ from: noBytes, to: from }, ...(to === null ? [] : [{ from: to, to: null }])];
  return sides.flatMap((side) => intersect(interval, side) ?? []);
}
