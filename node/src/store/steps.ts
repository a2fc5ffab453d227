/**
 * Long work split into steps of about 0.1 ms, so that the caller can do other things in between. A function that
 * returns steps starts only when the first step is taken. A step may yield the fraction of the work that is done, from
 * 0 to 1. It may also yield a promise that never rejects, which the caller should await before the next step.
 */
export type Steps<Result> = Generator<number | Promise<void> | Task | undefined, Result, void>;

/**
 * Code with a time limit, which a step may yield (runtime/hosting/deadline.ts). The caller must take the next step at
 * once. That step runs the task, unless the caller has done so.
 */
export type Task = {
  readonly msMax: number;
  readonly run: () => unknown;
  /** Returns or throws what `run` did; null until it has run. */
  outcome: (() => unknown) | null;
};

/**
 * Waits for a promise between two steps. Steps that use this cannot be run with `finish`.
 * @throws the promise's rejection reason
 */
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

/** Runs all remaining steps synchronously. */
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
  for (let index = 0; index < items.length; index += sortedAtOnce) {
    if (index > 0) yield;
    runs.push(items.slice(index, index + sortedAtOnce).sort(order));
  }
  while (runs.length > 1) {
    const merged: (readonly Item[])[] = [];
    for (let index = 0; index < runs.length; index += 2) {
      const [first = [], second = []] = runs.slice(index, index + 2);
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
  let [firstIndex, secondIndex] = [0, 0];
  for (;;) {
    if (merged.length % sortedAtOnce === 0) yield;
    const [a, b] = [first[firstIndex], second[secondIndex]];
    if (a === undefined) return merged.concat(second.slice(secondIndex));
    if (b === undefined) return merged.concat(first.slice(firstIndex));
    const isFirst = order(a, b) <= 0;
    merged.push(isFirst ? a : b);
    if (isFirst) firstIndex += 1;
    else secondIndex += 1;
  }
}
