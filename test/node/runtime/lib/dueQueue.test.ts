import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createDueQueue } from "../../../../node/src/runtime/lib/dueQueue.ts";

const item = fc.nat(8);
const step = fc.oneof(
  fc.record({ set: item, inMs: fc.integer({ min: -30, max: 90 }) }),
  fc.record({ delete: item }),
  fc.record({ passMs: fc.nat(40), takesMax: fc.nat(4) }),
);

test("an item is dequeued once, never before it is due, and at most 10 ms late", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: "max" }), (steps) => {
      let nowMs = 1_003;
      const queue = createDueQueue<number>(nowMs);
      const dueMs = new Map<number, number>();

      function take(): void {
        const taken = queue.take(nowMs);
        if (taken === undefined) expect(Math.min(...dueMs.values())).toBeGreaterThan(nowMs - 10);
        else {
          expect(dueMs.get(taken)).toBeLessThanOrEqual(nowMs);
          dueMs.delete(taken);
        }
      }

      for (const each of steps) {
        if ("set" in each) {
          queue.set(each.set, nowMs + each.inMs);
          dueMs.set(each.set, nowMs + each.inMs);
        } else if ("delete" in each) {
          queue.delete(each.delete);
          dueMs.delete(each.delete);
        } else {
          nowMs += each.passMs;
          for (let count = 0; count < each.takesMax; count += 1) take();
        }
      }
    }),
  );
});
