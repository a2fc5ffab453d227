import { expect, test } from "vitest";
import { findRestartObstacle } from "../../../../scripts/deploy/cvms/memberState.ts";

/**
 * The first member is the one to restart. `x` is a member that is silent, `X` is silent although it is up to date, `f` cannot
 * start, and `u` responds but is not healthy. Another holder runs `o`, which is healthy, and `d`, which is silent.
 */
function canRestart(members: string, outageMs: number): boolean {
  const states = new Map(
    [...members].map((mark, at) => [
      `node${at}`,
      {
        problem: ".o".includes(mark) ? null : "unhealthy",
        bootKey: "xXd".includes(mark) ? null : "1",
        cannotStart: mark === "f",
        isOutdated: mark !== "X",
        isForeign: "od".includes(mark),
      },
    ]),
  );
  return findRestartObstacle("node0", states, outageMs) === null;
}

test.each(["...", "x..", "x...x", "x", "uuu", "xuu", "fxx", "uff", "..ood", ".ooo", "xxooo"])(
  "the first of %s may restart at once",
  (members) => expect(canRestart(members, 0)).toBe(true),
);

test.each(["xxu", "xxx", "xx", "uux", "uuX", "xXu", "xxxuu"])(
  "the first of %s may restart only once the outage has lasted",
  (members) => {
    expect(canRestart(members, 10_000)).toBe(false);
    expect(canRestart(members, 30_000)).toBe(true);
  },
);

test.each([
  "..x",
  "x.x",
  "....x",
  "x..xx",
  ".uu",
  "u.u",
  "..f",
  "xxX",
  "...d",
  "..odd",
  ".xooo",
  "xxood",
])("the first of %s may not restart", (members) =>
  expect(canRestart(members, 3_600_000)).toBe(false),
);
