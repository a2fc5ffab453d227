/**
 * Items that wait in turns: each address has its turn, and within it each of its lanes, such as a connection or a user's
 * name. So a flood delays only its own lane, and the other lanes of its address a little.
 */
export type RoundRobin<Lane, Item> = {
  add(address: string, lane: Lane, item: Item): void;
  /**
   * Takes an item from the lane whose turn it is.
   *
   * @param take removes it from the lane's items, which are in the order of arrival. It may remove others too, and
   * return nothing once it has removed all.
   */
  next(take: (items: Item[]) => Item | undefined): Item | undefined;
  /** Takes the oldest item from the longest lane of the address that has the most. */
  takeFromLargest(): Item | undefined;
  size(): number;
};

export function createRoundRobin<Lane, Item>(): RoundRobin<Lane, Item> {
  type Lanes = Map<Lane, Item[]>;
  const addresses = new Map<string, Lanes>();
  let size = 0;

  /** The rest of the address and of the lane goes behind all others. */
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
      const address = longest(addresses, (lanes) =>
        [...lanes.values()].reduce((sum, { length }) => sum + length, 0),
      );
      const lane = address && longest(address[1], ({ length }) => length);
      return address && lane && takeFrom(address, lane, (items) => items.shift());
    },
    size: () => size,
  };
}

function longest<Key, Value>(all: ReadonlyMap<Key, Value>, lengthOf: (value: Value) => number) {
  let most: readonly [Key, Value] | undefined;
  for (const each of all) if (!most || lengthOf(each[1]) > lengthOf(most[1])) most = each;
  return most;
}
