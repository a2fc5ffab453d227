import { expect, test } from "vitest";
import type { Bytes32 } from "../../../scripts/deploymentState/deployment.ts";
import { checkBehind } from "../../../scripts/doctor/behind.ts";
import { checkOwnSeats, checkSeats } from "../../../scripts/doctor/holders.ts";

const current: Bytes32 = `0x${"11".repeat(32)}`;
const old: Bytes32 = `0x${"22".repeat(32)}`;
const folder = { composeHash: current, osImages: [current] };
const member = { name: "bob1", composeHash: current, osImageHash: current, deviceId: current };

test("a member that runs the folder's code gets no warning, whatever its image if the folder pins none", () => {
  expect(checkBehind(member, folder)).toEqual([]);
  expect(checkBehind({ ...member, osImageHash: old }, { ...folder, osImages: [] })).toEqual([]);
});

test.each([{ composeHash: old }, { osImageHash: old }])(
  "a holder's member with %o is named, with what each side can do",
  (change) => {
    expect(checkBehind({ ...member, ...change, isForeign: true }, folder)).toEqual([
      {
        check: "bob1: code",
        result: "doubtful",
        found: expect.stringContaining(old),
        remedy: expect.stringMatching(/git pull.*join --vmm.*deploy --prune/),
      },
    ]);
  },
);

test("the owner's member that is behind is left to deploy, and not evicted", () => {
  const [warning] = checkBehind({ ...member, composeHash: old }, folder);
  expect(warning?.remedy).toMatch(/`dstack-cluster deploy`$/);
});

test("a seat without a member is a warning, unless the owner has revoked it", () => {
  const seat = { holder: `0x${"b0".repeat(20)}` as const, devices: [] };
  const invited = { bob1: seat, bob2: { ...seat, revoked: true as const }, carol: seat };
  expect(checkSeats({ invited }, [{ name: "bob1" }])).toMatchObject([
    { check: "bob2: seat", result: "well" },
    { check: "carol: seat", result: "doubtful" },
  ]);
});

test("a member that only the folder lists is a warning", () => {
  const members = { node1: `0x${"a1".repeat(20)}` as const, node4: null };
  expect(checkOwnSeats({ members }, ["node1"])).toMatchObject([
    { check: "node4: seat", result: "doubtful" },
  ]);
  expect(checkOwnSeats({ members }, ["node1", "node4"])).toEqual([]);
});
