/**
 * Checks that ABI-encoded data contains each part once, as Solidity writes it.
 *
 * A stranger's contract may write offsets that all point to the same bytes. Then some kilobytes decode to gigabytes,
 * which would crash every node that reads them.
 */
import type * as AbiParameters from "ox/AbiParameters";

type Parameter = AbiParameters.Parameter;

const wordBytes = 32;

/** @param data 0x-hex @throws Error if its parts, laid side by side, would be longer than the data */
export function requireNoOverlap(types: readonly Parameter[], data: string): void {
  let left = (data.length - 2) / 2;

  function consume(bytes: number): void {
    left -= bytes;
    // Not `left < 0`, because a length of NaN is invalid too.
    if (!(left >= 0)) throw new Error("its parts overlap: expected each of them once");
  }

  function numberAt(at: number): number {
    const digit = 2 + 2 * at;
    return Number(`0x${data.slice(digit, digit + 2 * wordBytes)}`);
  }

  /** Visits parts in a row. Those of variable length have their offset from the row's start here. */
  function visitRow(parts: readonly Parameter[], start: number): void {
    let at = start;
    for (const part of parts) {
      const size = staticSize(part) ?? wordBytes;
      consume(size);
      if (staticSize(part) === null) visit(part, start + numberAt(at));
      at += size;
    }
  }

  function visit(part: Parameter, at: number): void {
    const list = parseArrayType(part);
    if (list === null && "components" in part) {
      visitRow(part.components, at);
      return;
    }
    const length = list?.length ?? numberAt(at);
    const start = list !== null && list.length !== null ? at : at + wordBytes;
    if (list === null) {
      consume(wordBytes + length);
      return;
    }
    const size = staticSize(list.item);
    // Even items of size 0 would take time.
    consume(length * Math.max(1, size ?? wordBytes));
    for (let nth = 0; size === null && nth < length; nth += 1) {
      visit(list.item, start + numberAt(start + nth * wordBytes));
    }
  }

  visitRow(types, 0);
}

function parseArrayType(
  part: Parameter,
): { readonly item: Parameter; readonly length: number | null } | null {
  const [, type, length = ""] = /^(.*)\[(\d*)\]$/.exec(part.type) ?? [];
  if (type === undefined) return null;
  return { item: { ...part, type } as Parameter, length: length === "" ? null : Number(length) };
}

/** The size in bytes; null if it is variable. */
function staticSize(part: Parameter): number | null {
  const list = parseArrayType(part);
  if (list !== null) {
    const size = staticSize(list.item);
    return list.length === null || size === null ? null : list.length * size;
  }
  if (!("components" in part)) return /^(bytes|string)$/.test(part.type) ? null : wordBytes;
  const sizes = part.components.map(staticSize);
  return sizes.reduce<number | null>(
    (sum, size) => (sum === null || size === null ? null : sum + size),
    0,
  );
}
