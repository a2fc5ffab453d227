import { coalesce } from "./coalesce.ts";

type Batch<Item, Result> = {
  readonly items: Item[];
  readonly results: () => Promise<readonly Result[]>;
};

/**
 * Collects the items of one turn of the event loop, and passes them to `work` together.
 *
 * @param work returns one result for each item, in order
 */
export function batched<Item, Result>(
  itemsMax: number,
  work: (items: readonly Item[]) => Promise<readonly Result[]>,
): (item: Item) => Promise<Result> {
  let openBatch = startBatch();

  function startBatch(): Batch<Item, Result> {
    const items: Item[] = [];
    const results = coalesce(() => {
      if (openBatch.items === items) openBatch = startBatch();
      return work(items);
    });
    return { items, results };
  }

  return async (item) => {
    if (openBatch.items.length === itemsMax) openBatch = startBatch();
    const index = openBatch.items.push(item) - 1;
    const result = (await openBatch.results())[index];
    if (result === undefined) throw new Error(`a batch has no result for its item ${index}`);
    return result;
  };
}
