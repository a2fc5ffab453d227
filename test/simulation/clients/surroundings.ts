/** The options that all clients share, whatever they call. */

import { Violation } from "../oracle/violation.ts";
import type { World } from "../world/world.ts";
import type { Answer, ClientOptions } from "./client.ts";
import { sitesToAsk } from "./gateway.ts";

type Surroundings = Pick<
  ClientOptions<unknown, unknown>,
  "sites" | "thinkMs" | "patienceMs" | "after" | "told"
>;

export function surroundingsOf(world: World): Surroundings {
  const { scenario, queue, calm } = world;
  const first = new Map<string, string>();
  return {
    sites: () => sitesToAsk(world),
    thinkMs: () => scenario.thinkMs * (calm.clientsSlowed ? 4 : 1),
    patienceMs: scenario.heartbeatMs * 20,
    after: queue.after,
    told(key, answer) {
      if (key !== null && answer.kind === "value") checkSame(first, key, answer);
    },
  };
}

/** Checks that a key always gets the same answer, from any member. */
function checkSame(first: Map<string, string>, key: string, answer: Answer<unknown>): void {
  const text = JSON.stringify(answer);
  const earlier = first.get(key) ?? text;
  first.set(key, earlier);
  if (earlier === text) return;
  throw new Violation("one answer for an idempotency key", `${key}: ${earlier}, then ${text}`);
}

/** Orders events: each value is returned only once. */
export function clockFrom(first: number): () => number {
  let moments = first;
  return () => {
    moments += 1;
    return moments;
  };
}
