import { expect, test } from "vitest";
import { checkSharedDevices } from "../../../../scripts/operations/doctor/devices.ts";

const check = (...deviceIds: readonly string[]) =>
  checkSharedDevices(deviceIds.map((deviceId, at) => ({ name: `node${at + 1}`, deviceId })));

test("doctor warns about the members that share a device, and about no others", () => {
  expect(check("0xa", "0xb", "0xc")).toEqual([]);
  expect(check("0xa", "0xb", "0xa")).toMatchObject([
    {
      result: "doubtful",
      found: "node1, node3 run on the same device, 0xa, so they fail together",
    },
  ]);
});
