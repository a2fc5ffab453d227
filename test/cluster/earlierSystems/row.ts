/** A row of the table: one feature of an earlier system, and how it is seen to work. */

export type Check = () => Promise<unknown>;
/** A test that needs a container engine, a browser or a cluster of its own. */
export type Elsewhere = { readonly file: string; readonly title: string };
export type LeftOut = { readonly reason: string };

type Evidence = Check | Elsewhere | LeftOut;
export type Row = readonly [id: string, sentence: string, Evidence, ...Evidence[]];

export const row = (...parts: Row): Row => parts;
export const elsewhere = (file: string, title: string): Elsewhere => ({ file, title });
export const leftOut = (reason: string): LeftOut => ({ reason });

const lateChecks = new Set<unknown>();

/** Runs after the other checks: it waits for a lease to end, or disturbs the cluster. */
export function late(check: Check): Check {
  lateChecks.add(check);
  return check;
}

export const isLate = ([, , ...ways]: Row): boolean => ways.some((way) => lateChecks.has(way));

/** Runs a scenario that several rows share, when the first of them needs it. */
export function once<Result>(scenario: () => Promise<Result>): () => Promise<Result> {
  let result: Promise<Result> | undefined;
  return () => {
    result ??= scenario();
    return result;
  };
}
