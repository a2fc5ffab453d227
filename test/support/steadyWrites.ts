/** Increments the counter all the time while a test does something to the cluster. */
import { setTimeout as delay } from "node:timers/promises";
import { expect } from "vitest";
import type { createCounterClient } from "../../scripts/lab/soak/load.ts";
import { patienceMs } from "./patience.ts";

/** Shorter than a change of leader, so a write meets each one. Without it, the writes would take a whole core. */
const pauseMs = 40;

/** Resolves once ten more writes are acknowledged. */
type WaitForWrites = () => Promise<void>;

/** Fails unless every write is acknowledged, and counted exactly once. The counter has to start at 0. */
export async function expectSteadyWrites(
  client: ReturnType<typeof createCounterClient>,
  action: (waitForWrites: WaitForWrites) => Promise<void>,
): Promise<void> {
  const values: number[] = [];
  const failures: unknown[] = [];
  const stopping = new AbortController();
  async function write(): Promise<void> {
    while (!stopping.signal.aborted) {
      await client.call("POST /increment", { timeoutMs: patienceMs }).then(
        ({ value }) => values.push(value),
        (error: unknown) => failures.push(error),
      );
      await delay(pauseMs);
    }
  }
  const writing = write();
  try {
    await action(() => expect.poll(() => values.length).toBeGreaterThan(values.length + 10));
  } finally {
    stopping.abort();
    await writing;
  }
  expect(failures).toEqual([]);
  expect(values).toEqual(values.map((_, position) => position + 1));
}
