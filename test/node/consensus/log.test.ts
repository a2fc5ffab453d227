import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { term } from "../../../node/src/consensus/state/ids.ts";
import {
  append,
  batchAfter,
  compact,
  entryAt,
  isGreater,
  type Log,
  logAfter,
  origin,
  positionAt,
  sliceEntries,
  truncate,
} from "../../../node/src/consensus/state/log.ts";
import { command, makeEntries } from "./support.ts";

/** The plain model: the position before the log, and an array. */
type Model = { readonly before: Log["before"]; readonly entries: readonly Entry[] };
type Pair = { readonly log: Log; readonly plain: Model };

const toPosition = ({ index, term: inTerm, hash }: Entry) => ({ index, term: inTerm, hash });
const getLastPosition = ({ before, entries }: Model) => {
  const last = entries.at(-1);
  return last === undefined ? before : toPosition(last);
};

type Operation =
  | { readonly kind: "append"; readonly count: number; readonly payload: number }
  | { readonly kind: "truncate" | "compact"; readonly share: number }
  /** Continues from the log as it was that many operations ago: older values must not have changed. */
  | { readonly kind: "return"; readonly acts: number };

const share = fc.double({ min: 0, max: 1, noNaN: true });
const operations: fc.Arbitrary<readonly Operation[]> = fc.array(
  fc.oneof(
    fc.record({
      kind: fc.constant("append" as const),
      count: fc.integer({ min: 0, max: 5 }),
      payload: fc.integer({ min: 0, max: 255 }),
    }),
    fc.record({ kind: fc.constantFrom("truncate" as const, "compact" as const), share }),
    fc.record({ kind: fc.constant("return" as const), acts: fc.integer({ min: 1, max: 5 }) }),
  ),
  { maxLength: 30 },
);

function applyOperation(history: readonly Pair[], operation: Operation): Pair {
  const { log, plain } = history.at(-1) as Pair;
  if (operation.kind === "return")
    return history[Math.max(history.length - operation.acts, 0)] as Pair;
  if (operation.kind === "append") {
    const bodies = Array.from(
      { length: operation.count },
      () => [1, command(operation.payload)] as const,
    );
    const fresh = makeEntries(bodies, getLastPosition(plain));
    return { log: append(log, fresh), plain: { ...plain, entries: [...plain.entries, ...fresh] } };
  }
  const keptCount = Math.round(operation.share * plain.entries.length);
  const index = plain.before.index + keptCount;
  if (operation.kind === "truncate") {
    const entries = plain.entries.slice(0, keptCount);
    return { log: truncate(log, index), plain: { ...plain, entries } };
  }
  const before = getLastPosition({ ...plain, entries: plain.entries.slice(0, keptCount) });
  return { log: compact(log, index), plain: { before, entries: plain.entries.slice(keptCount) } };
}

function expectEqual({ log, plain }: Pair): void {
  const { before, entries } = plain;
  expect(log.before).toEqual(before);
  expect(log.last).toEqual(getLastPosition(plain));
  for (let index = before.index - 1; index <= before.index + entries.length + 2; index += 1) {
    const entry = entries[index - before.index - 1];
    expect(entryAt(log, index)).toBe(entry);
    const position =
      index === before.index ? before : entry === undefined ? null : toPosition(entry);
    expect(positionAt(log, index)).toEqual(position);
    if (index < before.index) continue;
    expect(sliceEntries(log, index, log.last.index)).toEqual(entries.slice(index - before.index));
  }
}

test("a log and all its earlier versions match a plain array", async () => {
  await fc.assert(
    fc.property(operations, (sequence) => {
      const history: Pair[] = [{ log: logAfter(origin), plain: { before: origin, entries: [] } }];
      for (const operation of sequence) history.push(applyOperation(history, operation));
      for (const pair of history) expectEqual(pair);
    }),
    { numRuns: 300 },
  );
});

test("a batch contains as many entries as fit, and at least one", () => {
  const entries = makeEntries([
    [1, command(1, 2, 3)],
    [1, command(4)],
    [1, command(5, 6)],
  ]);
  const log = append(logAfter(origin), entries);
  const [first, second] = entries.map(({ bytes }) => bytes.length);
  const bytesOfTwo = (first ?? 0) + (second ?? 0);
  expect(batchAfter(log, 0, 1)).toEqual(entries.slice(0, 1));
  expect(batchAfter(log, 0, bytesOfTwo)).toEqual(entries.slice(0, 2));
  expect(batchAfter(log, 0, bytesOfTwo - 1)).toEqual(entries.slice(0, 1));
  expect(batchAfter(log, 1, 1_000)).toEqual(entries.slice(1));
  expect(batchAfter(log, 3, 1_000)).toEqual([]);
});

// "the log with the greatest (lastTerm, lastIndex)"
test("logs are ordered by their last term, then by length", () => {
  const at = (inTerm: number, index: number) => ({ ...origin, term: term(inTerm), index });
  expect(isGreater(at(2, 1), at(1, 9))).toBe(true);
  expect(isGreater(at(1, 9), at(2, 1))).toBe(false);
  expect(isGreater(at(2, 3), at(2, 2))).toBe(true);
  expect(isGreater(at(2, 2), at(2, 2))).toBe(false);
});
