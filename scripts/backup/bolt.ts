/**
 * Reads a bbolt database, in which etcd keeps its state. It is a B+ tree of pages, and all numbers are little-endian.
 *
 * - Every page begins with its id (8 bytes), its kind (2), its number of elements (2), and the number of further pages
 *   that it extends into (4). A table of elements follows, and then their keys and values.
 * - Pages 0 and 1 each name a root, and the one with the later transaction counts.
 * - The values of the root's tree are buckets. A bucket names the root of its own tree. A small one has the root 0, and
 *   contains its only page.
 *
 * Only pages 0 and 1 have checksums. Each page may be used once, so a damaged tree cannot make the reader loop.
 */
import { DamageError } from "./frames.ts";
import type { SnapshotFile } from "./snapshotFile.ts";

export type BoltEntry = {
  readonly key: Buffer;
  readonly value: Buffer;
  /** Where the value is in the file. */
  readonly position: number;
  readonly isBucket: boolean;
};

export type Bolt = {
  hasBucket(name: string): boolean;
  /**
   * Yields a bucket's entries in the order of their keys. Read each bucket only once.
   * @throws DamageError
   */
  readBucket(name: string): Iterable<BoltEntry>;
};

type File = Pick<SnapshotFile, "bytes" | "readAt">;
type Page = { readonly bytes: Buffer; readonly position: number };
type ReadPage = (id: number) => Page;

const [magic, formatVersion] = [0xed0cdaed, 2];
const pageKinds = { branch: 1, leaf: 2 };
const [headBytes, elementBytes, bucketHeadBytes, metaBytes] = [16, 16, 16, 64];
/** A page has a few values at most if they are large. This keeps a damaged length from filling the memory. */
const pageBytesMax = 256 * 1_048_576;

/** @throws DamageError */
export function openBolt(file: File): Bolt {
  const first = readMeta(file, 0);
  const second = readMeta(file, first.pageBytes);
  const meta = second.transaction > first.transaction ? second : first;
  if (meta.pageCount * meta.pageBytes > file.bytes) throw new DamageError("its end is missing");
  const readPage = createPageReader(file, meta);
  const buckets = new Map<string, BoltEntry>();
  for (const entry of readTree(readPage(meta.root), readPage)) {
    if (!entry.isBucket || entry.value.length < bucketHeadBytes) throw invalidPage(entry);
    buckets.set(entry.key.toString("latin1"), entry);
  }
  return {
    hasBucket: (name) => buckets.has(name),
    *readBucket(name) {
      const bucket = buckets.get(name);
      if (bucket === undefined) return;
      const { value, position } = bucket;
      const root = readUint64(value, 0);
      const inline = {
        bytes: value.subarray(bucketHeadBytes),
        position: position + bucketHeadBytes,
      };
      for (const entry of readTree(root === 0 ? inline : readPage(root), readPage)) {
        // etcd puts no buckets into buckets.
        if (entry.isBucket) throw invalidPage(entry);
        yield entry;
      }
    },
  };
}

/** bbolt itself uses the other page if one is damaged. A restore would then silently lack the last writes. */
function readMeta(file: File, position: number) {
  const meta = file.readAt(position + headBytes, metaBytes);
  const pageBytes = meta.readUInt32LE(8);
  const isValid =
    meta.readUInt32LE(0) === magic &&
    meta.readUInt32LE(4) === formatVersion &&
    meta.readBigUInt64LE(56) === hashFnv1a(meta.subarray(0, 56)) &&
    pageBytes >= 512;
  if (!isValid) throw invalidPage({ position });
  return {
    pageBytes,
    root: readUint64(meta, 16),
    pageCount: readUint64(meta, 40),
    transaction: meta.readBigUInt64LE(48),
  };
}

function hashFnv1a(bytes: Uint8Array): bigint {
  return bytes.reduce(
    (hash, byte) => BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n),
    0xcbf29ce484222325n,
  );
}

function createPageReader(
  file: File,
  { pageBytes, pageCount }: ReturnType<typeof readMeta>,
): ReadPage {
  const usedPages = new Uint8Array(pageCount).fill(1, 0, 2);
  return (id) => {
    if (id >= pageCount) throw new DamageError(`it refers to the page ${id}, which does not exist`);
    const position = id * pageBytes;
    const start = file.readAt(position, pageBytes);
    const end = id + 1 + start.readUInt32LE(12);
    const length = (end - id) * pageBytes;
    if (readUint64(start, 0) !== id || end > pageCount || length > pageBytesMax)
      throw invalidPage({ position });
    if (usedPages.subarray(id, end).includes(1))
      throw new DamageError(`it uses the page ${id} twice`);
    usedPages.fill(1, id, end);
    return { bytes: length === pageBytes ? start : file.readAt(position, length), position };
  };
}

function* readTree(root: Page, readPage: ReadPage): Generator<BoltEntry, void> {
  /** The next page is the last one. */
  const pendingIds: number[] = [];
  let lastKey: Buffer = Buffer.alloc(0);
  for (let page = root; ;) {
    const { children, entries } = parsePage(page);
    if (page !== root && children.length + entries.length === 0) throw invalidPage(page);
    for (const id of children.reverse()) pendingIds.push(id);
    for (const entry of entries) {
      if (entry.key.compare(lastKey) <= 0) throw invalidPage(page);
      lastKey = entry.key;
      yield entry;
    }
    const id = pendingIds.pop();
    if (id === undefined) return;
    page = readPage(id);
  }
}

/**
 * A leaf's element is its flags, the distance to its key, and the lengths of key and value (4 bytes each). A branch's
 * is the distance to its key, the key's length (4 each), and a child's id (8).
 */
function parsePage(page: Page): { readonly children: number[]; readonly entries: BoltEntry[] } {
  const { bytes } = page;
  if (bytes.length < headBytes) throw invalidPage(page);
  const [kind, count] = [bytes.readUInt16LE(8), bytes.readUInt16LE(10)];
  const isLeaf = kind === pageKinds.leaf;
  const tableEnd = headBytes + count * elementBytes;
  if (tableEnd > bytes.length || !(isLeaf || (kind === pageKinds.branch && count > 0)))
    throw invalidPage(page);
  const [children, entries]: [number[], BoltEntry[]] = [[], []];
  // Keys and values follow the table without gaps.
  let end = tableEnd;
  for (let element = headBytes; element < tableEnd; element += elementBytes) {
    const field = (index: number) => bytes.readUInt32LE(element + 4 * index);
    const [flags, distance, keyBytes, valueBytes] = isLeaf
      ? [field(0), field(1), field(2), field(3)]
      : [0, field(0), field(1), 0];
    const [keyStart, valueStart] = [end, end + keyBytes];
    end = valueStart + valueBytes;
    if (flags > 1 || element + distance !== keyStart || end > bytes.length) throw invalidPage(page);
    if (isLeaf) {
      entries.push({
        key: bytes.subarray(keyStart, valueStart),
        value: bytes.subarray(valueStart, end),
        position: page.position + valueStart,
        isBucket: flags === 1,
      });
    } else children.push(readUint64(bytes, element + 8));
  }
  return { children, entries };
}

function readUint64(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}

function invalidPage({ position }: Pick<Page, "position">): DamageError {
  return new DamageError(`the page at byte ${position} is invalid`);
}
