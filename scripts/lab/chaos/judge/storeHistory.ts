/**
 * Checks in the time of a sort whether a history of transactions is linearizable.
 *
 * Revisions tell the order of all changes, and every answer names the revision that it holds for.
 * So each answer is compared with the state that the watches tell, and the order of revisions with
 * real time, as for the counter (`counterHistory.ts`). A transaction without an answer is found by
 * what it wrote.
 */
import type { Changes } from "./changes.ts";
import { disordersIn, overlapsIn, type Placed } from "./counterHistory.ts";
import type { Operation } from "./linearizability.ts";

/** At its end it reads all keys below `prefix`, whether it wrote or not. */
export type Transaction = {
  /** The value of its puts: no two transactions write the same. */
  readonly id: string;
  /** It writes only if this revision was the last to change the key; 0: if there is no such key. */
  readonly guard: { readonly key: string; readonly modRevision: number };
  /** Without puts and deletes, it only reads. */
  readonly puts: readonly string[];
  readonly deletes: readonly string[];
};
export type Held = { readonly key: string; readonly value: string; readonly modRevision: number };
export type Answer = {
  readonly revision: number;
  readonly succeeded: boolean;
  readonly held: readonly Held[];
};
export type StoreOperation = Operation<Transaction, Answer>;

export type StoreHistory = {
  readonly prefix: string;
  /** An operation without an answer may have happened or not. */
  readonly operations: readonly StoreOperation[];
  /** Ids of the transactions that were refused for good. */
  readonly refused: ReadonlySet<string>;
  readonly observed: Changes["observed"];
};

type State = Map<string, Held>;

/** @returns contradictions to a single copy of the store */
export function faultsIn({
  prefix,
  operations,
  refused,
  observed,
}: StoreHistory): readonly string[] {
  const wrong: string[] = [];
  const made = new Map(operations.map((operation) => [operation.input.id, operation]));
  const answered = Map.groupBy(operations, ({ output }) => output?.revision ?? null);
  const wroteAt = new Map<string, number>();
  const state: State = new Map();
  const revisions = [...observed.keys()].sort((a, b) => a - b);

  for (const revision of revisions) {
    const before: State = new Map(state);
    const changes =
      observed.get(revision)?.changes.filter(({ key }) => key.startsWith(prefix)) ?? [];
    for (const { key, value } of changes) {
      if (value === null) state.delete(key);
      else state.set(key, { key, value, modRevision: revision });
    }
    const id = changes.find(({ value }) => value !== null)?.value ?? null;
    if (id !== null) {
      const operation = made.get(id);
      const first = wroteAt.get(id);
      if (refused.has(id)) wrong.push(`${id} was refused for good, but wrote revision ${revision}`);
      else if (operation === undefined) wrong.push(`nobody asked for ${id} at ${revision}`);
      else if (first !== undefined) wrong.push(`${id} wrote ${first}, and ${revision} again`);
      else if (!isWhole(operation.input, before, state)) {
        wrong.push(`${id} left ${textOf(state)} at ${revision}, after ${textOf(before)}`);
      }
      wroteAt.set(id, revision);
    } else if (changes.length > 0) wrong.push(`nobody asked for the deletions at ${revision}`);
    for (const { input, output } of answered.get(revision) ?? []) {
      if (output !== null) wrong.push(...faultsOf(input, output, { wroteAt, before, state }));
    }
  }

  const last = revisions.at(-1) ?? 0;
  const beyond = operations.filter(({ output }) => (output?.revision ?? 0) > last);
  const placed = operations.flatMap((operation, id) => placeOf(id, operation, wroteAt));
  return [
    ...wrong,
    ...beyond.map(({ input }) => `no watch told the revision that ${input.id} was answered with`),
    ...[...overlapsIn(placed), ...disordersIn(placed)].map(
      ({ earlier, later }) =>
        `${operations[earlier.id]?.input.id} (to ${earlier.after}) ended before ` +
        `${operations[later.id]?.input.id} (from ${later.before}) began`,
    ),
  ];
}

/** Whether it wrote everything that it was to write, and only if its guard held. */
function isWhole(transaction: Transaction, before: State, after: State): boolean {
  const { id, guard, puts, deletes } = transaction;
  if (!holds(guard, before)) return false;
  const expected = new Map([...before].map(([key, { value }]) => [key, value]));
  for (const key of deletes) expected.delete(key);
  for (const key of puts) expected.set(key, id);
  const isSame = [...after.values()].every(({ key, value }) => expected.get(key) === value);
  return isSame && expected.size === after.size;
}

function holds({ key, modRevision }: Transaction["guard"], state: State): boolean {
  return (state.get(key)?.modRevision ?? 0) === modRevision;
}

type Moment = {
  readonly wroteAt: ReadonlyMap<string, number>;
  readonly before: State;
  readonly state: State;
};

function faultsOf(
  { id, guard, puts }: Transaction,
  { revision, succeeded, held }: Answer,
  { wroteAt, before, state }: Moment,
): readonly string[] {
  const hasWritten = succeeded && puts.length > 0;
  if (hasWritten !== (wroteAt.get(id) === revision)) {
    return [`${id} was told ${succeeded ? "yes" : "no"} at ${revision}: the watches say otherwise`];
  }
  const wrong: string[] = [];
  if (holds(guard, hasWritten ? before : state) !== succeeded) {
    wrong.push(`${id} was told ${succeeded ? "yes" : "no"} against its guard, at ${revision}`);
  }
  if (JSON.stringify(held) !== textOf(state)) {
    wrong.push(
      `${id} was shown ${JSON.stringify(held)} as of ${revision}: it was ${textOf(state)}`,
    );
  }
  return wrong;
}

function textOf(state: State): string {
  return JSON.stringify([...state.values()].sort((a, b) => (a.key < b.key ? -1 : 1)));
}

function placeOf(
  id: number,
  { input, output, invoked, returned }: StoreOperation,
  wroteAt: ReadonlyMap<string, number>,
): readonly Placed[] {
  const written = wroteAt.get(input.id);
  if (written !== undefined) {
    return [{ id, kind: "increment", before: written - 1, after: written, invoked, returned }];
  }
  if (output === null) return [];
  const { revision } = output;
  return [{ id, kind: "read", before: revision, after: revision, invoked, returned }];
}
