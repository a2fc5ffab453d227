/** An app and a service erase marked secrets. Then the test searches every file of every member for the mark. */
import { resolve } from "node:path";
import { expect, test, vi } from "vitest";
import { createRequester, toPut } from "../node/startup/wiring/request.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { useFastClock } from "../support/fastClock.ts";
import { patienceMs } from "../support/patience.ts";
import { listFilesWith } from "../support/searchFiles.ts";

const mark = "Zq7-erased-mark";
const clock = useFastClock();
const cluster = useCluster({
  production: true,
  nodeEnvironment: {
    SERVICES: resolve("test/support/services/shredder.ts"),
    SNAPSHOT_EVERY: "100",
  },
});
const patience = { timeout: 150_000, interval: 250 };

async function connectApp(number: number, app: string) {
  const request = createRequester((await cluster.startSidecar({ number, app, roles: [] })).url);
  /** Repeats a call that an election has interrupted. */
  return (path: string, body?: object, headers = {}) =>
    vi.waitFor(
      async () => {
        const response = await request(`POST ${path}`, body, {
          headers: { "content-type": "application/json", ...headers },
        });
        expect(response.status, response.text).toBeLessThan(500);
        return response.body as { readonly header: { readonly revision: string } };
      },
      { timeout: patienceMs, interval: 500 },
    );
}

function search(position: number): readonly string[] {
  return listFilesWith(cluster.nodes[position]?.dataDir ?? "", mark);
}

/** It takes two purges, of a minute each: the stored responses are erased while the first one waits. */
function expectPurged(positions: readonly number[]): Promise<void> {
  return clock.hurry(cluster, { skippedMsMax: 150_000, stepMs: 1_500 }, async () => {
    await expect.poll(() => positions.flatMap(search), patience).toEqual([]);
  });
}

test("erased secrets leave all disks, also after an election and at a member that was down", {
  timeout: 900_000,
}, async () => {
  const [signer, other] = [await connectApp(1, "signer"), await connectApp(2, "other")];
  const { revision } = (await other("/v3/kv/put", toPut("k", "old"))).header;
  await signer("/v3/kv/put", toPut(mark, mark.repeat(100)));
  await signer("/v3/kv/put", toPut("k", mark));
  await other(`/notes/${mark}`, { text: mark }, { "idempotency-key": "store" });
  for (let count = 0; count < 100; count += 1) await other("/v3/kv/put", toPut("k", "new"));
  for (const position of cluster.positions()) {
    const files = [/\.index$/, /\.segment$/].map((name) => expect.stringMatching(name));
    await expect.poll(() => search(position), patience).toEqual(expect.arrayContaining(files));
  }

  const down = await leaderPosition(cluster);
  await signer("/v3/kv/put", { ...toPut("k", "replaced"), prev_kv: true });
  const { header } = await signer("/v3/kv/deleterange", { key: btoa(mark), prev_kv: true });
  await signer("/v3/kv/compaction", { revision: header.revision });
  await cluster.kill(down, "SIGKILL");
  expect(await other(`/notes/${mark}/shred`, undefined, { "idempotency-key": "shred" })).toEqual({
    text: mark,
  });
  const running = cluster.positions().filter((position) => position !== down);
  await expectPurged(running);

  expect(search(down)).not.toEqual([]);
  await cluster.restart(down);
  await cluster.waitUntilServing(patienceMs);
  await expectPurged(cluster.positions());
  await cluster.waitUntilServing(patienceMs);
  const key = btoa("k");
  expect(await signer("/v3/kv/range", { key })).toMatchObject({ kvs: [toPut("k", "replaced")] });
  expect(JSON.stringify(await signer("/v3/kv/range", { key, revision }))).toContain("compacted");
  expect(await other("/v3/kv/range", { key, revision })).toMatchObject({
    kvs: [toPut("k", "old")],
  });
});
