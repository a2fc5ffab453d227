/** Without the chain, the members must not settle on a leader that cannot get the log. */
import { expect, test } from "vitest";
import { type Counter, getJson, increment } from "../../support/clients.ts";
import { outgrowLog } from "../../support/cluster.ts";
import {
  expectWrites,
  getUrl,
  rankMembers,
  useFaultyCluster,
  waitForNewestVersion,
} from "./support.ts";

const { cluster, clearFaults } = useFaultyCluster({ SNAPSHOT_EVERY: "500" });

test("two members serve without the chain although the one in the lower slot is a snapshot behind", async () => {
  await waitForNewestVersion(cluster);
  const [leader, behind, ahead] = await rankMembers(cluster);
  await cluster.faults.execute({ kind: "partition", numbers: [behind + 1], oneWay: false });
  const { value } = await increment(getUrl(cluster, ahead));
  await outgrowLog(getUrl(cluster, ahead));

  await cluster.stopChain();
  await cluster.kill(leader, "SIGKILL");
  await clearFaults();

  await expectWrites(cluster, [ahead, behind]);
  expect(await getJson<Counter>(`${getUrl(cluster, behind)}/counter`)).toMatchObject({ value });
});
