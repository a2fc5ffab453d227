import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  add,
  changeAt,
  forgetFirst,
  noChanges,
  removeLast,
} from "../../../node/src/store/changes.ts";

const steps = fc.array(
  fc.tuple(fc.constantFrom("add", "takeLast", "forgetFirst"), fc.integer({ min: 1, max: 9_000 })),
  { minLength: 1, maxLength: 12 },
);

test("the change list behaves like an array under push, pop and shift, over many blocks", async () => {
  await fc.assert(
    fc.property(steps, (taken) => {
      const changes = noChanges<number>();
      let expected: number[] = [];
      let next = 0;
      for (const [step, count] of taken) {
        const left = step === "add" ? count : Math.min(count, expected.length);
        for (let nth = 0; nth < left; nth += 1) {
          if (step === "add") {
            next += 1;
            add(changes, next);
          } else if (step === "takeLast") removeLast(changes);
          else forgetFirst(changes);
        }
        if (step === "add") expected = [...expected, ...range(next - count + 1, next)];
        else if (step === "takeLast") expected = expected.slice(0, expected.length - left);
        else expected = expected.slice(left);
      }
      const { begin, end } = changes;
      expect(range(begin, end - 1).map((place) => changeAt(changes, place))).toEqual(expected);
      expect(changeAt(changes, begin - 1)).toBeUndefined();
      expect(changeAt(changes, end)).toBeUndefined();
    }),
    { numRuns: 50 },
  );
});

function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, nth) => first + nth);
}
