/** All large calls, grouped into rounds. Each round has at most one call for each route or method. */
import type { LargeCall } from "./call.ts";
import { etcdCalls } from "./etcd.ts";
import { routeCalls } from "./routes.ts";

/** @param url a running node, which lists its routes */
export async function largestCalls(url: string): Promise<readonly (readonly LargeCall[])[]> {
  const calls = [...(await routeCalls(url)), ...etcdCalls()];
  const byTarget = [...Map.groupBy(calls, ({ target }) => target).values()];
  const longest = Math.max(...byTarget.map(({ length }) => length));
  return Array.from({ length: longest }, (_, round) =>
    byTarget.flatMap((calls) => calls[round] ?? []),
  );
}
