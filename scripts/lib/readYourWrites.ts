/**
 * Lets a command read the effects of its own transactions. One URL may be served by several machines, so the one that
 * returns a receipt can be ahead of the one that handles the next call. That machine's `latest` block is then from
 * before the transaction, and it reports no error.
 *
 * So for a while after each receipt, reads name a block by its number, which is at least that of the receipt. A machine
 * that lacks the block refuses the call, and the call is retried.
 */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { toBlockTag } from "../../node/src/chain/contract/contractReader.ts";
import { withLagRetries } from "../../node/src/chain/endpoints/retries.ts";
import {
  classifyError,
  type Endpoint,
  hexCount,
  parseResult,
  RpcRefusal,
} from "../../node/src/chain/endpoints/rpc.ts";

/**
 * All machines of an endpoint are assumed to have a block after this time. If the block is still missing then, the chain
 * has probably reverted it, and reads use `latest` again.
 */
export const lagMsMax = 60_000;
export const retryDelayMs = { initial: 25, max: 1_000 } as const;
const invalidParameters = -32_602;

/** The position of the block among each method's parameters. If it is left out, the newest block is meant. */
export const blockPositions: Readonly<Record<string, number>> = {
  eth_call: 1,
  eth_estimateGas: 1,
  eth_getBalance: 1,
  eth_getBlockByNumber: 0,
  eth_getCode: 1,
  eth_getStorageAt: 2,
  eth_getTransactionCount: 1,
};

const receiptSchema = z.object({ blockNumber: hexCount.transform(BigInt) });

/** A receipt is returned only once the endpoint has its block, and later reads see that block or a newer one. */
export function withReadYourWrites(rpc: Endpoint): Endpoint {
  const plain = withLagRetries(rpc);
  let receiptBlock = 0n;
  let lagEndMs = Number.NEGATIVE_INFINITY;
  const mayLag = () => performance.now() < lagEndMs;

  const call: Endpoint["call"] = async (method, params, takeItem) => {
    if (method === "eth_getTransactionReceipt") return await fetchReceipt(params);
    if (!mayLag()) return await plain.call(method, params, takeItem);
    if (method === "eth_blockNumber") return toBlockTag(await findNewestBlock());
    const position = blockPositions[method];
    if (position === undefined) return await plain.call(method, params, takeItem);
    const tag = params[position] ?? "latest";
    if (tag === "latest") return await readNewest(method, params, position);
    if (method === "eth_getTransactionCount" && tag === "pending")
      return await countPending(params);
    return await plain.call(method, params);
  };

  async function fetchReceipt(params: readonly unknown[]): Promise<unknown> {
    const response = await rpc.call("eth_getTransactionReceipt", params);
    const receipt = receiptSchema.safeParse(response);
    if (!receipt.success) return response;
    const { blockNumber } = receipt.data;
    if (!mayLag() || blockNumber > receiptBlock) receiptBlock = blockNumber;
    lagEndMs = performance.now() + lagMsMax;
    // The command may end here, and the next command should see the transaction too. An error must not hide the
    // receipt, because the transaction is mined regardless.
    await readNewest("eth_getBlockByNumber", ["latest", false], 0).catch(() => null);
    return response;
  }

  async function findNewestBlock(): Promise<bigint> {
    const method = "eth_blockNumber";
    const reported = BigInt(parseResult(hexCount, await rpc.call(method, []), method));
    return reported > receiptBlock ? reported : receiptBlock;
  }

  async function readNewest(method: string, params: readonly unknown[], position: number) {
    const { initial, max } = retryDelayMs;
    for (let waitMs: number = initial; mayLag(); waitMs = Math.min(2 * waitMs, max)) {
      const pinned = params.toSpliced(position, 1, toBlockTag(await findNewestBlock()));
      try {
        // An unknown block is null.
        const response = await rpc.call(method, pinned);
        if (response !== null) return response;
      } catch (error) {
        if (method === "eth_estimateGas" && isParameterRefused(error)) break;
        if (classifyError(error) !== "behind") throw error;
      }
      await pause(waitMs);
    }
    return await rpc.call(method, params);
  }

  /** A machine that is behind may know the account's last transaction neither as mined nor as pending. */
  async function countPending(params: readonly unknown[]): Promise<unknown> {
    const method = "eth_getTransactionCount";
    const counts = await Promise.all([rpc.call(method, params), readNewest(method, params, 1)]);
    const [pending, mined] = counts.map((count) => parseResult(hexCount, count, method));
    return Number(pending) > Number(mined) ? pending : mined;
  }

  return { name: rpc.name, call };
}

/** Some endpoints estimate gas only at their newest block, and refuse a block as a second parameter. */
function isParameterRefused(error: unknown): boolean {
  return error instanceof RpcRefusal && error.code === invalidParameters && error.kind !== "behind";
}
