/**
 * A binary form of the four headers that nearly all frames have. It is quicker to write and read than JSON.
 *
 * The first byte names the kind; no JSON text begins with it. Counts take 6 bytes, big-endian, hashes 32, and flags 1.
 *
 *     1 append               term, mandate, rosterHash, beginning, previous (index, term, hash), commitIndex, round, active
 *     2 ack                  term, matchIndex, matchHash, round, whether the status is normal
 *     3 request-read-index   id, confirmedTerm, whether there is a confirmedTerm
 *     4 response-read-index  id, index, term
 *
 * **Safety assumes** nothing about the bytes. Any bytes decode to a count or a hash that header.ts accepts, so only
 * the length and the flag need a check.
 */
import type { Hash, Mandate, Term } from "../consensus/state/ids.ts";
import type { Header } from "./header.ts";

const layouts = {
  append: { code: 1, bytes: 134 },
  ack: { code: 2, bytes: 52 },
  "request-read-index": { code: 3, bytes: 14 },
  "response-read-index": { code: 4, bytes: 19 },
} as const;

export type CompactHeader = Extract<Header, { kind: keyof typeof layouts }>;

export function compactHeaderBytes({ kind }: CompactHeader): number {
  return layouts[kind].bytes;
}

/** @param offset where the header begins in `target` */
export function writeCompactHeader(header: CompactHeader, target: Buffer, offset: number): void {
  target[offset] = layouts[header.kind].code;
  switch (header.kind) {
    case "append":
      writeCount(target, offset + 1, header.term);
      writeCount(target, offset + 7, header.mandate);
      writeHash(target, offset + 13, header.rosterHash);
      writeHash(target, offset + 45, header.beginning);
      writeCount(target, offset + 77, header.previous.index);
      writeCount(target, offset + 83, header.previous.term);
      writeHash(target, offset + 89, header.previous.hash);
      writeCount(target, offset + 121, header.commitIndex);
      writeCount(target, offset + 127, header.round);
      target[offset + 133] = Number(header.active);
      return;
    case "ack":
      writeCount(target, offset + 1, header.term);
      writeCount(target, offset + 7, header.matchIndex);
      writeHash(target, offset + 13, header.matchHash);
      writeCount(target, offset + 45, header.round);
      target[offset + 51] = Number(header.status === "normal");
      return;
    case "request-read-index":
      writeCount(target, offset + 1, header.id);
      writeCount(target, offset + 7, header.confirmedTerm ?? 0);
      target[offset + 13] = Number(header.confirmedTerm !== undefined);
      return;
    case "response-read-index":
      writeCount(target, offset + 1, header.id);
      writeCount(target, offset + 7, header.index);
      writeCount(target, offset + 13, header.term);
      return;
    default:
      header satisfies never;
  }
}

/** @returns null unless the bytes from `offset` to `end` are exactly one compact header */
export function readCompactHeader(
  source: Buffer,
  offset: number,
  end: number,
): CompactHeader | null {
  const code = source[offset];
  const bytes = end - offset;
  const flag = source[end - 1];
  const hasFlag = flag === 0 || flag === 1;
  if (matches(layouts.append, code, bytes) && hasFlag) {
    return {
      kind: "append",
      term: readCount(source, offset + 1) as Term,
      mandate: readCount(source, offset + 7) as Mandate,
      rosterHash: readHash(source, offset + 13),
      beginning: readHash(source, offset + 45),
      previous: {
        index: readCount(source, offset + 77),
        term: readCount(source, offset + 83) as Term,
        hash: readHash(source, offset + 89),
      },
      commitIndex: readCount(source, offset + 121),
      round: readCount(source, offset + 127),
      active: flag === 1,
    };
  }
  if (matches(layouts.ack, code, bytes) && hasFlag) {
    return {
      kind: "ack",
      term: readCount(source, offset + 1) as Term,
      status: flag === 1 ? "normal" : "recovering",
      matchIndex: readCount(source, offset + 7),
      matchHash: readHash(source, offset + 13),
      round: readCount(source, offset + 45),
    };
  }
  if (matches(layouts["request-read-index"], code, bytes) && hasFlag) {
    const id = readCount(source, offset + 1);
    const confirmedTerm = readCount(source, offset + 7) as Term;
    if (flag === 1) return { kind: "request-read-index", id, confirmedTerm };
    return confirmedTerm === 0 ? { kind: "request-read-index", id } : null;
  }
  if (!matches(layouts["response-read-index"], code, bytes)) return null;
  return {
    kind: "response-read-index",
    id: readCount(source, offset + 1),
    index: readCount(source, offset + 7),
    term: readCount(source, offset + 13) as Term,
  };
}

type Layout = { readonly code: number; readonly bytes: number };

function matches(layout: Layout, code: number | undefined, bytes: number): boolean {
  return layout.code === code && layout.bytes === bytes;
}

function writeCount(target: Buffer, offset: number, count: number): void {
  target.writeUIntBE(count, offset, 6);
}

/** Small counts skip the multiplication, because V8 would allocate its result on the heap. */
function readCount(source: Buffer, offset: number): number {
  const high = source.readUInt16BE(offset);
  const low = source.readUInt32BE(offset + 2);
  return high === 0 ? low : high * 2 ** 32 + low;
}

/**
 * @throws RangeError if `hash` is not a hash, because the rest of the field would keep the memory's previous content
 */
function writeHash(target: Buffer, offset: number, hash: Hash): void {
  if (target.write(hash, offset, 32, "hex") !== 32)
    throw new RangeError(`expected a hash, got ${hash}`);
}

function readHash(source: Buffer, offset: number): Hash {
  return source.toString("hex", offset, offset + 32) as Hash;
}
