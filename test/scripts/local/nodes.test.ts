import { createServer } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { findBasePort, getNodePorts, host } from "../../../scripts/clusterAccess/ports.ts";
import { prepare } from "../../../scripts/local/context.ts";
import { checkHealth } from "../../../scripts/local/node.ts";
import { blockDelayMs, describeStarting, waitUntilServing } from "../../../scripts/local/nodes.ts";
import { temporaryFolder } from "../../support/folders.ts";

const waitMs = 1;
const leaderless = { detail: "no leader", condition: "noLeader", waitingFor: "members in slot 1" };

function readingSnapshot(percent: number): object {
  const waitingFor = `its snapshot, of which ${percent} % is read`;
  return { detail: `it waits for ${waitingFor}`, condition: "snapshot", waitingFor };
}

test("the start keeps waiting while any node is reading its snapshot", async () => {
  let read = 0;
  const cluster = await startFakeCluster([
    () => (read < 100 ? leaderless : null),
    () => (read < 100 ? readingSnapshot(read++) : null),
  ]);

  await waitUntilServing(cluster, [1, 2], waitMs);
});

test("the start times out once no node makes progress with its snapshot", async () => {
  const cluster = await startFakeCluster([() => leaderless, () => readingSnapshot(5)]);

  await expect(waitUntilServing(cluster, [1, 2], waitMs)).rejects.toThrow(
    /^node[12] is not ready after 0\.001 s: /,
  );
});

test.each([
  [{ detail: "no leader", condition: "noLeader" }, "is starting"],
  [leaderless, "is starting, and is waiting for members in slot 1"],
  [
    { detail: "starting", condition: "starting", waitingFor: "its chain" },
    "is starting, and is waiting for its chain",
  ],
  [{ detail: "the disk is full" }, "the disk is full"],
])("a slow start reports the response %j as %j", async (reason, expected) => {
  const { basePort } = (await startFakeCluster([() => reason])).record();
  const health = await checkHealth(`http://${host}:${getNodePorts(basePort, 1).http}`);
  expect(describeStarting(health)).toBe(expected);
});

test("a slow start goes by a node's condition, whatever its words", () => {
  const problem = "other words";
  expect(describeStarting({ responded: false, problem })).toBe("is starting");
  expect(describeStarting({ responded: true, problem, condition: "noLeader" })).toBe("is starting");
});

test("the start's timeout grows with the number of confirmations", async () => {
  const cluster = await startFakeCluster([]);
  const slow = (CONFIRMATIONS: string) => {
    const record = () => ({ ...cluster.record(), blockTimeSeconds: 12 });
    return blockDelayMs({ record, nodeEnvironment: { CONFIRMATIONS } });
  };
  expect(blockDelayMs(cluster)).toBe(0);
  expect(slow("12") - slow("1")).toBe(11 * 12_000);
  expect(slow("many")).toBe(slow("1"));
});

/** Starts nodes that only report their health: the problem document of each that does not serve, or null. */
async function startFakeCluster(reasons: readonly (() => object | null)[]) {
  const basePort = await findBasePort(reasons.length);
  const context = await prepare({
    dataDir: temporaryFolder(),
    basePort,
    nodeCount: reasons.length,
  });
  onTestFinished(async () => {
    await context.update({ supervisor: null });
    context.release();
  });
  for (const [position, getReason] of reasons.entries()) {
    const server = createServer((_, response) => {
      const problem = getReason();
      response.statusCode = problem === null ? 200 : 503;
      response.end(JSON.stringify(problem ?? {}));
    });
    await new Promise<void>((resolve) => {
      server.listen(getNodePorts(basePort, position + 1).http, host, resolve);
    });
    onTestFinished(() => void server.close());
  }
  return { ...context, supervisor: { ...context.supervisor, requireRunning: vi.fn() } };
}
