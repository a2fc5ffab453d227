/** A service's wallet on a real cluster, as its operator sees it. */
import { resolve } from "node:path";
import { expect, test } from "vitest";
import type { EffectsReport } from "../../node/src/runtime/hosting/effectsReport.ts";
import { getJson } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

const patience = { timeout: patienceMs };
const SERVICES = resolve("test/support/services/spender.ts");
const cluster = useCluster({
  adaptNode: (_number, command) => ({ ...command, env: { ...command.env, SERVICES } }),
});
const to = `0x${"ab".repeat(20)}`;

test("every member lists a failing effect, and its service's wallet", async () => {
  const body = JSON.stringify({ to, value: "7" });
  const response = await fetch(`${cluster.nodes[0]?.url}/spend`, { method: "POST", body });
  const id = await response.json();
  for (const { url } of cluster.nodes) {
    const read = () => getJson<EffectsReport>(`${url}/@cluster/effects`);
    await expect
      .poll(async () => (await read()).effects, patience)
      .toMatchObject([{ service: "spender", name: "pay", id, lastError: expect.any(String) }]);
    expect((await read()).wallets).toContainEqual({
      service: "spender",
      address: expect.stringMatching(/^0x[0-9a-f]{40}$/),
      balance: "0",
      pending: expect.any(Array),
    });
  }
});
