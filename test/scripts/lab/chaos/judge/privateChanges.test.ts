import { expect, test } from "vitest";
import { createChanges } from "../../../../../scripts/lab/chaos/judge/changes.ts";
import { judge } from "../../../../../scripts/lab/chaos/judge/judge.ts";
import { mergeChanges } from "../../../../../scripts/lab/chaos/judge/privateChanges.ts";
import { validEvidence } from "./history.ts";

/** @param watches the revisions that each watch receives, all with a put of `key` */
function receive(key: string, ...watches: readonly (readonly number[])[]) {
  const changes = createChanges({ isPartial: true });
  for (const [index, revisions] of watches.entries()) {
    const events = revisions.map((revision) => ({ revision, key, value: "v" }));
    changes.follow(`watch ${index + 1}`, 1).addEvents(events, 0);
  }
  return changes;
}

test("root's revisions and the app's form one history, also if one of them lags", () => {
  const merged = mergeChanges(receive("a", [2, 4, 9], [2, 4]), receive("b", [3, 5], [3, 5]));
  expect([...merged.observed.keys()]).toEqual([2, 3, 4, 5, 9]);
  expect(merged).toMatchObject({ violations: [], exposedKeys: [] });
});

test.for([
  ["skips", [3, 5, 7], [3, 7]],
  ["is the first to skip", [3, 7], [3, 5, 7]],
  ["repeats", [3, 5, 3], []],
] as const)("a watch of the app that %s a revision is a violation", ([, first, second]) => {
  expect(receive("b", first, second).violations).toHaveLength(1);
});

test("a revision that all watches skip is a violation", () => {
  expect(mergeChanges(receive("a", [2, 6]), receive("b", [3, 5, 7])).violations).toEqual([
    "no watch received the revisions between 3 and 5",
  ]);
});

test.for(["b", "dstack-cluster/.private/apps/1/b"])("root's watch must not receive %s", (key) => {
  const { exposedKeys } = mergeChanges(receive(key, [2]), receive("b", [3]));
  const store = { ...validEvidence.store, exposedKeys };
  expect(judge({ ...validEvidence, store }).findings).toEqual([
    { check: "root sees no key of the app", text: `root's watch received ${key}` },
  ]);
});
