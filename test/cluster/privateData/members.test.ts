/** Private data reach a member whose disk was damaged, and a new member. */
import { readFileSync, truncateSync } from "node:fs";
import { join, resolve } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { readDamageId } from "../../../node/src/storage/damageMark.ts";
import { sha256Chain } from "../../../node/src/storage/digest.ts";
import { findLostSignedIndex } from "../../../node/src/storage/lastSignedFile.ts";
import { readLog } from "../../../node/src/storage/recovery.ts";
import { listSegments, segmentPath } from "../../../node/src/storage/scan.ts";
import { parseManifest } from "../../../node/src/storage/storeFiles/manifest.ts";
import { flipBit } from "../../node/storage/sample.ts";
import { useCluster } from "../../support/cluster.ts";
import { readUnmasked } from "../../support/searchFiles.ts";
import { type App, callAsRoot, patience, restart, startApp } from "./clients.ts";
import { expectPrivateData } from "./compare.ts";
import { createAcknowledged, putKey, repeat, writeEachKind } from "./writes.ts";

const cluster = useCluster({
  production: true,
  nodeEnvironment: { SERVICES: resolve("test/cluster/programs/locker.ts"), SNAPSHOT_EVERY: "1000" },
});
const acknowledged = createAcknowledged();
const getNode = (position: number) => cluster.nodes[position] ?? expect.unreachable();
const readOutput = (position: number) => readFileSync(getNode(position).logFile, "utf8");
const timeoutMs = 600_000;
let app: App;

beforeAll(async () => {
  app = await startApp(cluster);
  await writeEachKind(app, acknowledged);
}, timeoutMs);

/** Writes until no member's log has the data so far, so that only a snapshot can bring them. */
async function outgrowLogs(): Promise<void> {
  const { lastIndex } = await callAsRoot<{ lastIndex: number }>(cluster, 0, "/status");
  for (const position of cluster.positions()) {
    const readPage = () => callAsRoot<{ firstIndex: number }>(cluster, position, "/log?limit=1");
    while ((await readPage()).firstIndex <= lastIndex)
      await repeat(200, () => putKey(app, acknowledged));
  }
}

/** Kills the member, damages its disk, and lets it miss more writes before it rejoins. */
async function damageDisk(position: number, damage: (dataDir: string) => void): Promise<void> {
  const { dataDir } = getNode(position);
  await cluster.kill(position, "SIGKILL");
  damage(dataDir);
  await writeEachKind(app, acknowledged);
  await cluster.restart(position);
  await cluster.waitUntilServing(patience.timeout);
  expect(readOutput(position)).toContain("this disk has lost data");
  await expect.poll(() => readDamageId(dataDir)).toBeNull();
}

test(
  "a member whose log was cut gets all private data back",
  async () => {
    const { lastIndex: index } = await callAsRoot<{ lastIndex: number }>(cluster, 0, "/status");
    await expect.poll(() => findLostSignedIndex(getNode(0).dataDir, { index })).not.toBeNull();
    await damageDisk(0, (dataDir) => {
      const segment = segmentPath(dataDir, listSegments(dataDir).at(-1) ?? 0);
      const [firstId = ""] = acknowledged.items.keys();
      truncateSync(segment, readUnmasked(segment).indexOf(firstId));
    });
    await expectPrivateData(cluster, 0, acknowledged);
  },
  timeoutMs,
);

test(
  "a member with a flipped bit in a private key of its snapshot gets all private data back",
  async () => {
    await outgrowLogs();
    await damageDisk(1, (dataDir) => {
      const state = readLog(dataDir, sha256Chain).stored?.snapshot.state ?? expect.unreachable();
      const index = join(dataDir, parseManifest(state)?.index[0]?.name ?? "");
      const [firstKey = ""] = acknowledged.keys.keys();
      flipBit(index, readUnmasked(index).indexOf(firstKey));
    });
    expect(readOutput(1)).toContain("fetched the files of the leader's snapshot");
    await expectPrivateData(cluster, 1, acknowledged);
  },
  timeoutMs,
);

test(
  "a new member gets all private data, and has them after a restart",
  async () => {
    await outgrowLogs();
    const [position] = await Promise.all([cluster.join(), writeEachKind(app, acknowledged)]);
    expect(readOutput(position)).toContain("fetched the files of the leader's snapshot");
    await expectPrivateData(cluster, position, acknowledged);

    await restart(cluster, position, "SIGKILL");
    expect(readOutput(position)).not.toContain("this disk has lost data");
    await expectPrivateData(cluster, position, acknowledged);
  },
  timeoutMs,
);
