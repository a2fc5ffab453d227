/** A row of the table: one feature of an earlier system, and how it is seen to work. */

export type Check = () => Promise<unknown>;
export type Row = readonly [id: string, sentence: string, Check, ...Check[]];

export const row = (...parts: Row): Row => parts;

const lateChecks = new Set<unknown>();

/** Runs after the other checks: it waits for a lease to end, or disturbs the cluster. */
export function late(check: Check): Check {
  lateChecks.add(check);
  return check;
}

export const isLate = ([, , ...checks]: Row): boolean =>
  checks.some((check) => lateChecks.has(check));

/** Runs a scenario that several rows share, when the first of them needs it. */
export function once<Result>(scenario: () => Promise<Result>): () => Promise<Result> {
  let result: Promise<Result> | undefined;
  return () => {
    result ??= scenario();
    return result;
  };
}
