/**
 * Decodes the headers of HTTP/2, many of which refer to a table that both sides keep.
 *
 * @see RFC 7541
 */
import { decodeHuffman } from "./huffman.ts";

export type Header = readonly [name: string, value: string];
export type Headers = readonly Header[];

export function findHeader(headers: Headers, name: string): string | undefined {
  for (const header of headers) if (header[0] === name) return header[1];
  return undefined;
}

/** The dynamic table of this connection. Its size never exceeds `sizeMax`. */
export type Table = { readonly entries: Header[]; size: number; sizeMax: number };

/** The size for both directions, unless a setting changes it. */
export const tableBytesMax = 4_096;
/** Counted for each header besides its text (§4.1). */
const overheadBytes = 32;
/**
 * Maximum size of one request's decoded headers, including the overhead. A limit is needed because a single encoded
 * byte can refer to a header of thousands of bytes.
 */
export const headersBytesMax = 16_384;

export class CompressionError extends Error {
  override readonly name = "CompressionError";
}

export function newTable(): Table {
  return { entries: [], size: 0, sizeMax: tableBytesMax };
}

type Block = { readonly bytes: Buffer; offset: number };

/**
 * Decodes a header block. It must be called for every block of a connection, in order, even if the request is refused.
 *
 * @returns null if the headers exceed the limit for a request
 * @throws CompressionError the table is then out of sync, and no later block can be read
 */
export function decodeHeaders(table: Table, bytes: Buffer): Headers | null {
  const block = { bytes, offset: 0 };
  const headers: Header[] = [];
  let headerListBytes = 0;
  while (block.offset < bytes.length) {
    const firstByte = bytes[block.offset] ?? 0;
    if (firstByte >> 5 === 1) {
      if (headerListBytes > 0)
        throw new CompressionError("table size update after the first header");
      resize(table, readInteger(block, 5));
      continue;
    }
    const header =
      firstByte >= 128 ? entryAt(table, readInteger(block, 7)) : readLiteral(table, block);
    headerListBytes += entrySize(header);
    if (headerListBytes <= headersBytesMax) headers.push(header);
  }
  return headerListBytes > headersBytesMax ? null : headers;
}

function readLiteral(table: Table, block: Block): Header {
  const isIndexed = (block.bytes[block.offset] ?? 0) >= 64;
  const index = readInteger(block, isIndexed ? 6 : 4);
  const name = index === 0 ? readText(block) : entryAt(table, index)[0];
  const header: Header = [name, readText(block)];
  if (isIndexed) add(table, header);
  return header;
}

function entryAt({ entries }: Table, index: number): Header {
  const entry =
    index <= staticEntries.length
      ? staticEntries[index - 1]
      : entries[entries.length - (index - staticEntries.length)];
  if (entry === undefined) throw new CompressionError(`the table has no entry ${index}`);
  return entry;
}

const entrySize = (header: Header) => header[0].length + header[1].length + overheadBytes;

function add(table: Table, header: Header): void {
  const size = entrySize(header);
  evict(table, table.sizeMax - size);
  if (size > table.sizeMax) return;
  table.entries.push(header);
  table.size += size;
}

function resize(table: Table, sizeMax: number): void {
  if (sizeMax > tableBytesMax) throw new CompressionError(`a table of ${sizeMax} bytes`);
  table.sizeMax = sizeMax;
  evict(table, sizeMax);
}

/** Removes the oldest entries until the table is no larger than `sizeMax`. */
function evict(table: Table, sizeMax: number): void {
  while (table.size > sizeMax) {
    const oldest = table.entries.shift();
    if (oldest === undefined) return;
    table.size -= entrySize(oldest);
  }
}

/** Reads an integer: from the low bits of the first byte, then from seven bits of each further byte (§5.1). */
function readInteger(block: Block, bits: number): number {
  const prefixMax = (1 << bits) - 1;
  let value = readByte(block) & prefixMax;
  if (value < prefixMax) return value;
  for (let scale = 1; scale <= 2 ** 21; scale *= 128) {
    const byte = readByte(block);
    value += (byte & 127) * scale;
    if (byte < 128) return value;
  }
  throw new CompressionError("a number of more than 28 bits");
}

function readByte(block: Block): number {
  const byte = block.bytes[block.offset];
  if (byte === undefined) throw new CompressionError("the headers end too early");
  block.offset += 1;
  return byte;
}

function readText(block: Block): string {
  const isHuffman = (block.bytes[block.offset] ?? 0) >= 128;
  const length = readInteger(block, 7);
  const start = block.offset;
  block.offset += length;
  if (block.offset > block.bytes.length) throw new CompressionError("the headers end too early");
  if (!isHuffman) return block.bytes.toString("latin1", start, block.offset);
  const text = decodeHuffman(block.bytes.subarray(start, block.offset));
  if (text === null) throw new CompressionError("invalid Huffman code");
  return text;
}

/**
 * Sent before the next headers to a client that wants a table below the default size (RFC 7541 §4.2). It declares that
 * the server uses no dynamic table, which it never does.
 */
export const zeroTableSizeUpdate = Buffer.from([0x20]);

/** Encodes a header without the table. Both texts have to be ASCII. */
export function literal(name: string, value: string): Buffer {
  return Buffer.concat([Buffer.from([0]), encodeRawString(name), encodeRawString(value)]);
}

function encodeRawString(text: string): Buffer {
  const length = text.length < 127 ? [text.length] : [127];
  let rest = text.length - 127;
  for (; rest >= 128; rest = Math.floor(rest / 128)) length.push((rest % 128) + 128);
  if (rest >= 0) length.push(rest);
  return Buffer.concat([Buffer.from(length), Buffer.from(text, "latin1")]);
}

/** The static table (Appendix A): names, each followed by a space and its value, if it has one. */
const staticEntries: Headers = `:authority
:method GET
:method POST
:path /
:path /index.html
:scheme http
:scheme https
:status 200
:status 204
:status 206
:status 304
:status 400
:status 404
:status 500
accept-charset
accept-encoding gzip, deflate
accept-language
accept-ranges
accept
access-control-allow-origin
age
allow
authorization
cache-control
content-disposition
content-encoding
content-language
content-length
content-location
content-range
content-type
cookie
date
etag
expect
expires
from
host
if-match
if-modified-since
if-none-match
if-range
if-unmodified-since
last-modified
link
location
max-forwards
proxy-authenticate
proxy-authorization
range
referer
refresh
retry-after
server
set-cookie
strict-transport-security
transfer-encoding
user-agent
vary
via
www-authenticate`
  .split("\n")
  .map((line): Header => {
    const [name = "", ...value] = line.split(" ");
    return [name, value.join(" ")];
  });
