/** The owner's `deploy` while other holders run members. */
import { expect, test } from "vitest";
import { useDeployBed } from "./bed/deployBed.ts";
import { addHolderMember } from "./bed/holders.ts";

const bed = await useDeployBed();

test("no member of four restarts while a holder's is down", async () => {
  await bed.reset({ machines: 3 });
  (await addHolderMember(bed, "bob1")).stop();
  const run = await bed.deploy(["--release", "1.1.0"]);
  expect(run.stderr).toMatch(/only once bob1 .* `dstack-cluster join`/);
  expect(run.waitedMs).toBeLessThan(120_000);
  expect(bed.listServing()).toEqual(["node1", "node2", "node3"]);
});
