import { expect, test } from "vitest";
import { findRestartObstacle } from "../../../../scripts/operations/provision/memberState.ts";

/** The first member is the one to restart. `x` is a member that is down, `f` cannot start, and `u` responds but is not healthy. */
test.each([
  { members: "...", mayRestart: true },
  { members: "x..", mayRestart: true },
  { members: "..x", mayRestart: false },
  { members: "x.x", mayRestart: false },
  { members: "....x", mayRestart: false },
  { members: "x...x", mayRestart: true },
  { members: "x..xx", mayRestart: false },
  { members: "x", mayRestart: true },
  { members: "uuu", mayRestart: true },
  { members: "uux", mayRestart: false },
  { members: ".uu", mayRestart: false },
  { members: "fxx", mayRestart: true },
  { members: "uff", mayRestart: true },
  { members: "..f", mayRestart: false },
])("the first of $members may restart: $mayRestart", ({ members, mayRestart }) => {
  const problems = new Map(
    [...members].map((mark, at) => [
      `node${at}`,
      {
        problem: mark === "." ? null : "ill",
        bootKey: mark === "x" ? null : "1",
        cannotStart: mark === "f",
      },
    ]),
  );
  expect(findRestartObstacle("node0", problems) === null).toBe(mayRestart);
});
