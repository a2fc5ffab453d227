/**
 * The Huffman code in which clients may send the texts of headers.
 *
 * @see RFC 7541 §5.2, Appendix B
 */

/**
 * The length in bits of each byte's code, in base 36; the last one is the end symbol's. The codes follow from these:
 * they are assigned by length, and for equal lengths in the order of the bytes.
 */
const encodedLengths = [
  "dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6ca",
  "d67777777777777777777777878djde6f56565666577666567655677777fbeds",
  "kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn",
  "qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrq",
  "u",
].join("");
const endSymbol = 256;
const [lengthMin, lengthMax] = [5, 30];

/** The codes of one length: `symbols[code - first]`. */
type Row = { readonly first: number; readonly symbols: readonly number[] };
const rows = buildRows(encodedLengths);

function buildRows(codeLengths: string): readonly Row[] {
  const table: Row[] = [];
  let first = 0;
  for (let length = 0; length <= lengthMax; length += 1) {
    const symbols = [...codeLengths].flatMap((digit, symbol) =>
      Number.parseInt(digit, 36) === length ? [symbol] : [],
    );
    table.push({ first, symbols });
    first = (first + symbols.length) * 2;
  }
  return table;
}

/** @returns one character for each byte; null if the bytes are not valid in this code */
export function decodeHuffman(bytes: Uint8Array): string | null {
  // Decode into a buffer. A string that is built character by character would take thirty times its length in memory
  // until it is read.
  const text = Buffer.allocUnsafe(Math.floor((bytes.length * 8) / lengthMin));
  let end = 0;
  let code = 0;
  let length = 0;
  for (const byte of bytes) {
    for (let bit = 7; bit >= 0; bit -= 1) {
      code = code * 2 + ((byte >> bit) & 1);
      length += 1;
      const row = rows[length];
      const symbol = row?.symbols[code - row.first];
      if (symbol === endSymbol || length > lengthMax) return null;
      if (symbol === undefined) continue;
      text[end] = symbol;
      end += 1;
      code = 0;
      length = 0;
    }
  }
  // The last byte is padded with the start of the end symbol's code, which is all ones.
  return length < 8 && code === 2 ** length - 1 ? text.toString("latin1", 0, end) : null;
}
