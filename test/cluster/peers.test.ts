/** What members report about their channels, while one member is cut off and after it is back. */

import { expect, onTestFinished, test } from "vitest";
import type { PeerStatus } from "../../node/src/runtime/api/status.ts";
import { createLayout } from "../../scripts/clusterAccess/layout.ts";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { startCluster } from "../../scripts/local/launch.ts";
import { openFaultInjection } from "../../scripts/local/network/faultInjection.ts";
import { getJson } from "../support/clients.ts";
import { temporaryFolder } from "../support/folders.ts";

const patience = { timeout: 60_000 };
const up = { connected: true, roundTripMs: expect.any(Number), lastHeardMs: expect.any(Number) };
const gone = { connected: false, roundTripMs: null, lastHeardMs: expect.any(Number) };

test("a partitioned member shows as disconnected, with the age of its last message, until it is healed", async () => {
  const dataDir = temporaryFolder();
  const faultInjection = await openFaultInjection(createLayout(dataDir), (line) =>
    expect.unreachable(line),
  );
  onTestFinished(() => faultInjection.close());
  const basePort = await findBasePort(3);
  const cluster = await startCluster({ dataDir, nodeCount: 3, basePort, ...faultInjection });
  onTestFinished(() => cluster.stop());

  const [own, other, cut] = cluster.nodes.map(({ url }) => url);
  /** The first node's channels, first the one to the second node. */
  const channels = async () => {
    const peers = await getJson<readonly PeerStatus[]>(`${own}/peers`);
    return [other, cut].map((url) => peers.find(({ endpoint }) => endpoint === url));
  };
  await expect.poll(channels, patience).toMatchObject([up, up]);
  await faultInjection.faultInjection.applyFault({
    kind: "partition",
    numbers: [3],
    oneWay: false,
  });
  await expect.poll(channels, patience).toMatchObject([up, gone]);
  await faultInjection.faultInjection.clearFaults();
  await expect.poll(channels, patience).toMatchObject([up, up]);
});
