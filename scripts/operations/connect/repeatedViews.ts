/**
 * The audit reads about twenty views one after another, and nearly the same ones each time. This reads those of the last
 * audit at once, in one call at the newest block.
 */
import { z } from "zod";
import { readNewestBlock } from "../../../node/src/chain/contract/contractReader.ts";
import { withCombinedViews } from "../../../node/src/chain/endpoints/combinedViews.ts";
import type { ViewCall } from "../../../node/src/chain/endpoints/multicall.ts";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";

const latestViewSchema = z.tuple([
  z.strictObject({ to: z.string(), data: z.string() }),
  z.literal("latest"),
]);

/** @returns a function to call at the start of each audit. Its endpoints serve that audit only. */
export function createRepeatedViews(): (endpoints: readonly Endpoint[]) => readonly Endpoint[] {
  /** For each endpoint, so that one that lies cannot choose the calls to the others. */
  let lastViews: readonly Map<string, ViewCall>[] = [];
  return (endpoints) => {
    const audits = endpoints.map((endpoint, position) => readAhead(endpoint, lastViews[position]));
    lastViews = audits.map(({ views }) => views);
    return audits.map(({ endpoint }) => endpoint);
  };
}

function readAhead(plain: Endpoint, expected: ReadonlyMap<string, ViewCall> = new Map()) {
  const combined = withCombinedViews(plain);
  const views = new Map<string, ViewCall>();
  const results = new Map<string, Promise<unknown>>();
  let newest: ReturnType<typeof readNewestBlock> | undefined;
  for (const [key, view] of expected) {
    newest ??= readNewestBlock(plain);
    const result = newest.then(({ hash }) =>
      combined.call("eth_call", [view, { blockHash: hash }]),
    );
    result.catch(() => undefined);
    results.set(key, result);
  }
  const call: Endpoint["call"] = async (...args) => {
    const [view] = (args[0] === "eth_call" && latestViewSchema.safeParse(args[1]).data) || [];
    if (view === undefined) return await plain.call(...args);
    const key = `${view.to} ${view.data}`;
    views.set(key, view);
    const result = await results.get(key)?.catch((error: unknown) => {
      // Another view may have used up the gas, so only a call of its own shows that this one reverts.
      if (!(error instanceof RpcRefusal)) throw error;
    });
    return result ?? (await plain.call(...args));
  };
  return { views, endpoint: { name: plain.name, call } };
}
