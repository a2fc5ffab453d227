/** The effects on running members of a change to the contract's lists. */
import { expect, test } from "vitest";
import {
  findMembersAtRisk,
  findMissingEntries,
  type Measurements,
} from "../../../../scripts/deploy/plan/allowlists.ts";
import type { Allowlists } from "../../../../scripts/deploymentState/membership.ts";

const makeHash = (digits: string) => `0x${digits.repeat(32)}` as const;
const run: Measurements = {
  composeHash: makeHash("c1"),
  deviceId: makeHash("d1"),
  osImageHash: makeHash("05"),
};
const open: Allowlists = {
  composeHashes: [makeHash("c1"), makeHash("c2")],
  allowAnyDevice: true,
  devices: [],
  restrictsOsImages: false,
  osImages: [],
};
const node1 = { name: "node1", measurements: run };
const losses = (change: Partial<Allowlists>) =>
  findMembersAtRisk({ ...open, ...change }, open, [node1]);

test.each<readonly [change: Partial<Allowlists>, expected: string]>([
  [{ allowAnyDevice: false, devices: [makeHash("d2")] }, `--device ${makeHash("d1")}`],
  [{ restrictsOsImages: true, osImages: [makeHash("06")] }, `--os-image ${makeHash("05")}`],
  [{ composeHashes: [makeHash("c2")] }, `--compose-hash ${makeHash("c1")}`],
])(
  "the allowlist change %j is reported as removing a member that runs something else",
  (change, expected) => {
    expect(losses(change)).toEqual([
      `node1 would be removed from the cluster: expected ${expected} as well`,
    ]);
  },
);

test("allowlists that grow, or still allow what the members run, remove no member", () => {
  expect(losses({ composeHashes: [...open.composeHashes, makeHash("c3")] })).toEqual([]);
  expect(losses({ allowAnyDevice: false, devices: [makeHash("d1")] })).toEqual([]);
  expect(losses({ restrictsOsImages: true, osImages: [makeHash("05")] })).toEqual([]);
});

test("a member that does not report what it runs is at risk only if an allowlist gets shorter", () => {
  const silent = { name: "node2", measurements: { unknown: "no answer" } };
  expect(findMembersAtRisk(open, open, [silent])).toEqual([]);
  expect(findMembersAtRisk({ ...open, composeHashes: [] }, open, [silent])).toEqual([
    expect.stringMatching(/^node2 does not report what it runs.*--despite-silence$/),
  ]);
});

test("a machine without an OS image measurement passes only while no OS image is listed", () => {
  const unmeasured = { ...run, osImageHash: null };
  expect(findMissingEntries(unmeasured, open)).toEqual([]);
  expect(findMissingEntries(unmeasured, { ...open, restrictsOsImages: true })).toHaveLength(1);
});

test("a member that is locked out already does not keep another list from getting shorter", () => {
  const before = { ...open, allowAnyDevice: false };
  const after = { ...before, composeHashes: [run.composeHash] };
  expect(findMembersAtRisk(after, before, [node1])).toEqual([]);
});
