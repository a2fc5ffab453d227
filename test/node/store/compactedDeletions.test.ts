import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createInternalRecord } from "../../../node/src/stateMachine/etcd/snapshotKeys.ts";
import { noBytes, prefixInterval, singleKey, toBytes } from "../../../node/src/store/bytes.ts";
import {
  eraseNames,
  mayHaveDeletion,
  recordDeletion,
  startDeletionRecord,
} from "../../../node/src/store/compactedDeletions.ts";
import { seed } from "../../support/seed.ts";

const owner = `apps/${"a".repeat(40)}`;
const toKey = (name: string, of = owner) => toBytes(`dstack-cluster/.private/${of}/${name}`);

/** The first name is deleted at revision 1, and so on. */
function recordAll(names: readonly string[]) {
  const record = startDeletionRecord(0);
  for (const [at, name] of names.entries())
    recordDeletion(record, { ...createInternalRecord(toKey(name), noBytes), modRevision: at + 1 });
  return record;
}

test("the record omits no deletion and keeps no erased name, whatever it merges", async () => {
  const unit = fc.constantFrom("\0", "/", "a", "b", "c", "\xff", "x".repeat(70));
  const someNames = fc.array(fc.string({ unit, maxLength: 7 }), { minLength: 900, maxLength: 900 });
  const property = fc.property(someNames, fc.nat(400), (names, erased) => {
    const record = recordAll(names);
    const findOmitted = () =>
      names.filter((name, at) => !mayHaveDeletion(record, singleKey(toKey(name)), at));
    expect(findOmitted()).toEqual([]);
    eraseNames(record, owner, erased);
    expect(findOmitted()).toEqual([]);
    const allowed = new Set(names.slice(erased).map((name) => name.slice(0, 128)));
    const kept = record.apps[owner]?.ranges.flatMap(({ first, last }) => [first, last]);
    expect(kept?.filter((name) => !allowed.has(name))).toEqual([]);
  });
  await fc.assert(property, { seed, numRuns: 10, endOnFailure: true });
});

test("many deletions take limited room, and stay within their prefixes and their app", () => {
  const churn = Array.from(
    { length: 10_000 },
    (_, at) => `/app/${at % 2 ? "jobs" : "sessions"}/${at}`,
  );
  const record = recordAll(["/app/locks/old", ...churn]);
  expect(record.apps[owner]?.ranges.length).toBeLessThanOrEqual(256);
  const isTouched = (name: string, of?: string) =>
    mayHaveDeletion(record, prefixInterval(toKey(name, of)), 1);
  expect(["/app/config/", "/app/jobs/", "/app/locks/"].filter((name) => isTouched(name))).toEqual([
    "/app/jobs/",
  ]);
  expect(isTouched("", `apps/${"b".repeat(40)}`)).toBe(false);
});
