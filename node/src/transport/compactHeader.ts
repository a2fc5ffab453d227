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
 * **Safety assumes** nothing about the bytes. Every value of a count or a hash is one that header.ts accepts, so only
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

/** @param at where the header begins in `to` */
export function writeCompactHeader(header: CompactHeader, to: Buffer, at: number): void {
  to[at] = layouts[header.kind].code;
  switch (header.kind) {
    case "append":
      writeCount(to, at + 1, header.term);
      writeCount(to, at + 7, header.mandate);
      writeHash(to, at + 13, header.rosterHash);
      writeHash(to, at + 45, header.beginning);
      writeCount(to, at + 77, header.previous.index);
      writeCount(to, at + 83, header.previous.term);
      writeHash(to, at + 89, header.previous.hash);
      writeCount(to, at + 121, header.commitIndex);
      writeCount(to, at + 127, header.round);
      to[at + 133] = Number(header.active);
      return;
    case "ack":
      writeCount(to, at + 1, header.term);
      writeCount(to, at + 7, header.matchIndex);
      writeHash(to, at + 13, header.matchHash);
      writeCount(to, at + 45, header.round);
      to[at + 51] = Number(header.status === "normal");
      return;
    case "request-read-index":
      writeCount(to, at + 1, header.id);
      writeCount(to, at + 7, header.confirmedTerm ?? 0);
      to[at + 13] = Number(header.confirmedTerm !== undefined);
      return;
    case "response-read-index":
      writeCount(to, at + 1, header.id);
      writeCount(to, at + 7, header.index);
      writeCount(to, at + 13, header.term);
      return;
    default:
      header satisfies never;
  }
}

/** @returns null unless the bytes from `at` to `end` are exactly one compact header */
export function readCompactHeader(from: Buffer, at: number, end: number): CompactHeader | null {
  const code = from[at];
  const bytes = end - at;
  const flag = from[end - 1];
  const hasFlag = flag === 0 || flag === 1;
  if (matches(layouts.append, code, bytes) && hasFlag) {
    return {
      kind: "append",
      term: readCount(from, at + 1) as Term,
      mandate: readCount(from, at + 7) as Mandate,
      rosterHash: readHash(from, at + 13),
      beginning: readHash(from, at + 45),
      previous: {
        index: readCount(from, at + 77),
        term: readCount(from, at + 83) as Term,
        hash: readHash(from, at + 89),
      },
      commitIndex: readCount(from, at + 121),
      round: readCount(from, at + 127),
      active: flag === 1,
    };
  }
  if (matches(layouts.ack, code, bytes) && hasFlag) {
    return {
      kind: "ack",
      term: readCount(from, at + 1) as Term,
      status: flag === 1 ? "normal" : "recovering",
      matchIndex: readCount(from, at + 7),
      matchHash: readHash(from, at + 13),
      round: readCount(from, at + 45),
    };
  }
  if (matches(layouts["request-read-index"], code, bytes) && hasFlag) {
    const id = readCount(from, at + 1);
    const confirmedTerm = readCount(from, at + 7) as Term;
    if (flag === 1) return { kind: "request-read-index", id, confirmedTerm };
    return confirmedTerm === 0 ? { kind: "request-read-index", id } : null;
  }
  if (!matches(layouts["response-read-index"], code, bytes)) return null;
  return {
    kind: "response-read-index",
    id: readCount(from, at + 1),
    index: readCount(from, at + 7),
    term: readCount(from, at + 13) as Term,
  };
}

type Layout = { readonly code: number; readonly bytes: number };

function matches(layout: Layout, code: number | undefined, bytes: number): boolean {
  return layout.code === code && layout.bytes === bytes;
}

function writeCount(to: Buffer, at: number, count: number): void {
  to.writeUIntBE(count, at, 6);
}

/** Small counts avoid the multiplication, after which V8 would keep them on the heap. */
function readCount(from: Buffer, at: number): number {
  const high = from.readUInt16BE(at);
  const low = from.readUInt32BE(at + 2);
  return high === 0 ? low : high * 2 ** 32 + low;
}

/** @throws RangeError if it is not a hash, because the rest of its place would keep the memory's former content */
function writeHash(to: Buffer, at: number, hash: Hash): void {
  if (to.write(hash, at, 32, "hex") !== 32) throw new RangeError(`expected a hash, got ${hash}`);
}

function readHash(from: Buffer, at: number): Hash {
  return from.toString("hex", at, at + 32) as Hash;
}
