/**
 * Checks in O(n log n) whether a history of transactions is linearizable.
 *
 * Revisions give the order of all changes, and every response names its revision. So each response is compared with the
 * state that the watches report, and the order of revisions is compared with real time, as for the counter
 * (`counterHistory.ts`). A transaction without a response is identified by what it wrote.
 */
import type { Changes } from "./changes.ts";
import { findOrderViolations, findOverlaps, type OrderedOperation } from "./counterHistory.ts";
import type { Operation } from "./linearizability.ts";

/** Every transaction ends by reading all keys below `prefix`, whether or not it wrote. */
export type Transaction = {
  /** The value that its puts write. No two transactions write the same value. */
  readonly id: string;
  /** The transaction writes only if the key has this mod revision. 0 means that the key must not exist. */
  readonly guard: { readonly key: string; readonly modRevision: number };
  /** Without puts and deletes, it only reads. */
  readonly puts: readonly string[];
  readonly deletes: readonly string[];
};
export type StoredKey = {
  readonly key: string;
  readonly value: string;
  readonly modRevision: number;
};
export type TransactionResult = {
  readonly revision: number;
  readonly succeeded: boolean;
  /** The keys that the transaction's final range read returned. */
  readonly held: readonly StoredKey[];
};
export type StoreOperation = Operation<Transaction, TransactionResult>;

export type StoreHistory = {
  readonly prefix: string;
  /** An operation without a response may have happened or not. */
  readonly operations: readonly StoreOperation[];
  /** Ids of the transactions that definitely failed. */
  readonly refused: ReadonlySet<string>;
  readonly observed: Changes["observed"];
};

type State = Map<string, StoredKey>;

/** @returns descriptions of the linearizability violations */
export function findStoreViolations({
  prefix,
  operations,
  refused,
  observed,
}: StoreHistory): readonly string[] {
  const violations: string[] = [];
  const operationsById = new Map(operations.map((operation) => [operation.input.id, operation]));
  const operationsByRevision = Map.groupBy(operations, ({ output }) => output?.revision ?? null);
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
      const operation = operationsById.get(id);
      const firstRevision = wroteAt.get(id);
      if (refused.has(id))
        violations.push(`${id} was reported as definitely failed, but wrote revision ${revision}`);
      else if (operation === undefined)
        violations.push(`no client requested ${id}, which was written at revision ${revision}`);
      else if (firstRevision !== undefined)
        violations.push(`${id} was applied twice, at revisions ${firstRevision} and ${revision}`);
      else if (!isAppliedAtomically(operation.input, before, state)) {
        violations.push(
          `${id} left ${formatState(state)} at ${revision}, after ${formatState(before)}`,
        );
      }
      wroteAt.set(id, revision);
    } else if (changes.length > 0)
      violations.push(`no client requested the deletions at revision ${revision}`);
    for (const { input, output } of operationsByRevision.get(revision) ?? []) {
      if (output !== null)
        violations.push(...checkResult(input, output, { wroteAt, before, state }));
    }
  }

  const lastRevision = revisions.at(-1) ?? 0;
  const afterLastRevision = operations.filter(
    ({ output }) => (output?.revision ?? 0) > lastRevision,
  );
  const ordered = operations.flatMap((operation, id) => toOrderedOperation(id, operation, wroteAt));
  return [
    ...violations,
    ...afterLastRevision.map(
      ({ input }) => `no watch reported the revision in the response to ${input.id}`,
    ),
    ...[...findOverlaps(ordered), ...findOrderViolations(ordered)].map(
      ({ earlier, later }) =>
        `${operations[earlier.id]?.input.id} (to ${earlier.after}) ended before ` +
        `${operations[later.id]?.input.id} (from ${later.before}) began`,
    ),
  ];
}

/** Whether the transaction's guard held, and all of its writes and nothing else were applied. */
function isAppliedAtomically(transaction: Transaction, before: State, after: State): boolean {
  const { id, guard, puts, deletes } = transaction;
  if (!guardHolds(guard, before)) return false;
  const expected = new Map([...before].map(([key, { value }]) => [key, value]));
  for (const key of deletes) expected.delete(key);
  for (const key of puts) expected.set(key, id);
  const isSame = [...after.values()].every(({ key, value }) => expected.get(key) === value);
  return isSame && expected.size === after.size;
}

function guardHolds({ key, modRevision }: Transaction["guard"], state: State): boolean {
  return (state.get(key)?.modRevision ?? 0) === modRevision;
}

type RevisionState = {
  readonly wroteAt: ReadonlyMap<string, number>;
  readonly before: State;
  readonly state: State;
};

function checkResult(
  { id, guard, puts }: Transaction,
  { revision, succeeded, held }: TransactionResult,
  { wroteAt, before, state }: RevisionState,
): readonly string[] {
  const hasWritten = succeeded && puts.length > 0;
  if (hasWritten !== (wroteAt.get(id) === revision)) {
    return [
      `${id} returned succeeded=${succeeded} at revision ${revision}, which contradicts the watch events`,
    ];
  }
  const violations: string[] = [];
  if (guardHolds(guard, hasWritten ? before : state) !== succeeded) {
    violations.push(
      `${id} returned succeeded=${succeeded} at revision ${revision}, which contradicts its guard`,
    );
  }
  if (JSON.stringify(held) !== formatState(state)) {
    violations.push(
      `${id} read ${JSON.stringify(held)} at revision ${revision}, expected ${formatState(state)}`,
    );
  }
  return violations;
}

function formatState(state: State): string {
  return JSON.stringify([...state.values()].sort((a, b) => (a.key < b.key ? -1 : 1)));
}

function toOrderedOperation(
  id: number,
  { input, output, invoked, returned }: StoreOperation,
  wroteAt: ReadonlyMap<string, number>,
): readonly OrderedOperation[] {
  const writtenRevision = wroteAt.get(input.id);
  if (writtenRevision !== undefined) {
    return [
      {
        id,
        kind: "increment",
        before: writtenRevision - 1,
        after: writtenRevision,
        invoked,
        returned,
      },
    ];
  }
  if (output === null) return [];
  const { revision } = output;
  return [{ id, kind: "read", before: revision, after: revision, invoked, returned }];
}
