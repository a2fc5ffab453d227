/**
 * The state tree's nodes as numbers, stored in pages of typed arrays. A key takes one leaf and one branch, 88 bytes in
 * all. Objects would take three times that, and the garbage collector would have to walk them.
 *
 * Branches have positive numbers, and leaves negative ones.
 */
import { decodeLatin1 } from "./codec.ts";

export const hashBytes = 32;
/** The number for "no node". */
export const none = 0;

export const isLeaf = (node: number): boolean => node < 0;
export const isBranch = (node: number): boolean => node > 0;

const pageBits = 10;
const pageSize = 1 << pageBits;
const indexInPage = (number: number): number => number & (pageSize - 1);

/** A hash is copied as this many 32-bit words. */
export const hashWords = hashBytes / 4;

/**
 * Numbered slots, each with some integers followed by a hash. They are stored together, because most of a large tree is
 * not in the CPU cache. Freed slots are reused.
 */
class Slots {
  readonly #fieldCount: number;
  readonly #slotWords: number;
  /** Two views of the same pages. */
  readonly #words: Int32Array[] = [];
  readonly #bytes: Uint8Array[] = [];
  #count = 1;
  /** Free slots are linked by their first fields. */
  #firstFree = none;

  constructor(fieldCount: number) {
    this.#fieldCount = fieldCount;
    this.#slotWords = fieldCount + hashWords;
  }

  /** @returns the slot's number, from 1 */
  add(): number {
    const free = this.#firstFree;
    if (free !== none) {
      this.#firstFree = this.get(free, 0);
      return free;
    }
    if (this.#count >>> pageBits === this.#words.length) {
      const page = new ArrayBuffer(4 * this.#slotWords * pageSize);
      this.#words.push(new Int32Array(page));
      this.#bytes.push(new Uint8Array(page));
    }
    this.#count += 1;
    return this.#count - 1;
  }

  free(slot: number): void {
    this.set(slot, 0, this.#firstFree);
    this.#firstFree = slot;
  }

  get(slot: number, field: number): number {
    return getPage(this.#words, slot)[indexInPage(slot) * this.#slotWords + field] ?? none;
  }

  set(slot: number, field: number, value: number): void {
    getPage(this.#words, slot)[indexInPage(slot) * this.#slotWords + field] = value;
  }

  setHash(slot: number, hash: string): void {
    const bytes = getPage(this.#bytes, slot);
    const start = 4 * this.#firstWordOfHash(slot);
    for (let index = 0; index < hashBytes; index += 1)
      bytes[start + index] = hash.charCodeAt(index);
  }

  getHash(slot: number): string {
    const start = 4 * this.#firstWordOfHash(slot);
    return decodeLatin1(getPage(this.#bytes, slot), start, start + hashBytes);
  }

  copyHash(slot: number, to: Int32Array, toStart: number): void {
    const words = getPage(this.#words, slot);
    const start = this.#firstWordOfHash(slot);
    for (let index = 0; index < hashWords; index += 1)
      to[toStart + index] = words[start + index] ?? 0;
  }

  #firstWordOfHash(slot: number): number {
    return indexInPage(slot) * this.#slotWords + this.#fieldCount;
  }
}

function getPage<Page>(pages: readonly Page[], slot: number): Page {
  const page = pages[slot >>> pageBits];
  if (page === undefined) throw new Error(`expected a node of the state tree, got ${slot}`);
  return page;
}

/** A branch's first two fields are its children. The third field holds its depth and `staleBit`. */
const depthField = 2;
const staleBit = 1 << 8;

export class Nodes<Item> {
  readonly #branches = new Slots(3);
  /** The only field of a leaf holds the first 32 bits of its key's hash. */
  readonly #leaves = new Slots(1);
  readonly #items: (Item | undefined)[][] = [];

  addLeaf(prefix: number, item: Item): number {
    const slot = this.#leaves.add();
    if (slot >>> pageBits === this.#items.length) this.#items.push(new Array(pageSize));
    this.#leaves.set(slot, 0, prefix);
    getPage(this.#items, slot)[indexInPage(slot)] = item;
    return -slot;
  }

  /** The new branch is stale. @param depth the bit of a key's hash that chooses the child, from 0 to 255 */
  addBranch(depth: number, left: number, right: number): number {
    const branch = this.#branches.add();
    this.setChild(branch, 0, left);
    this.setChild(branch, 1, right);
    this.#branches.set(branch, depthField, depth | staleBit);
    return branch;
  }

  /** Frees a node, so that its number may be reused. A branch's children are not freed. */
  free(node: number): void {
    if (isBranch(node)) {
      this.#branches.free(node);
      return;
    }
    getPage(this.#items, -node)[indexInPage(-node)] = undefined;
    this.#leaves.free(-node);
  }

  getPrefix(leaf: number): number {
    return this.#leaves.get(-leaf, 0);
  }

  getItem(leaf: number): Item {
    const item = getPage(this.#items, -leaf)[indexInPage(-leaf)];
    if (item === undefined) throw new Error(`expected a leaf of the state tree, got ${leaf}`);
    return item;
  }

  /** @param side 0 for the left child, 1 for the right one */
  getChild(branch: number, side: number): number {
    return this.#branches.get(branch, side);
  }

  setChild(branch: number, side: number, child: number): void {
    this.#branches.set(branch, side, child);
  }

  getDepth(branch: number): number {
    return this.#branches.get(branch, depthField) & ~staleBit;
  }

  /** Whether this is a branch whose hash must be computed again. */
  isStale(node: number): boolean {
    return isBranch(node) && this.#branches.get(node, depthField) >= staleBit;
  }

  markStale(branch: number): void {
    this.#branches.set(branch, depthField, this.getDepth(branch) | staleBit);
  }

  /** Afterwards the node is not stale. */
  setHash(node: number, hash: string): void {
    this.#slotsOf(node).setHash(Math.abs(node), hash);
    if (isBranch(node)) this.#branches.set(node, depthField, this.getDepth(node));
  }

  getHash(node: number): string {
    return this.#slotsOf(node).getHash(Math.abs(node));
  }

  copyHash(node: number, to: Int32Array, toStart: number): void {
    this.#slotsOf(node).copyHash(Math.abs(node), to, toStart);
  }

  #slotsOf(node: number): Slots {
    return isBranch(node) ? this.#branches : this.#leaves;
  }
}
