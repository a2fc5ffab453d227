/**
 * Advances the local chain's clock, which moves only with a block, so that job deadlines pass. It mines empty blocks
 * only while a job is open, because the chain stores every block.
 */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { get } from "../../clusterAccess/request.ts";

type Nodes = { readonly nodes: readonly { readonly url: string }[] };

/** Members report the chain's time no more often than every 30 s. */
const miningIntervalMs = 15_000;
const responseTimeoutMs = 2_000;
const finalStatuses = ["confirmed", "cancelled", "failed", "expired"];

export function advanceClockForJobs(cluster: Nodes, rpc: Endpoint): NodeJS.Timeout {
  // Errors are ignored, because `fault` may have stopped the chain on purpose.
  return setInterval(() => tick(cluster, rpc).catch(() => undefined), miningIntervalMs).unref();
}

export async function tick({ nodes }: Nodes, rpc: Pick<Endpoint, "call">): Promise<void> {
  for (const { url } of nodes) {
    const path = "/api/v1/jobs/stats/overview?consistency=local";
    const response = await get(url + path, responseTimeoutMs).catch(() => null);
    if (response?.status !== 200) continue;
    const { byStatus } = JSON.parse(response.text) as { byStatus: Record<string, number> };
    const hasOpenJob = Object.entries(byStatus).some(
      ([status, count]) => count > 0 && !finalStatuses.includes(status),
    );
    if (hasOpenJob && (await rpc.call("anvil_getAutomine", [])) === true)
      await rpc.call("evm_mine", []);
    return;
  }
}
