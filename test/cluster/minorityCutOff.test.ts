/**
 * The network fails between a minority with the leader and the other members, on 2-second blocks, with real
 * processes.
 *
 * The minority is the leader and the member that others would name next. The two may pass the leadership to one
 * another, or may be heard but hear nobody.
 */

import { afterAll, expect, test } from "vitest";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { NodeStatus } from "../../node/src/runtime/api/status.ts";
import { createLayout } from "../../scripts/clusterAccess/layout.ts";
import { pollUntil } from "../../scripts/lib/wait.ts";
import { fetchBlockNumber } from "../../scripts/local/chain/blocks.ts";
import {
  type FaultInjectionHandle,
  openFaultInjection,
} from "../../scripts/local/network/faultInjection.ts";
import { getJson, increment, type Status } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

/** On an idle machine it takes about 2 to 6 s. */
const servedWithinMs = 60_000;
/** Each of the two cut-off members may be named once more, in vain. */
const mandatesMax = 3;

let faultInjection: FaultInjectionHandle;

afterAll(() => faultInjection?.close());
const cluster = useCluster(async (dataDir) => {
  faultInjection = await openFaultInjection(createLayout(dataDir), () => undefined);
  return { nodeCount: 5, blockTimeSeconds: 2, ...faultInjection };
});

test.for([
  { how: "can neither send nor receive", oneWay: false, isDeaf: false },
  { how: "cannot send", oneWay: true, isDeaf: false },
  { how: "cannot receive", oneWay: true, isDeaf: true },
])("the majority serves again soon after a minority that includes the leader $how", async (cut) => {
  await waitForStableLeader();
  const [leader = 0, next = 0, ...rest] = await membersByRank();
  const unheard = cut.isDeaf ? rest : [leader, next];
  const numbers = unheard.map((position) => position + 1);
  const before = await mandateAt(rest);
  const cutMs = performance.now();
  await faultInjection.faultInjection.applyFault({
    kind: "partition",
    numbers,
    oneWay: cut.oneWay,
  });
  const served = await Promise.all(
    rest.map((position) => pollUntil(() => tryWrite(position), servedWithinMs)),
  );
  const seconds = ((performance.now() - cutMs) / 1_000).toFixed(1);
  const mandates = (await mandateAt(rest)) - before;
  console.info(`it ${cut.how}: served after ${seconds} s, by mandate ${mandates} since`);
  await faultInjection.faultInjection.clearFaults();
  expect(served).toEqual(rest.map(() => true));
  expect(mandates).toBeLessThanOrEqual(mandatesMax);
});

/** Earlier votes may still be on their way to the chain, so this waits until the leader has stayed for two blocks. */
async function waitForStableLeader(): Promise<void> {
  const all = cluster.positions();
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  for (let last = -1; ;) {
    await cluster.waitUntilServing(servedWithinMs);
    const [mandate, head] = [await mandateAt(all), await fetchBlockNumber(rpc)];
    if (mandate === last) return;
    last = mandate;
    await pollUntil(async () => (await fetchBlockNumber(rpc)) >= head + 2, servedWithinMs);
  }
}

/** The newest mandate that any of them knows, including one that the contract has not recorded yet. */
async function mandateAt(positions: readonly number[]): Promise<number> {
  const known = positions.map(async (position) => {
    const { mandate, leader } = await getJson<NodeStatus>(`${cluster.nodes[position]?.url}/status`);
    return Math.max(mandate ?? 0, leader?.mandate ?? 0);
  });
  return Math.max(...(await Promise.all(known)));
}

/** Positions of the members: first the leader, then the others by slot. The lowest of these is named next. */
async function membersByRank(): Promise<readonly number[]> {
  const members = await Promise.all(
    cluster.nodes.map(async ({ url }, position) => {
      const { role, node } = await getJson<Status>(`${url}/status`);
      return { position, rank: role === "leader" ? -1 : (node.slot ?? 0) };
    }),
  );
  return members.toSorted((a, b) => a.rank - b.rank).map(({ position }) => position);
}

function tryWrite(position: number): Promise<boolean> {
  const { url = "" } = cluster.nodes[position] ?? {};
  return increment(url).then(
    () => true,
    () => false,
  );
}
