/**
 * What Node.js 20 lacks of the language. Commands that run no node of a cluster work with it, and so do the libraries.
 */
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
  const made = {} as { -readonly [Name in keyof PromiseWithResolvers<Value>]: never };
  const promise = new Promise<Value>((resolve, reject) => Object.assign(made, { resolve, reject }));
  return Object.assign(made, { promise });
}

/** Adds a function as the platform would have it: not enumerable. Leaves one that is there. */
function complete(whole: object, name: string, value: unknown): void {
  if (!(name in whole)) {
    Object.defineProperty(whole, name, { value, writable: true, configurable: true });
  }
}

complete(Promise, "withResolvers", withResolvers);
complete(Map, "groupBy", groupInto);
complete(Object, "groupBy", (items: Iterable<unknown>, keyOf: (item: unknown) => PropertyKey) =>
  Object.assign(Object.create(null), Object.fromEntries(groupInto(items, keyOf))),
);
