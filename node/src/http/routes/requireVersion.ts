/** Keeps a route from running before the cluster has the version that the route needs. */
import { setTimeout as pause } from "node:timers/promises";
import { CallError } from "../../runtime/calls/calls.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { readClusterVersion } from "../../stateMachine/clusterVersion.ts";

const checkEveryMs = 50;
const checksMax = 60;

/**
 * A new or just upgraded cluster is healthy a moment before its leader raises the version, so this waits before it
 * refuses. Rejects with CallError command.refused.
 */
export async function requireVersion({ store }: NodeApi, needed: number): Promise<void> {
  for (let checks = 1; ; checks += 1) {
    const version = await store.read("local", readClusterVersion);
    if (version >= needed) return;
    if (checks === checksMax) {
      const reason = `the cluster's version is ${version}, and this needs ${needed}: start or upgrade all members first`;
      throw new CallError({ code: "command.refused", reason }, reason);
    }
    await pause(checkEveryMs);
  }
}
