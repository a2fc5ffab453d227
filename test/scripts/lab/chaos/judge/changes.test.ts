import { expect, test } from "vitest";
import { createChanges, type Event } from "../../../../../scripts/lab/chaos/judge/changes.ts";

const put = (revision: number, key = "a", value = "1"): Event => ({ revision, key, value });
/** Takes the responses of several watches; each response is an array of events. */
const findViolations = (...watches: readonly (readonly (readonly Event[])[])[]) => {
  const changes = createChanges();
  watches.forEach((responses, nth) => {
    const follower = changes.follow(`watch ${nth}`, 1);
    for (const events of responses) follower.addEvents(events, 0);
  });
  return changes.violations;
};

test("watches pass if all see each revision once, in order, with the same changes", () => {
  const [two, three] = [[put(2), put(2, "b")], [put(3)]];
  expect(findViolations([two, three], [[...two, ...three]])).toEqual([]);
});

test.each([
  ["a gap", [[put(2)], [put(4)]], "watch 0 received revision 4 after 2"],
  ["a duplicate", [[put(2)], [put(2), put(3)]], "watch 0 received revision 2 after 2"],
  ["a revision in two responses", [[put(2)], [put(2, "b")]], "watch 0 received revision 2 after 2"],
  [
    "a revision that goes backwards",
    [[put(2), put(3), put(2)]],
    "watch 0 received revision 2 after 3",
  ],
])("the watch checker detects %s", (_what, responses, text) => {
  expect(findViolations(responses)).toContain(text);
});

test("two watches that see different changes for one revision are detected", () => {
  expect(findViolations([[put(2)]], [[put(2, "a", "other")]])).toEqual([
    'watch 1 received [{"key":"a","value":"other"}] for revision 2, but another watch received [{"key":"a","value":"1"}]',
  ]);
});
