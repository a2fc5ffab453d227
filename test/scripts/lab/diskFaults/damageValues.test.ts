import { expect, test } from "vitest";
import { secrecyVersion } from "../../../../node/src/stateMachine/clusterVersion.ts";
import { damageValues } from "../../../../scripts/lab/diskFaults/damageValues.ts";
import { createRandom } from "../../../../scripts/lib/random.ts";
import { makeValue, openMember, restart } from "../../../node/storage/storeFiles/member.ts";

test.each([secrecyVersion - 1, secrecyVersion])(
  "only the chosen value is damaged in the files of cluster version %i",
  async (version) => {
    const first = await openMember({ version });
    for (const key of ["doomed", "spared"]) await first.put(key, makeValue(key));
    const salted = Buffer.from(first.find("doomed")?.salt + makeValue("doomed"), "latin1");
    const member = await restart(first);
    expect(await damageValues(member.directory, [salted], createRandom(1))).toBe(1);
    await expect(member.read("doomed")).rejects.toThrow("is damaged");
    expect(await member.read("spared")).toBe(makeValue("spared"));
  },
);
