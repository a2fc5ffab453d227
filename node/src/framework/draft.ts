/**
 * What a service's code reads and writes: the store, overlaid with what the code has written so far. The store gets
 * these writes only once the code has ended. So the code may be cut off anywhere, and the store stays whole.
 */
import { EtcdError } from "../stateMachine/etcd/errors.ts";
import { entryBytesMax } from "../stateMachine/limits.ts";
import type { Transaction } from "../stateMachine/transaction.ts";
import { after, type Bytes, type Interval, only } from "../store/bytes.ts";
import { emptyRuns, find, insert, type SortedRuns, visitFrom } from "../store/sortedRuns.ts";
import { roomOf, type SpaceName } from "../store/writes.ts";

/** `value` is null if it was deleted. */
type Held = { readonly key: Bytes; readonly value: Bytes | null };

export type Draft = {
  get(space: SpaceName, key: Bytes): Pick<Held, "value"> | null;
  /** Visits keys in order, until `visit` returns false. Nothing may be written meanwhile. */
  visit(space: SpaceName, interval: Interval, visit: (held: Held) => boolean): void;
  /** @throws EtcdError writesTooLarge */
  put(space: SpaceName, key: Bytes, value: Bytes): void;
  /** @returns how many keys there were */
  delete(space: SpaceName, interval: Interval): number;
  /** If `part` throws, its writes are taken back. Earlier writes stay. */
  attempt<Result>(part: () => Result): Result;
};

/** @param owner the service's name, for errors in code that goes on after its command has ended */
export function draftOn(
  transaction: Transaction,
  owner: string,
): { readonly draft: Draft; write(): void; end(): void } {
  const own = { data: emptyRuns<Held>(), system: emptyRuns<Held>() };
  const writes: (Held & { readonly space: SpaceName })[] = [];
  let [bytes, isOver] = [0, false];

  function requireGoing(): void {
    if (isOver) throw new Error(`${owner}: a command has ended, and what it left behind goes on`);
  }

  /** Checked again at the end, in case the service's code caught the first error. */
  function requireRoom(): void {
    if (bytes > entryBytesMax) throw new EtcdError("writesTooLarge");
  }

  function note(space: SpaceName, held: Held): void {
    requireGoing();
    const { key, value } = held;
    const written = { space, key, lease: "" as Bytes, salt: "" as Bytes };
    bytes += roomOf(
      value === null ? { kind: "delete", space, ...only(key) } : { kind: "put", ...written, value },
    );
    requireRoom();
    insert(own[space], held);
    writes.push({ space, ...held });
  }

  const draft: Draft = {
    get(space, key) {
      requireGoing();
      const written = find(own[space], key);
      if (written === null) return transaction.get(space, key);
      return written.value === null ? null : written;
    },
    visit(space, interval, visit) {
      requireGoing();
      visitBoth(own[space], interval, visit, (visitStored) =>
        transaction.visit(space, interval, visitStored),
      );
    },
    put: (space, key, value) => note(space, { key, value }),
    delete(space, interval) {
      const found: Bytes[] = [];
      draft.visit(space, interval, ({ key }) => found.push(key) > 0);
      for (const key of found) note(space, { key, value: null });
      return found.length;
    },
    attempt(part) {
      const before = { count: writes.length, bytes };
      try {
        return part();
      } catch (error) {
        [writes.length, bytes] = [before.count, before.bytes];
        [own.data, own.system] = [emptyRuns(), emptyRuns()];
        for (const { space, ...held } of writes) insert(own[space], held);
        throw error;
      }
    },
  };
  return {
    draft,
    write() {
      requireRoom();
      for (const { space, key, value } of writes) {
        if (value === null) transaction.delete(space, only(key));
        else transaction.put(space, key, value);
      }
    },
    end() {
      isOver = true;
    },
  };
}

/** Visits stored and newly written keys in one order. A new write hides the stored value. */
function visitBoth(
  own: SortedRuns<Held>,
  { from, to }: Interval,
  visit: (held: Held) => boolean,
  visitStored: (visit: (held: Held) => boolean) => void,
): void {
  let next = firstFrom(own, from);
  let goesOn = true;

  /** @param end null for no end */
  function visitOwn(end: Bytes | null): void {
    while (goesOn && next !== null && (end === null || next.key < end)) {
      const held = next;
      next = firstFrom(own, after(held.key));
      if (held.value !== null) goesOn = visit(held);
    }
  }

  visitStored((held) => {
    visitOwn(held.key);
    if (goesOn && next?.key !== held.key) goesOn = visit(held);
    return goesOn;
  });
  visitOwn(to);
}

function firstFrom(own: SortedRuns<Held>, key: Bytes): Held | null {
  let first: Held | null = null;
  visitFrom(own, key, (held) => {
    first = held;
    return false;
  });
  return first;
}
