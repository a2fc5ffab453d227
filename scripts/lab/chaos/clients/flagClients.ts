/** Clients of the feature flag service. Each changes a flag only if it has not changed since the client last saw it. */
import { setTimeout as delay } from "node:timers/promises";
import { createClient, type Problem, RefusedError } from "../../../../node/client/index.ts";
import type { flags } from "../../../../node/src/services/flags/index.ts";
import type { FlagChange } from "../judge/flagHistory.ts";
import type { StoreClientOptions } from "./storeClients.ts";

const clientCount = 2;
const names = ["a", "b", "c"];

/** @returns the flag changes that the clients made, once all clients have stopped */
export async function runFlagClients(options: StoreClientOptions): Promise<readonly FlagChange[]> {
  const changes: FlagChange[] = [];
  const clients = Array.from({ length: clientCount }, (_, nth) =>
    runFlagClient({ ...options, random: options.random.fork(nth) }, changes),
  );
  await Promise.all(clients);
  return changes;
}

async function runFlagClient(
  { nodes, random, pauseMs, nowNs, signal }: StoreClientOptions,
  changes: FlagChange[],
): Promise<void> {
  const knownVersions = new Map<string, number>();
  while (!signal.aborted) {
    const flag = random.pick(names);
    // A client sticks to the first node that responds, so create a new client for each change.
    const members = [random.pick(nodes), ...nodes].map(({ url }) => url);
    const { call } = createClient({ members }).service<typeof flags>();
    const invoked = nowNs();
    try {
      const body = { on: true, version: knownVersions.get(flag) ?? 0 };
      const { version } = await call("PUT /flags/:name", { params: { name: flag }, body, signal });
      knownVersions.set(flag, version);
      changes.push({ flag, version, invoked, returned: nowNs() });
    } catch (error) {
      // A client that got no response learns the flag's version from its next rejection.
      const { version }: Partial<Problem> = error instanceof RefusedError ? error.problem : {};
      if (typeof version === "number") knownVersions.set(flag, version);
    }
    await delay(pauseMs * 2 * random.float(), undefined, { signal }).catch(() => undefined);
  }
}
