/** Checks that each member's own RPC endpoints work. This needs no leader, and only failures are reported. */
import { z } from "zod";
import { readBlock, readNewestBlock } from "../../node/src/chain/contract/contractReader.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { type Diagnosis, failure } from "../diagnoses/diagnosis.ts";
import { createNodeClient } from "../verify/node.ts";

/** A node reads the contract once a minute by default. The alert `ChainOutOfSight` has the same limit. */
const lagMsMax = 300_000;
const remedy = "repair or replace the endpoints in its RPC_URLS";
const statusSchema = z.object({
  chain: z.object({ block: z.int().nullish(), problem: z.string().optional() }),
});

export async function checkChainAccess(
  rpc: Endpoint,
  members: readonly { readonly name: string; readonly member: { readonly endpoint: string } }[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const checks = members.map(async ({ name, member: { endpoint } }) => {
    const status = await createNodeClient(endpoint, timeoutMs).fetchJson(statusSchema, "/status");
    // Other checks report a member that does not respond, and a failure of `rpc`.
    if (status.kind === "none") return [];
    const { block = null, problem } = status.value.chain;
    if (problem !== undefined) return [failure(`${name}: chain`, printable(problem), remedy)];
    const lag = block === null ? null : await describeLag(rpc, BigInt(block)).catch(() => null);
    return lag === null ? [] : [failure(`${name}: chain`, lag, remedy)];
  });
  return (await Promise.all(checks)).flat();
}

/** The lag counts from the first block that the member lacks, because a chain may go without blocks for a long time. */
async function describeLag(rpc: Endpoint, block: bigint): Promise<string | null> {
  const newest = await readNewestBlock(rpc);
  const next = block < newest.number ? await readBlock(rpc, block + 1n) : null;
  if (next === null || newest.timestampMs - next.timestampMs <= lagMsMax) return null;
  return `its RPC endpoint is stuck or behind: it shows block ${block}, and the chain has ${newest.number}`;
}
