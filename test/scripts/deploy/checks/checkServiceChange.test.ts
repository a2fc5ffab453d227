import { expect, test } from "vitest";
import { describeFormats } from "../../../../node/src/framework/formats.ts";
import { type Fields, service, table, value, z } from "../../../../node/src/framework/service.ts";
import { declareLayout } from "../../../../node/src/framework/versions.ts";
import { listProblems } from "../../../../scripts/deploy/checks/checkServiceChange.ts";
import type { Release } from "../../../../scripts/release/records.ts";

const seat = z.object({ guest: z.string() });
const paidSeat = seat.extend({ bill: z.object({ isPaid: z.boolean() }).optional() });
const hidden = { private: true };
const pins = table(z.string(), hidden);

function declare(fields: Fields) {
  const hall = service("hall", fields);
  return { name: "hall", keys: declareLayout(hall).keys, formats: describeFormats([hall]) };
}

function check(before: Fields, after: Fields, { isGoingBack = false, packageHash = "aa" } = {}) {
  const from = { service: { packageHash: "aa" } } as Release;
  const to = { service: { packageHash } } as Release;
  return listProblems(declare(before), declare(after), { from, to, isGoingBack }).join();
}

test.each<[string, Fields, Fields, RegExp]>([
  ["adds a field", { seats: table(seat) }, { seats: table(paidSeat) }, /^$/],
  ["makes a table private", { seats: table(seat) }, { seats: table(seat, hidden) }, /^$/],
  ["removes a table", { seats: table(seat) }, {}, /^$/],
  [
    "widens a row to a union",
    { seats: table(seat) },
    { seats: table(z.union([z.null(), seat])) },
    /^$/,
  ],
  [
    "converts its rows",
    { seats: table(paidSeat) },
    { seats: table(seat, { upgrade: (row) => row }) },
    /^$/,
  ],
  [
    "removes a field",
    { seats: table(paidSeat) },
    { seats: table(seat) },
    /bill, bill.isPaid in seats/,
  ],
  [
    "changes a key",
    { seats: table(seat) },
    { seats: table(seat, { key: "a" }) },
    /not find the rows of seats/,
  ],
  ["changes a kind", { seats: table(seat) }, { seats: value(seat) }, /not find the rows of seats/],
  [
    "makes a table public",
    { seats: table(seat, hidden), pins },
    { seats: table(seat), pins },
    /not find the rows/,
  ],
  ["has no private table any more", { pins }, {}, /has no private table/],
])("listProblems judges a release that %s", (_, before, after, expected) => {
  expect(check(before, after)).toMatch(expected);
});

test("going back past a field is refused only for a private service", () => {
  const goBack = (more: Fields) =>
    check(
      { seats: table(paidSeat), ...more },
      { seats: table(seat), ...more },
      { isGoingBack: true },
    );
  expect([goBack({}), goBack({ pins })]).toEqual([
    "",
    expect.stringContaining("no longer declares"),
  ]);
});

test("a table cannot become private together with a change of the package", () => {
  expect(
    check({ seats: table(seat) }, { seats: table(seat, hidden) }, { packageHash: "bb" }),
  ).toContain("ship the package first");
});
