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
  let open = startBatch();

  function startBatch(): Batch<Item, Result> {
    const items: Item[] = [];
    const results = coalesce(() => {
      if (open.items === items) open = startBatch();
      return work(items);
    });
    return { items, results };
  }

  return async (item) => {
    if (open.items.length === itemsMax) open = startBatch();
    const at = open.items.push(item) - 1;
    const result = (await open.results())[at];
    if (result === undefined) throw new Error(`a batch has no result for its item ${at}`);
    return result;
  };
}
