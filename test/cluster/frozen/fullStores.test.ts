/**
 * Stores that earlier releases filled beyond today's limits open whole, and can be freed. Each is a cluster of one member
 * without permissions.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { expectExit } from "../../support/expectExit.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { patienceMs } from "../../support/patience.ts";
import { getUrl } from "../standstills/support.ts";
import { type Client, call, callEtcd, send } from "./client.ts";
import { selectBelow, waitForNewestVersion, withoutRevisions } from "./compare.ts";
import { unpackRelease } from "./releases.ts";
import { startIn } from "./startIn.ts";
import { type Keys, readKeysBelow } from "./stored.ts";

const noSpace = "database space exceeded";

/** It has 3,300 small values and 22 large ones. `keys.json` is what 0.2.0 reported about them. */
test("a store of 0.2.0 above both quotas opens as a full store, which can be read, backed up and freed", async () => {
  const folder = unpackRelease("0.2.0", "overQuota");
  const keys: Keys = JSON.parse(readFileSync(join(folder, "keys.json"), "utf8"));
  const quotas = { STORE_MEMORY_QUOTA: "1MiB", STORE_DISK_QUOTA: "1MiB", CHECKPOINT_MS: "500" };
  const cluster = await startIn(folder, { nodeEnvironment: quotas });
  const member = { url: getUrl(cluster, 0) };
  await waitForNewestVersion(member);
  await cluster.kill(0, "SIGTERM");
  await cluster.restart(0);
  await cluster.waitUntilServing(patienceMs);
  for (const prefix of ["small/", "large/"])
    expect(await readKeysBelow(member, prefix)).toEqual(selectBelow(keys, prefix));
  await expect(put(member, "new")).rejects.toThrow(noSpace);

  const backup = join(folder, "backup");
  expectExit(await tryInProcess(["backup", backup, "--url", member.url]), 0);
  const restored = await startIn(temporaryFolder(), { nodeCount: 1 });
  const next = { url: getUrl(restored, 0) };
  expectExit(await tryInProcess(["restore", backup, "--data-dir", restored.layout.dataDir]), 0);
  for (const prefix of ["small/", "large/"]) {
    const restored = withoutRevisions(await readKeysBelow(next, prefix));
    expect(restored).toEqual(withoutRevisions(selectBelow(keys, prefix)));
  }

  await callEtcd(member, "kv/deleterange", { key: btoa("large/"), range_end: btoa("small0") });
  await expect.poll(() => put(member, "new")).toHaveProperty("header");
});

/** 0.3.0 charged nobody for workers, so 387 of them filled its store. `registrations.json` has some of their calls. */
test("a store of 0.3.0 that is full of workers frees itself, and their calls cannot be replayed", async () => {
  const folder = unpackRelease("0.3.0", "fullOfWorkers");
  const prefix = "dstack-cluster/workers/workers/";
  const save = ["store", "save", join(folder, "workers.jsonl"), "--prefix", prefix];
  expectExit(await tryInProcess([...save, "--from", join(folder, ".cluster")]), 0, "387 keys");
  const cluster = await startIn(folder, { nodeEnvironment: { STORE_MEMORY_QUOTA: "1MiB" } });
  const member = { url: getUrl(cluster, 0) };
  await expect.poll(() => readKeysBelow(member, prefix)).toEqual({});
  for (let count = 0; count < 200; count += 1) await put(member, `new${count}`);

  const bodies: object[] = JSON.parse(readFileSync(join(folder, "registrations.json"), "utf8"));
  expect(bodies).toHaveLength(20);
  for (const body of bodies) {
    const response = await send(member, { route: "POST /api/v1/workers/register", body });
    expect(await response.json()).toMatchObject({ code: "nonce.used" });
  }
  expect(await call(member, { route: "POST /@cluster/reclaim" })).toMatchObject({ usedBytes: 0 });
});

function put(member: Client, key: string): Promise<object> {
  return callEtcd(member, "kv/put", { key: btoa(key) });
}
