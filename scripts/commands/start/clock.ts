/**
 * Lets deadlines of jobs pass on the local chain, whose clock moves only with a block. It makes empty blocks only while
 * a job has not ended, because the chain keeps each of them.
 */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { get } from "../../target/request.ts";

type Nodes = { readonly nodes: readonly { readonly url: string }[] };

/** Members report the chain's time no more often than every 30 s. */
const everyMs = 15_000;
const answerMsMax = 2_000;
const ended = ["confirmed", "cancelled", "failed", "expired"];

export function keepClockForJobs(cluster: Nodes, rpc: Endpoint): NodeJS.Timeout {
  // Faults may have stopped the chain on purpose.
  return setInterval(() => tick(cluster, rpc).catch(() => undefined), everyMs).unref();
}

export async function tick({ nodes }: Nodes, rpc: Pick<Endpoint, "call">): Promise<void> {
  for (const { url } of nodes) {
    const path = "/api/v1/jobs/stats/overview?consistency=local";
    const answer = await get(url + path, answerMsMax).catch(() => null);
    if (answer?.status !== 200) continue;
    const { byStatus } = JSON.parse(answer.text) as { byStatus: Record<string, number> };
    const isAwaited = Object.entries(byStatus).some(
      ([status, count]) => count > 0 && !ended.includes(status),
    );
    if (isAwaited && (await rpc.call("anvil_getAutomine", [])) === true)
      await rpc.call("evm_mine", []);
    return;
  }
}
