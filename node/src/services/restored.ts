/** Helpers for the built-in services' `restored` hooks. */
import type { RestoreOrigin } from "../stateMachine/backup/progress.ts";

/** How many small rows one round of a hook writes. */
export const rowsPerRoundMax = 1_000;
/** How many names a note lists. */
const namesMax = 10;

type Deletable = {
  entries(): Iterable<[id: string, row: unknown]>;
  delete(id: string): boolean;
};

/** The file of `etcdctl snapshot save` has no timers. Rows that count on a timer need a new one. */
export function areTimersLost({ contract }: RestoreOrigin): boolean {
  return contract === null;
}

/** Deletes as many rows as one round may. @returns whether the tables are empty */
export function deleteRows(tables: readonly Deletable[]): boolean {
  let count = 0;
  for (const rows of tables) {
    for (const [id] of rows.entries()) {
      if (count === rowsPerRoundMax) return false;
      rows.delete(id);
      count += 1;
    }
  }
  return true;
}

/** Some names for a note, and how many there are in all. It stays small, so it can be carried between rounds. */
export type Names = { readonly first: readonly string[]; readonly count: number };
export const noNames: Names = { first: [], count: 0 };

export function addName({ first, count }: Names, name: string): Names {
  return { first: [...first, name].slice(0, namesMax), count: count + 1 };
}

/** Such as "a, b", or "a, b and 5 more". */
export function formatNames({ first, count }: Names): string {
  return `${first.join(", ")}${count > first.length ? ` and ${count - first.length} more` : ""}`;
}
