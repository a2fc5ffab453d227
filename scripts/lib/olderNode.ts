/**
 * Polyfills for Node.js 20. The libraries can run on that version, and so can the commands that do not start a cluster
 * node.
 */
function groupInto<Key, Item>(
  items: Iterable<Item>,
  getKey: (item: Item, index: number) => Key,
): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  let index = 0;
  for (const item of items) {
    const key = getKey(item, index);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
    index += 1;
  }
  return groups;
}

function withResolvers<Value>(): PromiseWithResolvers<Value> {
  const resolvers = {} as { -readonly [Name in keyof PromiseWithResolvers<Value>]: never };
  const promise = new Promise<Value>((resolve, reject) =>
    Object.assign(resolvers, { resolve, reject }),
  );
  return Object.assign(resolvers, { promise });
}

/** Adds a function as a non-enumerable property, like a built-in. An existing function is left in place. */
function polyfill(target: object, name: string, value: unknown): void {
  if (!(name in target)) {
    Object.defineProperty(target, name, { value, writable: true, configurable: true });
  }
}

polyfill(Promise, "withResolvers", withResolvers);
polyfill(Map, "groupBy", groupInto);
polyfill(Object, "groupBy", (items: Iterable<unknown>, getKey: (item: unknown) => PropertyKey) =>
  Object.assign(Object.create(null), Object.fromEntries(groupInto(items, getKey))),
);
