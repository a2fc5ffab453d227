/** Upgrades a cluster of 0.5.0 that anchors. That release's launcher starts it, so it has that release's contract. */
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { NodeStatus } from "../../node/src/runtime/nodeApi.ts";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { createCounterClient } from "../../scripts/lab/soak/load.ts";
import { run as verify } from "../scripts/commands/verify/run.ts";
import { type Counter, getJson } from "../support/clients.ts";
import { temporaryFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";
import { type Build, buildRelease, currentBuild, withBuild } from "../support/releasedBuilds.ts";
import { hasCommit } from "../support/releasedSources.ts";
import { expectSteadyWrites } from "../support/steadyWrites.ts";
import { key, send } from "./rollbacks/readers.ts";
import { callEtcd } from "./standstills/support.ts";

const commit = "d88a4d09";
const positions = [0, 1, 2];
const patience = { timeout: 2 * patienceMs, interval: 500 };

test("anchors go on while a cluster of 0.5.0 is upgraded under load, but its contract confirms no call", async (context) => {
  context.skip(
    !hasCommit(commit),
    "needs the release's commit, which a clone with all history has",
  );
  const folder = temporaryFolder();
  const released = await buildRelease(commit);
  const builds = positions.map((): Build => released);
  let rootFile = "";
  const cluster = await released.startCluster({
    dataDir: join(folder, "cluster"),
    nodeCount: 3,
    basePort: await findBasePort(3),
    production: true,
    nodeEnvironment: { ANCHOR_EVERY_MS: "2000", CHECKPOINT_MS: "500", SNAPSHOT_EVERY: "100" },
    adaptNode(number, command) {
      const { ATTESTATION_ROOT = "" } = command.env ?? {};
      rootFile = ATTESTATION_ROOT;
      return withBuild(command, builds[number - 1]);
    },
  });
  onTestFinished(() => cluster.stop());
  const { url } = await cluster.startSidecar({ number: 1, app: "shop", roles: ["root"] });
  const fetchStatus = () => vi.waitFor(() => getJson<NodeStatus>(`${url}/status`), patience);
  const fetchCounter = () => vi.waitFor(() => getJson<Counter>(`${url}/counter`), patience);
  const putAnchored = () => send({ url, headers: { anchored: "0" } }, "/v3/kv/put", { key });

  async function restart(restarted: readonly number[], signal: NodeJS.Signals): Promise<void> {
    await Promise.all(restarted.map((position) => cluster.kill(position, signal)));
    await Promise.all(restarted.map((position) => cluster.restart(position)));
    await cluster.waitUntilServing(patience.timeout);
    const { lastIndex } = await fetchStatus();
    await vi.waitFor(() => callEtcd(url, "kv/put", { key: btoa("to be anchored") }), patience);
    await expect
      .poll(async () => (await fetchStatus()).anchor?.index, patience)
      .toBeGreaterThan(lastIndex ?? expect.unreachable());
  }

  // An old member ignores the header, and so does not repeat it.
  const ignored = await putAnchored();
  expect([ignored.status, ignored.headers.get("anchored")]).toEqual([200, null]);
  // The new code then finds a log that has already had a cold start.
  await restart(positions, "SIGKILL");
  await expectSteadyWrites(createCounterClient([url], fetch), async (waitForWrites) => {
    for (const position of positions) {
      await waitForWrites();
      builds[position] = currentBuild;
      await restart([position], "SIGTERM");
    }
  });
  const { value } = await fetchCounter();
  await restart(positions, "SIGKILL");
  expect((await fetchCounter()).value).toBe(value);

  const refused = await putAnchored();
  expect([refused.status, refused.headers.get("anchored")]).toEqual([400, null]);
  expect(await refused.text()).toMatch(/cannot anchor the call.*revision 4/);
  const stored = await send({ url, headers: {} }, "/v3/kv/range", { key });
  expect(await stored.json()).toMatchObject({ kvs: [{ version: "1" }] });
  // With `--root dev`, verify leaves out whom you still trust.
  const { dataDir } = cluster.layout;
  const { code, output } = await verify("--data-dir", dataDir, "--root", rootFile);
  expect(code, output).toBe(0);
  expect(output).toMatch(/can replace an anchor in a race/);
}, 900_000);
