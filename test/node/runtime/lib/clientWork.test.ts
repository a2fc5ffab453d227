import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createClientWork } from "../../../../node/src/runtime/lib/clientWork.ts";
import type { Steps } from "../../../../node/src/store/steps.ts";

/** Creates a scheduler with a fake clock and manual turns, with 10 ms of work in each. */
function setUp() {
  const done: string[] = [];
  const due: (() => void)[] = [];
  let nowMs = 0;
  const work = createClientWork({
    msMax: 10,
    sliceMs: 2,
    nowMs: () => nowMs,
    inNextTurn: (resume) => due.push(resume),
  });
  const take = (name: string, ms: number) => {
    nowMs += ms;
    done.push(name);
    return name;
  };
  return {
    work,
    due,
    short: (name: string, ms: number) => () => take(name, ms),
    *long(name: string, steps: number): Steps<string> {
      for (let step = 0; step < steps; step += 1) {
        take(name, 1);
        yield;
      }
      return name;
    },
    /**
     * Ends this turn, and starts the next.
     * @returns the work done in the turn that ended
     */
    turn() {
      const completed = done.splice(0).join("");
      due.shift()?.();
      return completed;
    },
  };
}

test("work runs synchronously while the event loop turn has time left", () => {
  const { work, short, long, due, turn } = setUp();
  expect(work.run(short("a", 1))).toBe("a");
  expect(work.runSteps(long("b", 0))).toBe("b");
  expect(due).toEqual([]);
  expect(turn()).toBe("a");
});

test("eight tasks that each use up the time budget of an event loop turn run in eight turns", async () => {
  const { work, short, turn } = setUp();
  const all = [..."12345678"].map((name) => work.run(short(name, 40)));
  expect([..."12345678"].map(turn)).toEqual([..."12345678"]);
  expect(await Promise.all(all)).toEqual([..."12345678"]);
});

test("long work runs in slices, and short work does not wait for it to finish", async () => {
  const { work, short, long, turn } = setUp();
  const first = work.runSteps(long("a", 12));
  const second = work.runSteps(long("b", 12));
  expect(work.run(short("-", 7))).toBe("-");
  expect(turn()).toBe("aabb-");
  const late = work.run(short("+", 1));
  expect(turn()).toBe("aaaaaabbaa");
  expect(turn()).toBe("aa+bbbbbbbb");
  turn();
  expect(await Promise.all([first, second, late])).toEqual(["a", "b", "+"]);
});

test("long work gets a time slice in each event loop turn, however much short work there is", () => {
  const { work, short, long, turn } = setUp();
  void work.runSteps(long("a", 6));
  for (const name of "12345") void work.run(short(name, 10));
  expect([turn(), turn(), turn()]).toEqual(["aa1", "aa2", "aa3"]);
});

test("new incremental work runs before work that is known to be long", () => {
  const { work, short, long, turn } = setUp();
  void work.runSteps(long("a", 20));
  void work.run(short("1", 10));
  void work.runSteps(long("b", 1));
  expect([turn(), turn()]).toEqual(["aa1", "aabaaaaaaaa"]);
});

test("an error reaches its caller, and other work continues", async () => {
  const { work, short, turn } = setUp();
  const fail = () => {
    throw new Error("a bug");
  };
  expect(() => work.run(fail)).toThrow("a bug");
  void work.run(short("1", 10));
  const failing = work.run(fail);
  const fine = work.run(short("2", 1));
  turn();
  await expect(failing).rejects.toThrow("a bug");
  expect(await fine).toBe("2");
});

test("nested work counts as part of the outer work", () => {
  const { work, short, turn } = setUp();
  void work.run(() => {
    short("1", 40)();
    expect(work.run(short("2", 1))).toBe("2");
  });
  expect(turn()).toBe("12");
});

const workCount = fc.integer({ min: 2, max: 20 });

test("long tasks that arrive together finish in order, and the first task finishes long before the last", async () => {
  await fc.assert(
    fc.property(workCount, fc.integer({ min: 20, max: 200 }), (count, steps) => {
      const { work, long, due, turn } = setUp();
      const names = Array.from({ length: count }, (_, at) => String.fromCharCode(97 + at));
      for (const name of names) void work.runSteps(long(name, steps));
      let done = "";
      while (due.length > 0) done += turn();
      done += turn();
      const ends = names.map((name) => done.lastIndexOf(name));
      expect(ends).toEqual(ends.toSorted((a, b) => a - b));
      // Its own time, a quarter of the slices for others, and the first slice of each.
      expect(ends[0]).toBeLessThan((steps * 4) / 3 + 2 * count + 4);
      expect(done).toHaveLength(count * steps);
    }),
  );
});

test("endless work starves neither short work nor other long work", async () => {
  const arriving = fc.array(fc.integer({ min: 0, max: 4 }), { minLength: 1, maxLength: 30 });
  await fc.assert(
    fc.property(workCount, arriving, (count, shortInTurn) => {
      const { work, short, long, turn } = setUp();
      void work.runSteps(long("-", Number.POSITIVE_INFINITY));
      for (let at = 0; at < count; at += 1) void work.runSteps(long("b", 5));
      // All of them have had their first slice after so many turns.
      let done = Array.from({ length: count }, turn).join("");
      for (const many of shortInTurn) {
        for (let at = 0; at < many; at += 1) void work.run(short("s", 1));
        const these = turn() + turn();
        expect(these.replace(/[^s]/g, "")).toHaveLength(many);
        done += these;
      }
      for (let at = 0; at < 10 * count; at += 1) done += turn();
      expect(done.replace(/[^b]/g, "")).toHaveLength(5 * count);
    }),
  );
});
