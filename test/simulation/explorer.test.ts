import { describe, expect, test } from "vitest";
import { describeRounds } from "./explorer/describeSchedule.ts";
import { explore } from "./explorer/explore.ts";
import { createExplorers } from "./explorer/explorers.ts";
import { fingerprintCluster } from "./explorer/fingerprint.ts";
import { boundsOf } from "./explorer/option.ts";
import { begin, schedules } from "./explorer/schedules.ts";

// These share the test's process. In a new one, V8 would optimize the core again, which takes longer than most of them.
describe("no ordering of a few more events breaks an invariant in this scenario", () => {
  test.each(Object.entries(schedules))(
    "no order of further events breaks an invariant in the scenario: %s",
    (_name, schedule) => {
      const round = explore(begin(schedule), boundsOf(schedule.bounds));
      expect(round.violation, describeRounds(schedule, [round]).join("\n")).toBeNull();
      expect(round.isComplete).toBe(true);
    },
  );
});

test("the explorer's process reports a complete search that breaks nothing", async () => {
  const result = await createExplorers()({ schedule: { moves: [], bounds: { writes: 1 } } });
  expect(result).toMatchObject({ isBroken: false, isComplete: true });
});

describe.concurrent("the explorer finds a violation when this rule is removed", () => {
  const exploreApart = createExplorers();
  test.each([
    ["a log counts only if it began on the contract", "a log was made up"],
    ["only promises count whose log began on the contract", "a log was made up"],
    [
      "the contract takes a cold start only behind a beginning that it keeps",
      "a true cold start may follow a log that was made up",
    ],
    ["only who leaves is removed", "a leader is told that the other member leaves"],
    ["the promise on a disk binds every later boot", "an endpoint lags"],
    [
      "a boot counts in place of another once that is committed",
      "two hosts of five keep former boots",
    ],
    ["a promise names the leader's boot", "a host copies its disk"],
    ["an append binds like a promise", "a host copies its disk"],
    ["stale boots are not counted in promises", "a host copies its disk"],
    ["a suspension counts only with its proof", "a suspension was never committed"],
    ["only the greatest log says who is suspended", "a suspended member returns with a new boot"],
    [
      "a cold start that names a member ends its suspension",
      "a permit has brought a suspended member back",
    ],
    [
      "a quorum must confirm that no cold start has named the member",
      "a host may hide the cold start that ended a suspension",
    ],
    [
      "a late message does not make a suspended boot count",
      "a suspended boot returns, and an old ack of it is late",
    ],
    ["reads confirm leadership", "a deposed leader is suspended"],
  ])("the explorer finds a violation without the rule: %s", async (without, name) => {
    const schedule = schedules[name] ?? expect.fail(`there is no schedule "${name}"`);
    const { isBroken, lines } = await exploreApart({ schedule, without });
    expect(isBroken).toBe(true);
    expect(lines.at(-2)).toMatch(/^=> /);
  });
});

describe("cold starts without a member", () => {
  const serving = ["call A1 B1", "call A1 C1"];
  const suspension = ["suspend C at A1", "call A1 B1"];
  const permit = "wait A1 without C, with a permit";
  const play = (...moves: readonly string[]) =>
    begin({ bad: "B", moves: [...serving, ...moves], bounds: {} });

  test.each([
    ["a permit", ["restart B", permit]],
    [
      "a proved suspension",
      [...suspension, "prove the suspension of C at A1", "restart B", "wait A1 without C"],
    ],
  ])("the explorer completes a cold start without a member after %s", (_name, moves) => {
    const [leader] = play(...moves, "call A1 B2").machines;
    expect(leader?.replica.leadership).toMatchObject({ cold: true, stage: "active" });
  });

  test.each(["restart B on a blank disk", "clone B"])(
    "the owner gives no permit that could lose writes after: %s",
    (fault) => {
      expect(() => play(fault, permit)).toThrow(`got "${permit}"`);
    },
  );
});

describe("state fingerprints", () => {
  const fingerprintAfter = (...moves: readonly string[]) =>
    fingerprintCluster(begin({ moves: ["call A1 B1", ...moves], bounds: {} }), boundsOf({}));

  test("state fingerprints are equal for equal states that were reached in different orders", () => {
    expect(fingerprintAfter("write A1", "elect C")).toBe(fingerprintAfter("elect C", "write A1"));
    expect(fingerprintAfter("restart B", "restart C")).toBe(
      fingerprintAfter("restart C", "restart B"),
    );
  });

  test("state fingerprints differ for different states", () => {
    const moveLists = [[], ["write A1"], ["elect C"], ["restart B"], ["restart C"], ["stall A1"]];
    expect(new Set(moveLists.map((moves) => fingerprintAfter(...moves))).size).toBe(
      moveLists.length,
    );
  });
});
