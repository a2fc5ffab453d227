/**
 * Checks that the parts of ABI-encoded data do not overlap, which always holds for data that Solidity encodes.
 *
 * An untrusted contract may emit offsets that all point to the same bytes. A few kilobytes then decode to gigabytes,
 * which would crash every node that reads them.
 */
import type * as AbiParameters from "ox/AbiParameters";

type Parameter = AbiParameters.Parameter;

const wordBytes = 32;

/**
 * @param data 0x-hex
 * @throws Error if the total size of the decoded parts exceeds the size of the data
 */
export function requireNoOverlap(types: readonly Parameter[], data: string): void {
  let remainingBytes = (data.length - 2) / 2;

  function consume(bytes: number): void {
    remainingBytes -= bytes;
    // Negated instead of using `< 0`, so that a length of NaN is rejected too.
    if (!(remainingBytes >= 0)) throw new Error("its parts overlap: expected each of them once");
  }

  function readWord(offset: number): number {
    const hexOffset = 2 + 2 * offset;
    return Number(`0x${data.slice(hexOffset, hexOffset + 2 * wordBytes)}`);
  }

  /**
   * Visits the components of a tuple. For a dynamic component, the tuple contains its offset from the tuple's start.
   */
  function visitTuple(parameters: readonly Parameter[], start: number): void {
    let offset = start;
    for (const parameter of parameters) {
      const size = staticSize(parameter) ?? wordBytes;
      consume(size);
      if (staticSize(parameter) === null) visit(parameter, start + readWord(offset));
      offset += size;
    }
  }

  function visit(parameter: Parameter, offset: number): void {
    const arrayType = parseArrayType(parameter);
    if (arrayType === null && "components" in parameter) {
      visitTuple(parameter.components, offset);
      return;
    }
    const length = arrayType?.length ?? readWord(offset);
    const start = arrayType !== null && arrayType.length !== null ? offset : offset + wordBytes;
    if (arrayType === null) {
      consume(wordBytes + length);
      return;
    }
    const size = staticSize(arrayType.item);
    // Count at least one byte per item, because even empty items take time to decode.
    consume(length * Math.max(1, size ?? wordBytes));
    for (let index = 0; size === null && index < length; index += 1) {
      visit(arrayType.item, start + readWord(start + index * wordBytes));
    }
  }

  visitTuple(types, 0);
}

function parseArrayType(
  parameter: Parameter,
): { readonly item: Parameter; readonly length: number | null } | null {
  const [, type, length = ""] = /^(.*)\[(\d*)\]$/.exec(parameter.type) ?? [];
  if (type === undefined) return null;
  return {
    item: { ...parameter, type } as Parameter,
    length: length === "" ? null : Number(length),
  };
}

/** The size in bytes; null if it is variable. */
function staticSize(parameter: Parameter): number | null {
  const arrayType = parseArrayType(parameter);
  if (arrayType !== null) {
    const size = staticSize(arrayType.item);
    return arrayType.length === null || size === null ? null : arrayType.length * size;
  }
  if (!("components" in parameter))
    return /^(bytes|string)$/.test(parameter.type) ? null : wordBytes;
  const sizes = parameter.components.map(staticSize);
  return sizes.reduce<number | null>(
    (sum, size) => (sum === null || size === null ? null : sum + size),
    0,
  );
}
