/** Polyfills for Node.js 20, on which the libraries and the commands that start no cluster node can run. */
function groupInto<Key, Item>(
  items: Iterable<Item>,
  keyOf: (item: Item, at: number) => Key,
): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  let at = 0;
  for (const item of items) {
    const key = keyOf(item, at);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
    at += 1;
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

/** Adds a function as the platform would: not enumerable. Keeps an existing one. */
function polyfill(target: object, name: string, value: unknown): void {
  if (!(name in target)) {
    Object.defineProperty(target, name, { value, writable: true, configurable: true });
  }
}

polyfill(Promise, "withResolvers", withResolvers);
polyfill(Map, "groupBy", groupInto);
polyfill(Object, "groupBy", (items: Iterable<unknown>, keyOf: (item: unknown) => PropertyKey) =>
  Object.assign(Object.create(null), Object.fromEntries(groupInto(items, keyOf))),
);
