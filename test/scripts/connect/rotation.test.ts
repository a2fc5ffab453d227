import { expect, test } from "vitest";
import { createRotation } from "../../../scripts/connect/rotation.ts";

function start() {
  const reports: string[] = [];
  const { update, isExcluded: isLeftOut } = createRotation((sentence) => reports.push(sentence));
  const check = (a: string | null, b: string | null) => update(new Map(Object.entries({ a, b })));
  return { reports, check, isLeftOut };
}

test("an unhealthy member is excluded at once, loses its connections at the second failure, and returns when healthy", () => {
  const { reports, check, isLeftOut } = start();
  expect(check("no leader", null)).toEqual([]);
  expect([isLeftOut("a"), isLeftOut("b")]).toEqual([true, false]);
  expect(check("still no leader", null)).toEqual(["a"]);
  expect(check(null, null)).toEqual([]);
  expect(isLeftOut("a")).toBe(false);
  expect(reports).toEqual([
    "a is excluded: no leader",
    "a is healthy again, and gets connections.",
  ]);
});

test("an election closes no connections, even if members recover one after another", () => {
  const { reports, check } = start();
  const rounds = [
    check("no leader", null),
    check("no leader", "no leader"),
    check("no leader", "no leader"),
    check("no leader", null),
    check(null, null),
  ];
  expect(rounds.flat()).toEqual([]);
  expect(reports.filter((sentence) => sentence.startsWith("No member"))).toHaveLength(1);
});

test("an outage begins once, in the fifth round in a row without a healthy member", () => {
  const rotation = createRotation(() => undefined);
  const rounds = ["down", "down", null, ...Array<string>(7).fill("down")].map((reason) => {
    rotation.update(new Map([["a", reason]]));
    return rotation.hasOutageBegun();
  });
  expect(rounds.flatMap((hasBegun, round) => (hasBegun ? round : []))).toEqual([7]);
});

test("a member may back off only after two failures beside a healthy member", () => {
  const rotation = createRotation(() => undefined);
  const results = [null, null, "down", null, null].map((other) => {
    rotation.update(new Map<string, string | null>().set("a", "down").set("b", other));
    return rotation.hasFailed("a");
  });
  expect(results).toEqual([false, true, false, false, true]);
});
