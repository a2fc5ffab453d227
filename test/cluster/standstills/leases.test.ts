/** A leader that has lost its quorum does not let leases run out. */
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { useCluster } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";
import { callEtcd, expectWrites, getUrl, rankMembers } from "./support.ts";

const TTL = 5;
const cluster = useCluster();

test.for([
  { how: "paused", signal: "SIGSTOP", resume: (at: number) => cluster.kill(at, "SIGCONT") },
  { how: "down", signal: "SIGKILL", resume: (at: number) => cluster.restart(at) },
] as const)(
  "a lease survives while both followers are $how for longer than its TTL, and ends without renewals",
  async ({ how, signal, resume }) => {
    await cluster.waitUntilServing(patienceMs);
    const [, ...followers] = await rankMembers(cluster);
    const url = getUrl(cluster, followers[0]);
    const key = btoa(how);
    const { ID } = await callEtcd<{ readonly ID: string }>(url, "lease/grant", { TTL });
    const renewals = keepRenewing(url, ID);
    await callEtcd(url, "kv/put", { key, lease: ID });

    await Promise.all(followers.map((position) => cluster.kill(position, signal)));
    await delay((TTL + 1) * 1_000);
    await Promise.all(followers.map(resume));

    await expectWrites(cluster, followers);
    const read = () => callEtcd(url, "kv/range", { key });
    expect(await read()).toMatchObject({ kvs: [{ key, lease: ID }] });
    await renewals.stop();
    await expect.poll(read).not.toHaveProperty("kvs");
  },
);

function keepRenewing(url: string, ID: string): { stop(): Promise<void> } {
  let isStopping = false;
  async function renew(): Promise<void> {
    for (; !isStopping; await delay(200))
      await callEtcd(url, "lease/keepalive", { ID }).catch(() => undefined);
  }
  const renewing = renew();
  function stop(): Promise<void> {
    isStopping = true;
    return renewing;
  }
  onTestFinished(stop);
  return { stop };
}
