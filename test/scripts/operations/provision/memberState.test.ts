import { expect, test } from "vitest";
import { findRestartObstacle } from "../../../../scripts/operations/provision/memberState.ts";

/** The first member is the one to restart. `x` is a member that is not healthy. */
test.each([
  { members: "...", mayRestart: true },
  { members: "x..", mayRestart: true },
  { members: "..x", mayRestart: false },
  { members: "x.x", mayRestart: false },
  { members: "....x", mayRestart: false },
  { members: "x...x", mayRestart: true },
  { members: "x..xx", mayRestart: false },
  { members: "x", mayRestart: true },
])("the first of $members may restart: $mayRestart", ({ members, mayRestart }) => {
  const problems = new Map(
    [...members].map((mark, at) => [`node${at}`, mark === "x" ? "down" : null]),
  );
  expect(findRestartObstacle("node0", problems) === null).toBe(mayRestart);
});
