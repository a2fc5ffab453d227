/** Items that are due at certain times. Adding, removing and taking an item take constant time. */

export type DueQueue<Item> = {
  /** Adds the item, or moves it to another time. */
  set(item: Item, dueMs: number): void;
  delete(item: Item): void;
  /** Removes and returns the item that is due first; undefined if none is due at `nowMs`. */
  take(nowMs: number): Item | undefined;
};

/**
 * Items are grouped into time slots of this length. An item may be taken this much later than it is due, but never
 * earlier.
 */
const slotMs = 10;

/** @param startMs the current time */
export function createDueQueue<Item>(startMs: number): DueQueue<Item> {
  const itemsBySlot = new Map<number, Set<Item>>();
  const slotByItem = new Map<Item, number>();
  /** All earlier slots are empty. */
  let firstSlot = Math.floor(startMs / slotMs);
  /**
   * Iterates over the first slot. It is reused, because a new iterator for each item would have to skip all previously
   * removed items.
   */
  let firstSlotIterator: Iterator<Item, undefined> | undefined;

  function remove(item: Item): void {
    const slot = slotByItem.get(item);
    if (slot === undefined) return;
    slotByItem.delete(item);
    const items = itemsBySlot.get(slot);
    items?.delete(item);
    if (items?.size !== 0) return;
    itemsBySlot.delete(slot);
    if (slot === firstSlot) firstSlotIterator = undefined;
  }

  return {
    set(item, dueMs) {
      remove(item);
      const slot = Math.max(firstSlot, Math.ceil(dueMs / slotMs));
      slotByItem.set(item, slot);
      itemsBySlot.getOrInsertComputed(slot, () => new Set()).add(item);
    },
    delete: remove,
    take(nowMs) {
      const lastSlot = Math.floor(nowMs / slotMs);
      if (itemsBySlot.size === 0) firstSlot = lastSlot;
      while (firstSlot < lastSlot && !itemsBySlot.has(firstSlot)) firstSlot += 1;
      firstSlotIterator ??= itemsBySlot.get(firstSlot)?.values();
      const item = firstSlotIterator?.next().value;
      if (item !== undefined) remove(item);
      return item;
    },
  };
}
