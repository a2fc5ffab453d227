/**
 * What users stored with any release opens, whole, in this one. Each folder in `releases` has a stopped cluster that the
 * release's own members and contracts wrote, its backup and exports, and the release's own responses about its data.
 * freeze.ts adds a release.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test, vi } from "vitest";
import { sha256Chain } from "../../../node/src/storage/digest.ts";
import { readLog } from "../../../node/src/storage/recovery.ts";
import { attestationRoot } from "../../../scripts/clusterAccess/layout.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import { isCoreRun } from "../../levels/levels.ts";
import { expectExit } from "../../support/expectExit.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { tryInProcess } from "../../support/inProcess.ts";
import { lastRelease } from "../../support/lastRelease.ts";
import { patienceMs } from "../../support/patience.ts";
import { getUrl } from "../standstills/support.ts";
import { type Client, call, callEtcd, fetchStatus, password, send, signIn } from "./client.ts";
import {
  expectRestoredStore,
  expectUsersSignIn,
  expectWholeStore,
  selectBelow,
  valuesOnly,
  waitForNewestVersion,
  withoutChainRows,
  withoutRevisions,
} from "./compare.ts";
import { move, restoreAtStandby, startAdjustable, startOnSameChain } from "./leave.ts";
import { isBefore, listServices, readStored, releases, unpackRelease } from "./releases.ts";
import { enablePermissions, parts } from "./sample.ts";
import { startIn } from "./startIn.ts";
import { readAccess, readKeys, readKeysBelow, readLeases, type Stored } from "./stored.ts";

/** The oldest disks, the oldest private state, and the last release. */
const coreClusters = ["0.1.0", "0.4.0", lastRelease.version];
/** The oldest contract, and the oldest private state. */
const coreMoves = ["0.1.0", "0.4.0"];
/** etcd's snapshots have had users and leases since 0.3.0. */
const coreSnapshots = ["0.1.0", "0.3.0"];
/** It sorts before the sample's keys, and so is not among those that are compared. */
const newKey = { key: btoa("added/key"), value: btoa("after the upgrade") };

describe.each(releases)("release %s", (release) => {
  const stored = readStored(release);
  const nodeEnvironment = {
    SERVICES: listServices(stored),
    CHECKPOINT_MS: "500",
    ANCHOR_EVERY_MS: "2000",
  };

  test("its sample is partly in a snapshot, and partly only in the log", () => {
    const folder = unpackRelease(release);
    for (const name of ["node1", "node2", "node3"]) {
      const { stored: file, entries } = readLog(join(folder, ".cluster", name), sha256Chain);
      const payloads = entries.flatMap(({ index, body }) =>
        body.kind === "command" && index > (file?.snapshot.at.index ?? 0) ? [body.payload] : [],
      );
      const log = Buffer.concat(payloads);
      expect(
        parts.filter((part) => log.includes(`a note in the ${part}`)),
        name,
      ).toEqual(["log"]);
      expect(log.includes("log/history"), name).toBe(true);
    }
  });

  const opensCluster = !isCoreRun || coreClusters.includes(release);
  if (opensCluster)
    test("its cluster opens whole, goes on under its own contract, and restarts", openAndRestart);

  async function openAndRestart(): Promise<void> {
    const folder = unpackRelease(release);
    const cluster = await startIn(folder, { nodeEnvironment });
    const root = await signIn(getUrl(cluster, 0));
    await expectEveryMemberWhole(cluster, stored);
    await expectUsersSignIn(root.url, stored);
    await expectOldAnchor(cluster, root, folder, stored);
    await expectNewAnchor(cluster, root, folder);
    await expectApp(cluster, release, stored);
    await expectVerified(cluster, release);
    const backup = join(folder, "new.backup");
    expectExit(await run(cluster, "backup", backup, "--user", "root"), 0);
    expectExit(await run(cluster, "backup", "--check", backup), 0);

    await cluster.stop();
    const restarted = await startIn(folder, { nodeEnvironment });
    await expectEveryMemberWhole(restarted, stored);
    const added = await readKeysBelow(await signIn(getUrl(restarted, 0)), "added/");
    expect(valuesOnly(added)).toEqual({ key: "after the upgrade" });
    if (stored.privateKeys !== null)
      expect(await readKeys(await startApp(restarted))).toEqual(stored.privateKeys);
  }

  if (!isCoreRun || coreMoves.includes(release)) {
    test("its cluster moves to a new contract", async () => {
      const old = await startAdjustable(unpackRelease(release), { nodeEnvironment, tls: false });
      const next = await startOnSameChain(old, nodeEnvironment);
      await enablePermissions({ url: getUrl(next, 0) });
      await waitForNewestVersion(await signIn(getUrl(old, 0)));
      await (stored.privateKeys === null ? move(old, next) : restoreAtStandby(old, next));
      await expectRestoredStore(await signIn(getUrl(next, 0)), stored);
    });
  }

  /** A new cluster of one member, with permissions on. */
  async function startNewCluster() {
    const variables = { SERVICES: nodeEnvironment.SERVICES, CHECKPOINT_MS: "500" };
    const options = { nodeCount: 1, tls: true, nodeEnvironment: variables };
    const cluster = await startIn(temporaryFolder(), options);
    await enablePermissions({ url: getUrl(cluster, 0) });
    return cluster;
  }

  if (opensCluster && !isBefore(release, "0.3.0")) {
    test("its backup is restored", async () => {
      const folder = unpackRelease(release);
      const cluster = await startNewCluster();
      const args = [join(folder, "backup"), "--roster", join(folder, "roster.json")];
      expectExit(await run(cluster, "restore", ...args, "--user", "root"), 0);
      await expectRestoredStore(await signIn(getUrl(cluster, 0)), stored);
      if (stored.privateKeys === null) return;
      const privateKeys = await readKeys(await startApp(cluster));
      expect(withoutRevisions(privateKeys)).toEqual(withoutRevisions(stored.privateKeys));
    });
  }

  if (!isCoreRun || coreSnapshots.includes(release)) {
    test("its snapshot in etcd's format is restored", async () => {
      const file = join(unpackRelease(release), "etcd.snapshot");
      const cluster = await startNewCluster();
      const args = [file, "--user", "root", "--lease-ttl", "3600"];
      expectExit(await run(cluster, "restore", ...args), 0);
      const root = await signIn(getUrl(cluster, 0));
      const expected = withoutRevisions(withoutChainRows(stored.keys));
      expect(withoutRevisions(await readKeys(root))).toMatchObject(expected);
      if (isBefore(release, "0.3.0")) return;
      // Such a snapshot has no private state, so an app's leases come without their keys.
      const leases = Object.entries(stored.leases).map(([id, lease]) => [
        id,
        lease === "private" ? { ttl: expect.any(String), keys: [] } : lease,
      ]);
      expect(await readLeases(root)).toEqual(Object.fromEntries(leases));
      expect(await readAccess(root)).toEqual(stored.access);
    });
  }
});

test("the keys that each release has saved are restored", async () => {
  const cluster = await startIn(temporaryFolder(), { nodeCount: 1 });
  const member = { url: getUrl(cluster, 0) };
  for (const release of releases) {
    const file = join(unpackRelease(release), "keys.jsonl");
    expectExit(await run(cluster, "store", "restore", file, "--leased"), 0);
    for (const part of parts) {
      const expected = valuesOnly(selectBelow(readStored(release).keys, `${part}/`));
      expect(valuesOnly(await readKeysBelow(member, `${part}/`)), release).toEqual(expected);
    }
    await callEtcd(member, "kv/deleterange", { key: btoa("\0"), range_end: btoa("\0") });
  }
});

function run({ layout }: Cluster, ...args: readonly string[]) {
  return tryInProcess(args, {
    DSTACK_CLUSTER_DATA_DIR: layout.dataDir,
    ETCDCTL_PASSWORD: password,
  });
}

function startApp(cluster: Cluster): Promise<Client> {
  return cluster.startSidecar({ number: 1, app: "frozen", roles: [] });
}

async function expectEveryMemberWhole(cluster: Cluster, stored: Stored): Promise<void> {
  for (const { url } of cluster.nodes) {
    const root = await signIn(url);
    await waitForNewestVersion(root);
    await expectWholeStore(root, stored);
  }
}

/** The old receipt verifies against the saved members, and today's members certify the same entry. */
async function expectOldAnchor(cluster: Cluster, root: Client, folder: string, stored: Stored) {
  const file = join(folder, "receipt.json");
  expectExit(await run(cluster, "receipt", file, "--roster", join(folder, "roster.json")), 0);
  expect((await fetchStatus(root)).anchor?.index).toBeGreaterThanOrEqual(stored.anchorIndex);
  const { entry } = JSON.parse(readFileSync(file, "utf8"));
  expect(entry).toMatch(/^0x/);
  expect(await fetchVerifiedReceipt(cluster, root, folder, stored.anchorIndex)).toMatchObject({
    entry,
  });
}

async function expectNewAnchor(cluster: Cluster, root: Client, folder: string): Promise<void> {
  await callEtcd(root, "kv/put", newKey);
  const { lastIndex } = await fetchStatus(root);
  await expect
    .poll(async () => (await fetchStatus(root)).anchor?.index)
    .toBeGreaterThanOrEqual(lastIndex);
  await fetchVerifiedReceipt(cluster, root, folder, lastIndex);
}

async function fetchVerifiedReceipt(cluster: Cluster, root: Client, folder: string, index: number) {
  // A member has no receipt until a checkpoint of the new beginning is signed.
  const request = { route: `GET /receipts/${index}` };
  const receipt = await vi.waitFor(() => call(root, request), patienceMs);
  const file = join(folder, `receipt-${index}.json`);
  writeFileSync(file, JSON.stringify(receipt));
  expectExit(await run(cluster, "receipt", file, "--on-chain"), 0);
  return receipt;
}

/** The app has its private keys. Its anchored calls are refused if the contract lets hosts replace an anchor. */
async function expectApp(cluster: Cluster, release: string, stored: Stored): Promise<void> {
  const app = await startApp(cluster);
  expect(await readKeys(app)).toEqual(stored.privateKeys ?? {});
  const request = { route: "POST /v3/kv/put", body: newKey, headers: { anchored: "0" } };
  const response = await send(app, request);
  const text = await response.text();
  const canAnchor = !isBefore(release, "0.6.0");
  expect(response.headers.get("anchored"), text).toBe(canAnchor ? "0" : null);
  if (!canAnchor) expect(text).toContain("its contract lets hosts replace an anchor");
  expect(Object.keys(await readKeysBelow(app, "added/"))).toEqual(canAnchor ? ["key"] : []);
}

/** With the simulator's root as a file, `verify` audits the cluster as it does one on dstack. */
async function expectVerified(cluster: Cluster, release: string): Promise<void> {
  const { socketDir } = readRecord(cluster.layout.record) ?? expect.unreachable();
  const args = ["verify", "--root", attestationRoot(socketDir), "--timeout", "60"];
  const { stdout } = expectExit(await run(cluster, ...args), 0, "all 3 members pass");
  expect(stdout.includes("can replace an anchor"), stdout).toBe(isBefore(release, "0.6.0"));
  const lack = "the contract may allow further hashes, because it is too old to list them";
  expect(stdout.includes(lack), stdout).toBe(isBefore(release, "0.5.0"));
  if (isBefore(release, "0.5.0"))
    expectExit(await run(cluster, ...args, "--strict"), 1, lack, "--strict refuses");
}
