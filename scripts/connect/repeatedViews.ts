/**
 * Saves RPC calls in `connect`. Its audit calls about a dozen of the contracts' views one after another, and
 * providers charge for each call. But each audit calls nearly the same views as the one before.
 *
 * So an audit records its views, and the next audit begins by reading all of them in one call at the newest block. A view
 * that is not among them gets a call of its own. No result is kept from one audit to the next.
 */
import { readNewestBlock } from "../../node/src/chain/contract/contractReader.ts";
import { parseViewCall, withCombinedViews } from "../../node/src/chain/endpoints/combinedViews.ts";
import type { ViewCall } from "../../node/src/chain/endpoints/multicall.ts";
import { type Endpoint, RpcRefusal } from "../../node/src/chain/endpoints/rpc.ts";

/** Serves one audit only. */
export type AuditEndpoint = Endpoint & {
  /** The views that the audit has called at `latest`, by address and calldata. */
  readonly calledViews: ReadonlyMap<string, ViewCall>;
};

/** @param previous the same endpoint in the previous audit. With a shared list, a lying endpoint could add calls to the others. */
export function withRepeatedViews(endpoint: Endpoint, previous?: AuditEndpoint): AuditEndpoint {
  const prefetched = prefetchViews(endpoint, previous?.calledViews ?? new Map());
  const calledViews = new Map<string, ViewCall>();

  async function callView(view: ViewCall): Promise<unknown> {
    const key = `${view.to} ${view.data}`;
    calledViews.set(key, view);
    const result = await prefetched.get(key)?.catch((error: unknown) => {
      // Another view may have used up the gas, so only a call of its own shows that this one reverts.
      if (!(error instanceof RpcRefusal)) throw error;
    });
    return result ?? (await endpoint.call("eth_call", [view, "latest"]));
  }

  return {
    name: endpoint.name,
    calledViews,
    call(...args) {
      const call = parseViewCall(...args);
      return call?.block === "latest" ? callView(call.view) : endpoint.call(...args);
    },
  };
}

function prefetchViews(
  endpoint: Endpoint,
  views: ReadonlyMap<string, ViewCall>,
): ReadonlyMap<string, Promise<unknown>> {
  const results = new Map<string, Promise<unknown>>();
  if (views.size === 0) return results;
  const combined = withCombinedViews(endpoint);
  const block = readNewestBlock(endpoint);
  for (const [key, view] of views) {
    const result = block.then(({ hash }) => combined.call("eth_call", [view, { blockHash: hash }]));
    // The audit may never ask for this result, and its failure must not end the process.
    result.catch(() => undefined);
    results.set(key, result);
  }
  return results;
}
