/** The options that all clients share, whatever they call. */

import { Violation } from "../oracle/violation.ts";
import type { World } from "../world/world.ts";
import type { CallResponse, ClientOptions } from "./client.ts";
import { listCallableSites } from "./gateway.ts";

type SharedClientOptions = Pick<
  ClientOptions<unknown, unknown>,
  "sites" | "thinkMs" | "patienceMs" | "after" | "told"
>;

export function createSharedClientOptions(world: World): SharedClientOptions {
  const { scenario, queue, calm } = world;
  const first = new Map<string, string>();
  return {
    sites: () => listCallableSites(world),
    thinkMs: () => scenario.thinkMs * (calm.clientsSlowed ? 4 : 1),
    patienceMs: scenario.heartbeatMs * 20,
    after: queue.after,
    told(key, response) {
      if (key !== null && response.kind === "value") checkSame(first, key, response);
    },
  };
}

/** Checks that a key always gets the same response, from any member. */
function checkSame(first: Map<string, string>, key: string, response: CallResponse<unknown>): void {
  const text = JSON.stringify(response);
  const earlier = first.get(key) ?? text;
  first.set(key, earlier);
  if (earlier === text) return;
  throw new Violation("one answer for an idempotency key", `${key}: ${earlier}, then ${text}`);
}

/** Orders events: each value is returned only once. */
export function createEventCounter(first: number): () => number {
  let moments = first;
  return () => {
    moments += 1;
    return moments;
  };
}
