/**
 * `deploy --phala` of 0.5.0 wrote `released/d88a4d09`, on two simulated machines. The cluster was recovered with
 * `--share-machines` and handed to a timelock, for which a move to another OS image is waiting.
 *
 * 0.6.0 wrote `released/9a5cc60b`. Its timelock has yet to mint the tokens of two more members, and to allow a machine.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { fileNames, readDeployment } from "../../../../scripts/operations/deploy/deployment.ts";
import { readSharedRecord } from "../../../../scripts/operations/provision/bootRecords.ts";
import { listMemberAddresses } from "../../../../scripts/operations/provision/memberAddresses.ts";
import { hasAcceptedSharing } from "../../../../scripts/operations/provision/placement.ts";

const released = join(import.meta.dirname, "released");

test.each([
  ["d88a4d09", ["node2", "node3", "node4"]],
  ["9a5cc60b", ["node1", "node2", "node3"]],
])("a folder of %s is read completely", async (commit, members) => {
  const dir = join(released, commit);
  const deployment = (await readDeployment(dir)) ?? expect.fail();
  const stored = JSON.parse(readFileSync(join(dir, fileNames.deployment), "utf8"));
  expect(deployment).toMatchObject(stored);
  // Earlier releases refuse a folder with this field.
  expect(deployment).not.toHaveProperty("invited");
  expect([...listMemberAddresses(dir, deployment).keys()]).toEqual(members);
  expect(readSharedRecord(dir, "node2")?.composeHash).toBe(stored.composeHashes[0]);
});

test("a folder that 0.5.0 deployed with --share-machines does not need the option again", async () => {
  expect(hasAcceptedSharing(await readDeployment(join(released, "d88a4d09")))).toBe(true);
});
