/**
 * Lets a command read at a block that the endpoint has just reported. A command asks for the newest block and names it
 * in its next calls, so that they all see one state. The machine that handles such a call may not have the block yet.
 * The block is known to exist, so the call is retried for as long as a machine may lag.
 */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { classifyError, type Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { blockPositions, lagMsMax, retryDelayMs } from "./readYourWrites.ts";

const blockSchema = z.object({ number: z.string(), hash: z.string() });
const blockParameterSchema = z.union([
  z.string(),
  z.object({ blockHash: z.string() }).transform(({ blockHash }) => blockHash),
]);

/** A read at any other block fails as soon as it does with `rpc`, because that block may not exist. */
export function withReportedBlockRetries(rpc: Endpoint): Endpoint {
  /** For each reported block's number and hash, the time until which a machine may lack it. The oldest come first. */
  const lagEndsMs = new Map<string, number>();

  function remember(block: string): void {
    const nowMs = performance.now();
    for (const [known, endMs] of lagEndsMs) {
      if (endMs > nowMs) break;
      lagEndsMs.delete(known);
    }
    if (!lagEndsMs.has(block)) lagEndsMs.set(block, nowMs + lagMsMax);
  }

  function mayBeMissing(method: string, params: readonly unknown[]): boolean {
    const position = blockPositions[method];
    if (position === undefined) return false;
    const block = blockParameterSchema.safeParse(params[position]);
    return block.success && performance.now() < (lagEndsMs.get(block.data) ?? 0);
  }

  const read: Endpoint["call"] = async (method, params, takeItem) => {
    let waitMs: number = retryDelayMs.initial;
    while (mayBeMissing(method, params)) {
      try {
        // An unknown block is null.
        const response = await rpc.call(method, params, takeItem);
        if (response !== null) return response;
      } catch (error) {
        if (classifyError(error) !== "behind") throw error;
      }
      await pause(waitMs);
      waitMs = Math.min(2 * waitMs, retryDelayMs.max);
    }
    return await rpc.call(method, params, takeItem);
  };

  const call: Endpoint["call"] = async (method, params, takeItem) => {
    const response = await read(method, params, takeItem);
    for (const block of listReportedBlocks(method, response)) remember(block);
    return response;
  };
  return { name: rpc.name, call };
}

function listReportedBlocks(method: string, response: unknown): readonly string[] {
  if (method === "eth_blockNumber") return typeof response === "string" ? [response] : [];
  if (method !== "eth_getBlockByNumber") return [];
  const block = blockSchema.safeParse(response);
  return block.success ? [block.data.number, block.data.hash] : [];
}
