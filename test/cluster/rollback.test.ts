/** The hosts of all members try to undo a write that an anchor has confirmed. The tests continue one history. */

import { readFileSync } from "node:fs";
import { beforeAll, expect, test, vi } from "vitest";
import type { NodeStatus } from "../../node/src/runtime/api/status.ts";
import { sha256Chain } from "../../node/src/storage/digest.ts";
import { readLog } from "../../node/src/storage/recovery.ts";
import { readSnapshot } from "../../node/src/storage/snapshots.ts";
import { emptyFolder } from "../../scripts/lab/disks.ts";
import { tryCli } from "../support/commandLine.ts";
import { patienceMs } from "../support/patience.ts";
import { useHosts } from "./rollbacks/hosts.ts";
import { key, listReaders, readDuring, send, type Target } from "./rollbacks/readers.ts";

const nodeEnvironment = { ANCHOR_EVERY_MS: "3600000", SNAPSHOT_EVERY: "100", COLD_START: "all" };
const { cluster, listEndpoints, signalAll, copyDisks, startFrom, withClones } =
  useHosts(nodeEnvironment);
const patience = { timeout: 2 * patienceMs, interval: 500 };
const testMs = 600_000;

let members: readonly Target[];
let sidecar: Target;
let number = 0;

beforeAll(async () => {
  const { url } = await cluster.startSidecar({ number: 1, app: "shop", roles: ["root"] });
  sidecar = { url, headers: {} };
  const login = { name: "root", password: cluster.rootPassword };
  const first = { url: cluster.nodes[0]?.url ?? "", headers: {} };
  const { token } = await call<{ token: string }>(first, "/v3/auth/authenticate", login);
  members = listEndpoints().map((endpoint) => ({
    url: endpoint,
    headers: { authorization: token },
  }));
  await write();
  await signalAll("SIGSTOP");
  await copyDisks("old");
  await signalAll("SIGCONT");
}, testMs);

test(
  "after an anchored write, old copies of all disks serve nothing, until one newer disk is back",
  async () => {
    await write();
    await killAndCopy("new");
    await expectRefusal(["old", "old", "old"], /\d+ entries before the anchor/);
    await startFrom(["old", "new", "old"]);
    await expectNewestEverywhere();
  },
  testMs,
);

test(
  "with COLD_START=majority, two old disks wait for the third member too",
  async () => {
    await killAndCopy("current");
    nodeEnvironment.COLD_START = "majority";
    await expectRefusal(["old", "old"], /anchor at index \d+/);
    await startFrom(["old", "old", "current"]);
    await expectNewestEverywhere();
    nodeEnvironment.COLD_START = "all";
  },
  testMs,
);

test(
  "kept disks are refused, although their compacted log is longer than the anchored one",
  async () => {
    await signalAll("SIGSTOP");
    await copyDisks("short");
    await signalAll("SIGCONT");
    const longIndex = ((await fetchStatus()).lastIndex ?? 0) + 200;
    const isLong = ({ dataDir }: { readonly dataDir: string }) => {
      const stored = readSnapshot(dataDir);
      return stored !== null && stored !== "damaged" && stored.snapshot.at.index > longIndex;
    };
    while (!cluster.nodes.every(isLong)) await call(sidecar, "/v3/kv/put", { key: btoa("filler") });
    await killAndCopy("long");

    await startFrom(["short", "short", "short"]);
    await write();
    expect((await fetchStatus()).anchor?.index).toBeLessThan(longIndex);
    await killAndCopy("anchored");
    await expectRefusal(["long", "long", "long"], /different root .* than the anchor/);
    await startFrom(["long", "anchored", "long"]);
    await expectHealth(/erase this node's data/);
    for (const position of [0, 2]) {
      await cluster.kill(position, "SIGKILL");
      await emptyFolder(cluster.nodes[position]?.dataDir ?? expect.unreachable());
      await cluster.restart(position);
    }
    await expectNewestEverywhere();
  },
  testMs,
);

test(
  "paused members that wake after their clones have anchored confirm nothing, and stop serving",
  async () => {
    await signalAll("SIGSTOP");
    await copyDisks("clones");
    const anchored = listReaders(withAnchor(sidecar));
    await withClones("clones", async () => {
      await write();
      await expect.poll(() => anchored[0]?.read(), patience).toBe(number);
    });
    await signalAll("SIGCONT");
    expect(await readDuring(anchored, () => expectHealth(/anchor .*: a rollback/))).toEqual([]);
    for (const member of members) expect((await send(member, "/increment", {})).status).toBe(503);
    await signalAll("SIGKILL");
    await startFrom(["clones", "clones", "clones"]);
    await expectNewestEverywhere();
  },
  testMs,
);

/** Raises the counter, and sets root's key and the app's private one. The last call's anchor covers all three. */
async function write(): Promise<void> {
  number += 1;
  const put = { key, value: btoa(`${number}`) };
  await call({ ...sidecar, headers: { "idempotency-key": `${number}` } }, "/increment", {});
  await call(members[0] ?? expect.unreachable(), "/v3/kv/put", put);
  await vi.waitFor(async () => {
    const response = await send(withAnchor(sidecar), "/v3/kv/put", put);
    expect([response.status, response.headers.get("anchored")], await response.text()).toEqual([
      200,
      "0",
    ]);
  }, patience);
}

/** Waits for lagging disks first, so that any one of the copies has the anchor. */
async function killAndCopy(name: string): Promise<void> {
  const lastIndex = (await fetchStatus()).lastIndex ?? expect.unreachable();
  for (const { dataDir } of cluster.nodes)
    await vi.waitFor(() => {
      const { entries, stored } = readLog(dataDir, sha256Chain);
      expect((entries.at(-1) ?? stored?.snapshot.at)?.index).toBeGreaterThanOrEqual(lastIndex);
    }, patience);
  await signalAll("SIGKILL");
  await copyDisks(name);
}

/** Starts members on these disks, and kills them once `/health`, the log and `doctor` have given the reason. */
async function expectRefusal(disks: readonly string[], reason: RegExp): Promise<void> {
  const readLogs = () => cluster.nodes.map(({ logFile }) => readFileSync(logFile, "utf8"));
  const before = readLogs();
  const readNewLines = () =>
    readLogs()
      .map((log, position) => log.slice(before[position]?.length))
      .join();
  const served = await readDuring([...members, sidecar].flatMap(listReaders), async () => {
    await startFrom(disks);
    await expectHealth(reason);
  });
  expect(served).toEqual([]);
  await expect.poll(readNewLines, patience).toContain("lack the anchor on the chain");
  const doctor = await tryCli(["doctor", "--data-dir", cluster.layout.dataDir]);
  expect(doctor).toMatchObject({ code: 1, stdout: expect.stringMatching(reason) });
  await Promise.all(disks.map((_, position) => cluster.kill(position, "SIGKILL")));
}

async function expectHealth(reason: RegExp): Promise<void> {
  const fetchHealth = (member: Target) =>
    send(member, "/health").then((response) => response.text(), String);
  await expect
    .poll(async () => (await Promise.all(members.map(fetchHealth))).join(), patience)
    .toMatch(reason);
}

/** The first number that each route serves must be the last one written. */
async function expectNewestEverywhere(): Promise<void> {
  await Promise.all(
    [...members, sidecar].flatMap(listReaders).map(async ({ name, read }) => {
      const first = await vi.waitFor(async () => (await read()) ?? expect.fail(name), patience);
      expect(first, name).toBe(number);
    }),
  );
}

/** Waits until the cluster serves. The call must be safe to repeat. */
function call<Body>(target: Target, path: string, body?: object): Promise<Body> {
  return vi.waitFor(async () => {
    const response = await send(target, path, body);
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return (await response.json()) as Body;
  }, patience);
}

function fetchStatus(): Promise<NodeStatus> {
  return call(sidecar, "/status");
}

function withAnchor({ url }: Target): Target {
  return { url, headers: { anchored: "0" } };
}
