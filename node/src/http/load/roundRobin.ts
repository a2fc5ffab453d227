/**
 * A two-level round-robin queue. It rotates between addresses, and between the lanes of each address, such as
 * connections or user names. So a flood delays its own lane, and only slightly delays the other lanes of its address.
 */
export type RoundRobin<Lane, Item> = {
  add(address: string, lane: Lane, item: Item): void;
  /**
   * Takes an item from the lane whose turn it is.
   *
   * @param take removes an item from the lane's items, which are in the order of arrival. It may remove other items
   * too, and may return undefined once it has emptied the lane.
   */
  next(take: (items: Item[]) => Item | undefined): Item | undefined;
  /** Takes the oldest item from the longest lane of the address that has the most items. */
  takeFromLargest(): Item | undefined;
  size(): number;
};

export function createRoundRobin<Lane, Item>(): RoundRobin<Lane, Item> {
  type Lanes = Map<Lane, Item[]>;
  const addresses = new Map<string, Lanes>();
  let size = 0;

  /** Takes an item, and moves its address and its lane to the back of the rotation. */
  function takeFrom(
    [address, lanes]: readonly [string, Lanes],
    [lane, items]: readonly [Lane, Item[]],
    take: (items: Item[]) => Item | undefined,
  ): Item | undefined {
    size -= items.length;
    const item = take(items);
    size += items.length;
    lanes.delete(lane);
    if (items.length > 0) lanes.set(lane, items);
    addresses.delete(address);
    if (lanes.size > 0) addresses.set(address, lanes);
    return item;
  }

  return {
    add(address, lane, item) {
      const lanes: Lanes = addresses.get(address) ?? new Map();
      const items = lanes.get(lane) ?? [];
      items.push(item);
      addresses.set(address, lanes.set(lane, items));
      size += 1;
    },
    next(take) {
      for (const address of addresses) {
        for (const lane of address[1]) {
          const item = takeFrom(address, lane, take);
          if (item !== undefined) return item;
        }
      }
      return undefined;
    },
    takeFromLargest() {
      const address = findLongest(addresses, (lanes) =>
        [...lanes.values()].reduce((sum, { length }) => sum + length, 0),
      );
      const lane = address && findLongest(address[1], ({ length }) => length);
      return address && lane && takeFrom(address, lane, (items) => items.shift());
    },
    size: () => size,
  };
}

function findLongest<Key, Value>(
  entries: ReadonlyMap<Key, Value>,
  getLength: (value: Value) => number,
) {
  let longestEntry: readonly [Key, Value] | undefined;
  for (const entry of entries)
    if (!longestEntry || getLength(entry[1]) > getLength(longestEntry[1])) longestEntry = entry;
  return longestEntry;
}
