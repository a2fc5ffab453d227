/** The leader must not change the roster while its quorum needs a member that could not read the new one. */
import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { patienceMs } from "../../support/patience.ts";
import {
  expectWrites,
  fetchStatus,
  rankMembers,
  useFaultyCluster,
  waitForNewestVersion,
} from "./support.ts";

const { cluster, clearFaults } = useFaultyCluster();

test("a node is admitted only once the follower that the quorum needs can read the chain again", async () => {
  await waitForNewestVersion(cluster);
  const [leader, down, unable] = await rankMembers(cluster);
  await cluster.kill(down, "SIGKILL");
  await cluster.faults.execute({ kind: "rpc", numbers: [unable + 1], behaviour: "away" });
  const joined = cluster.join({ timeoutMs: 4 * patienceMs });
  joined.catch(() => undefined);
  const newcomer = 3;
  await expect
    .poll(async () => (await fetchStatus(cluster, newcomer)).lastIndex)
    .toBeGreaterThan(0);

  // A leader would admit the node about one suspicion time after it has caught up.
  for (let count = 0; count < 10; count += 1) {
    await expectWrites(cluster, [leader, unable]);
    await delay(500);
  }
  expect(await fetchStatus(cluster, newcomer)).toMatchObject({ role: "pending", members: 3 });

  await clearFaults();
  expect(await joined).toBe(newcomer);
  await expectWrites(cluster, [leader, unable, newcomer]);
  expect(await fetchStatus(cluster, unable)).toMatchObject({ members: 4 });
});
