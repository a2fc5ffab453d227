/**
 * Each release's `deploy` wrote the folder `deployment` beside its frozen cluster. Most come from a rehearsal.
 *
 * That of 0.5.0 is from `deploy --phala` on two simulated machines. The cluster was recovered with `--share-machines` and
 * handed to a timelock, for which a move to another OS image is waiting. The timelock of 0.6.0 has yet to mint the tokens
 * of two more members, and to allow a machine.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readSharedRecord } from "../../../scripts/deploy/cvms/bootRecords.ts";
import { listMemberAddresses } from "../../../scripts/deploy/cvms/memberAddresses.ts";
import { hasAcceptedSharing } from "../../../scripts/deploy/cvms/placement.ts";
import { fileNames, readDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { releasesFolder } from "../../cluster/frozen/archive.ts";
import { releases } from "../../cluster/frozen/releases.ts";

const getFolder = (release: string) => join(releasesFolder, release, "deployment");

test.each(releases)("the deployment.json of %s is read completely", async (release) => {
  const dir = getFolder(release);
  const stored = JSON.parse(readFileSync(join(dir, fileNames.deployment), "utf8"));
  expect(await readDeployment(dir)).toMatchObject(stored);
});

test.each([
  ["0.5.0", ["node2", "node3", "node4"]],
  ["0.6.0", ["node1", "node2", "node3"]],
])("the members' files in a folder of %s are read", async (release, members) => {
  const dir = getFolder(release);
  const deployment = (await readDeployment(dir)) ?? expect.fail();
  expect([...listMemberAddresses(dir, deployment).keys()]).toEqual(members);
  expect(readSharedRecord(dir, "node2")?.composeHash).toBe(deployment.composeHashes[0]);
});

test("a folder that 0.5.0 deployed with --share-machines does not need the option again", async () => {
  expect(hasAcceptedSharing(await readDeployment(getFolder("0.5.0")))).toBe(true);
});
