/**
 * Long work in steps of about 0.1 ms, so that the caller can do other things in between. A function that returns steps
 * starts only when the first step is taken. A step may yield the share of the work that is done, from 0 to 1.
 * Or it may yield a promise that never rejects: then the next step should wait for it.
 */
export type Steps<Result> = Generator<number | Promise<void> | undefined, Result, void>;

/** Waits for a result between two steps. Such steps cannot be taken with `finish`. @throws what the promise does */
export function* waitFor<Result>(promise: Promise<Result>): Steps<Result> {
  let outcome = (): Result => {
    throw new Error("expected the next step to wait for the promise");
  };
  yield promise.then(
    (result) => {
      outcome = () => result;
    },
    (error: unknown) => {
      outcome = () => {
        throw error;
      };
    },
  );
  return outcome();
}

/** Takes all remaining steps at once. */
export function finish<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const next = steps.next();
    if (next.done === true) return next.value;
  }
}

const sortedAtOnce = 1_024;

/** Like `toSorted`, in steps: sorts runs of about a thousand items, then merges them. */
export function* sortSteps<Item>(
  items: readonly Item[],
  order: (a: Item, b: Item) => number,
): Steps<readonly Item[]> {
  let runs: (readonly Item[])[] = [];
  for (let at = 0; at < items.length; at += sortedAtOnce) {
    if (at > 0) yield;
    runs.push(items.slice(at, at + sortedAtOnce).sort(order));
  }
  while (runs.length > 1) {
    const merged: (readonly Item[])[] = [];
    for (let at = 0; at < runs.length; at += 2) {
      const [first = [], second = []] = runs.slice(at, at + 2);
      merged.push(yield* mergeSteps(first, second, order));
    }
    runs = merged;
  }
  return runs[0] ?? [];
}

function* mergeSteps<Item>(
  first: readonly Item[],
  second: readonly Item[],
  order: (a: Item, b: Item) => number,
): Steps<readonly Item[]> {
  const merged: Item[] = [];
  let [inFirst, inSecond] = [0, 0];
  for (;;) {
    if (merged.length % sortedAtOnce === 0) yield;
    const [a, b] = [first[inFirst], second[inSecond]];
    if (a === undefined) return merged.concat(second.slice(inSecond));
    if (b === undefined) return merged.concat(first.slice(inFirst));
    const isFirst = order(a, b) <= 0;
    merged.push(isFirst ? a : b);
    if (isFirst) inFirst += 1;
    else inSecond += 1;
  }
}
