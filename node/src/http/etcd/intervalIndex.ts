/**
 * Items indexed by intervals of keys, to find the items whose interval contains a given key.
 *
 * Single keys are in a map. Other intervals are in a treap, a search tree that random priorities keep balanced. Each
 * node stores the greatest interval end in its subtree, so a search skips the subtrees that end before the key.
 */
import { type Bytes, type Interval, keyAfter } from "../../store/bytes.ts";

export type IntervalIndex<Item> = {
  readonly byKey: Map<Bytes, Set<Item>>;
  root: Tree<Item>;
};

type Tree<Item> = Node<Item> | null;

type Node<Item> = Interval & {
  /** Never empty. */
  readonly items: Set<Item>;
  /** At least as high as the priorities of the node's children. */
  readonly priority: number;
  /** The greatest `to` in this subtree; null if an interval has no end. */
  end: Bytes | null;
  left: Tree<Item>;
  right: Tree<Item>;
};

export function emptyIndex<Item>(): IntervalIndex<Item> {
  return { byKey: new Map(), root: null };
}

export function addItem<Item>(index: IntervalIndex<Item>, interval: Interval, item: Item): void {
  const { from, to } = interval;
  if (to === keyAfter(from)) index.byKey.getOrInsertComputed(from, () => new Set()).add(item);
  else index.root = withItem(index.root, interval, item);
}

export function removeItem<Item>(index: IntervalIndex<Item>, interval: Interval, item: Item): void {
  const { from, to } = interval;
  if (to !== keyAfter(from)) {
    index.root = withoutItem(index.root, interval, item);
    return;
  }
  const items = index.byKey.get(from);
  items?.delete(item);
  if (items?.size === 0) index.byKey.delete(from);
}

/** The items whose interval contains `key`, each once for every such interval. */
export function itemsAt<Item>({ byKey, root }: IntervalIndex<Item>, key: Bytes): Item[] {
  const matches = [...(byKey.get(key) ?? [])];
  collect(root, key, matches);
  return matches;
}

function collect<Item>(node: Tree<Item>, key: Bytes, matches: Item[]): void {
  if (node === null || (node.end !== null && node.end <= key)) return;
  collect(node.left, key, matches);
  if (node.from > key) return;
  if (node.to === null || key < node.to) for (const item of node.items) matches.push(item);
  collect(node.right, key, matches);
}

function withItem<Item>(node: Tree<Item>, interval: Interval, item: Item): Node<Item> {
  if (node === null) {
    const { from, to } = interval;
    return {
      from,
      to,
      items: new Set([item]),
      priority: Math.random(),
      end: to,
      left: null,
      right: null,
    };
  }
  const side = sideFor(interval, node);
  if (side === null) {
    node.items.add(item);
    return node;
  }
  const child = withItem(node[side], interval, item);
  if (child.priority <= node.priority) return withChild(node, side, child);
  const otherSide = side === "left" ? "right" : "left";
  return withChild(child, otherSide, withChild(node, side, child[otherSide]));
}

function withoutItem<Item>(node: Tree<Item>, interval: Interval, item: Item): Tree<Item> {
  if (node === null) return null;
  const side = sideFor(interval, node);
  if (side !== null) return withChild(node, side, withoutItem(node[side], interval, item));
  node.items.delete(item);
  return node.items.size > 0 ? node : merge(node.left, node.right);
}

function merge<Item>(left: Tree<Item>, right: Tree<Item>): Tree<Item> {
  if (left === null || right === null) return left ?? right;
  if (left.priority > right.priority) return withChild(left, "right", merge(left.right, right));
  return withChild(right, "left", merge(left, right.left));
}

type Side = "left" | "right";

/** @returns null if the intervals are equal */
function sideFor({ from, to }: Interval, node: Interval): Side | null {
  if (from !== node.from) return from < node.from ? "left" : "right";
  if (to === node.to) return null;
  return laterEnd(to, node.to) === to ? "right" : "left";
}

function withChild<Item>(node: Node<Item>, side: Side, child: Tree<Item>): Node<Item> {
  node[side] = child;
  node.end = node.to;
  if (node.left !== null) node.end = laterEnd(node.end, node.left.end);
  if (node.right !== null) node.end = laterEnd(node.end, node.right.end);
  return node;
}

function laterEnd(one: Bytes | null, other: Bytes | null): Bytes | null {
  if (one === null || other === null) return null;
  return one > other ? one : other;
}
