/**
 * Reads ASN.1 in the distinguished encoding (DER), as far as certificates need it. Node's own
 * parser does not provide Intel's extension and revocation lists.
 *
 * @see ITU-T X.690
 */

export class DerError extends Error {
  override readonly name = "DerError";
}

export type Der = {
  readonly tag: number;
  readonly content: Uint8Array;
  /** Tag, length and content: the bytes covered by a signature over this element. */
  readonly whole: Uint8Array;
};

export const tags = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
} as const;

/** @throws DerError when `bytes` is not exactly one element */
export function readDer(bytes: Uint8Array): Der {
  const [element, ...extraElements] = readAll(bytes);
  if (element === undefined || extraElements.length > 0) {
    throw new DerError(
      `expected one element, got ${extraElements.length + (element === undefined ? 0 : 1)}`,
    );
  }
  return element;
}

/** The elements within a constructed one. */
export function readChildren(parent: Der): readonly Der[] {
  if ((parent.tag & 0x20) === 0) throw new DerError(`tag ${parent.tag} cannot contain elements`);
  return readAll(parent.content);
}

/** Returns `element` if it has this tag. */
export function expectTag(element: Der | undefined, tag: number): Der {
  if (element?.tag === tag) return element;
  throw new DerError(`expected tag ${tag}, got ${element === undefined ? "none" : element.tag}`);
}

/** In dotted form, such as 1.2.840.10045.4.3.2. */
export function readObjectId(element: Der | undefined): string {
  const { content } = expectTag(element, tags.objectId);
  const arcs: number[] = [];
  let arc = 0;
  for (const byte of content) {
    arc = arc * 128 + (byte & 0x7f);
    if (!Number.isSafeInteger(arc)) throw new DerError("an object identifier's arc is too large");
    if (byte >= 0x80) continue;
    arcs.push(arc);
    arc = 0;
  }
  const [first = 0, ...remainingArcs] = arcs;
  const root = Math.min(2, Math.floor(first / 40));
  return [root, first - root * 40, ...remainingArcs].join(".");
}

/** A non-negative whole number of at most 6 bytes. */
export function readInteger(element: Der | undefined): number {
  const { content } = expectTag(element, tags.integer);
  if (content.length === 0 || content.length > 6 || (content[0] ?? 0) >= 0x80) {
    throw new DerError("expected a whole number of at most 6 bytes");
  }
  return content.reduce((number, byte) => number * 256 + byte, 0);
}

/** Milliseconds since the Unix epoch. */
export function readTime(element: Der | undefined): number {
  const text = Buffer.from(element?.content ?? []).toString("latin1");
  const pattern = element?.tag === tags.utcTime ? /^(\d\d)(\d{10})Z$/ : /^(\d{4})(\d{10})Z$/;
  const isTime = element?.tag === tags.utcTime || element?.tag === tags.generalizedTime;
  const [, year = "", rest = ""] = (isTime ? pattern.exec(text) : null) ?? [];
  // RFC 5280, 4.1.2.5.1: two digits mean 1950 to 2049.
  const fullYear = year.length === 4 ? year : `${Number(year) < 50 ? "20" : "19"}${year}`;
  const [month, day, hour, minute, second] = rest.match(/\d\d/g) ?? [];
  const ms = Date.parse(`${fullYear}-${month}-${day}T${hour}:${minute}:${second}Z`);
  if (Number.isNaN(ms)) throw new DerError("expected a UTCTime or a GeneralizedTime");
  return ms;
}

function readAll(bytes: Uint8Array): Der[] {
  const elements: Der[] = [];
  let offset = 0;
  while (offset < bytes.length) {
    const element = readOne(bytes, offset);
    elements.push(element);
    offset += element.whole.length;
  }
  return elements;
}

function readOne(bytes: Uint8Array, offset: number): Der {
  const [tag, lengthByte] = bytes.subarray(offset, offset + 2);
  if (tag === undefined || lengthByte === undefined)
    throw new DerError("it ends within an element");
  if ((tag & 0x1f) === 0x1f) throw new DerError("tags of several bytes are not expected");
  const lengthBytes = lengthByte < 0x80 ? 0 : lengthByte & 0x7f;
  if (lengthByte === 0x80 || lengthBytes > 3)
    throw new DerError("a length is not in the expected form");
  const contentOffset = offset + 2 + lengthBytes;
  const length =
    lengthBytes === 0
      ? lengthByte
      : bytes.subarray(offset + 2, contentOffset).reduce((sum, byte) => sum * 256 + byte, 0);
  const end = contentOffset + length;
  if (end > bytes.length) throw new DerError("an element is longer than its container");
  return { tag, content: bytes.subarray(contentOffset, end), whole: bytes.subarray(offset, end) };
}
