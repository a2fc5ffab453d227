/** Providers charge for each call, even within a JSON-RPC batch. So views of the same block are read in one call. */
import { setImmediate as endOfTurn } from "node:timers/promises";
import { z } from "zod";
import { decodeResults, encodeCalls, type ViewCall, type ViewResult } from "./multicall.ts";
import { type Endpoint, RpcRefusal } from "./rpc.ts";

/** null if the calls must be sent one by one. */
type Results = readonly ViewResult[] | null;
type Group = { readonly calls: ViewCall[]; readonly results: Promise<Results> };

/** Keeps a group of calls with one parameter below the 49,152 bytes of EIP-3860. */
const callsMax = 500;

const viewParametersSchema = z.tuple([
  z.strictObject({ to: z.string().length(42), data: z.string() }),
  z.union([z.literal("latest"), z.strictObject({ blockHash: z.string() })]),
]);

/** @returns null unless the request is an `eth_call` without a sender or a gas limit, at `latest` or at a block's hash */
export function parseViewCall(...[method, parameters]: Parameters<Endpoint["call"]>) {
  const parsed = method === "eth_call" ? viewParametersSchema.safeParse(parameters) : null;
  if (!parsed?.success) return null;
  const [view, block] = parsed.data;
  return { view, block };
}

/**
 * Combines the `eth_call`s that name the same block by its hash in one turn of the event loop. If the endpoint does not
 * run the combined call, they are sent one by one.
 */
export function withCombinedViews({ name, call }: Endpoint): Endpoint {
  const openGroups = new Map<string, Group>();

  function findGroup(blockHash: string): Group {
    const open = openGroups.get(blockHash);
    if (open !== undefined && open.calls.length < callsMax) return open;
    const calls: ViewCall[] = [];
    const results = endOfTurn().then(() => {
      openGroups.delete(blockHash);
      return calls.length === 1 ? null : send(calls, blockHash);
    });
    const group = { calls, results };
    openGroups.set(blockHash, group);
    return group;
  }

  async function send(calls: readonly ViewCall[], blockHash: string): Promise<Results> {
    try {
      const response = await call("eth_call", [{ data: encodeCalls(calls) }, { blockHash }]);
      return decodeResults(response, calls.length);
    } catch (error) {
      if (!(error instanceof RpcRefusal) || ["busy", "behind"].includes(error.kind)) throw error;
      return decodeResults(error.revertData, calls.length);
    }
  }

  async function callView(view: ViewCall, block: { readonly blockHash: string }): Promise<unknown> {
    const { calls, results } = findGroup(block.blockHash);
    const position = calls.push(view) - 1;
    const result = (await results)?.[position];
    if (result === undefined) return await call("eth_call", [view, block]);
    if (result.isSuccess) return result.data;
    throw new RpcRefusal(3, "execution reverted", result.data);
  }

  return {
    name,
    call(...args) {
      const parsed = parseViewCall(...args);
      if (parsed === null || parsed.block === "latest") return call(...args);
      return callView(parsed.view, parsed.block);
    },
  };
}
