/**
 * Migrates the counter of the first release, commit d805584, and its idempotency keys into a new cluster.
 *
 * The same increments are replayed in their original order. So each idempotency key gets the same response as before,
 * and a client that retries an earlier call is not counted twice.
 */
import { counterKey } from "../../node/src/stateMachine/counterKey.ts";
import type { Etcd } from "./etcd.ts";
import { base64 } from "./file.ts";
import type { LegacyEntry } from "./legacyLog.ts";
import { readLegacyState, windowEntries } from "./legacyState.ts";
import { RestoreError } from "./restore.ts";

type KeyedIncrement = {
  readonly key: string;
  readonly by: number;
  /** The counter's value after this increment. */
  readonly value: number;
  readonly index: number;
};
/** `keys` are in the order in which they were applied. */
export type LegacyCounter = { readonly count: number; readonly keys: readonly KeyedIncrement[] };

const service = "counter";
const byMax = 2 ** 31 - 1;

/**
 * @param state the snapshot that precedes the first entry; null if the counter was never incremented before that entry
 */
export function replayLegacyCounter(
  state: Uint8Array | null,
  entries: readonly Pick<LegacyEntry, "index" | "payload">[],
): LegacyCounter {
  const snapshotState = state === null ? { count: 0, keys: [] } : readLegacyState(state);
  if (snapshotState === null) throw new Error("the snapshot holds no counter: is it damaged?");
  let { count } = snapshotState;
  const keys = new Map<string, KeyedIncrement>();
  for (const { key, index, command, outcome } of snapshotState.keys) {
    if (outcome.kind === "refused") continue;
    const by = Number(command.slice(service.length + 1));
    keys.set(key, { key, by, value: Number(outcome.result), index });
  }
  for (const { index, payload } of entries) {
    const increment = payload && decodeIncrement(payload);
    if (increment === null) continue;
    const { by, key } = increment;
    if (count + by > Number.MAX_SAFE_INTEGER || (key !== null && keys.has(key))) continue;
    count += by;
    if (key !== null) keys.set(key, { key, by, value: count, index });
  }
  const lastIndex = entries.at(-1)?.index ?? 0;
  return {
    count,
    keys: [...keys.values()].filter(({ index }) => lastIndex - index <= windowEntries),
  };
}

/**
 * Layout: version 1 (1 byte); the service's name and the idempotency key, each after its length (1 byte, 0 for none); the
 * rest is the amount as decimal text.
 *
 * @returns null if the payload is not an increment that the counter has accepted
 */
function decodeIncrement(payload: Uint8Array): Pick<Step, "by" | "key"> | null {
  const text = Buffer.from(payload).toString("latin1");
  const head = String.fromCharCode(1, service.length) + service;
  if (!text.startsWith(head)) return null;
  const keyStart = head.length + 1;
  const keyEnd = keyStart + text.charCodeAt(head.length);
  const by = Number(text.slice(keyEnd));
  if (!Number.isInteger(by) || by < 1 || by > byMax) return null;
  return { by, key: text.slice(keyStart, keyEnd) || null };
}

type Step = { readonly by: number; readonly key: string | null; readonly value: number };

/**
 * Plans the increments that reproduce the same counter value and responses. Increments without an idempotency key are
 * merged.
 */
export function planIncrements({ count, keys }: LegacyCounter): readonly Step[] {
  const steps: Step[] = [];
  let value = 0;
  const incrementTo = (target: number): void => {
    while (value < target) {
      const by = Math.min(target - value, byMax);
      value += by;
      steps.push({ by, key: null, value });
    }
  };
  for (const { key, by, value: after } of keys) {
    incrementTo(after - by);
    value = after;
    steps.push({ by, key, value });
  }
  incrementTo(count);
  return steps;
}

type Counter = { readonly value?: string; readonly version: string };

/**
 * Resumes after an interrupted call: each increment writes the counter's key once, so the key's version is the number
 * of increments made.
 *
 * @throws RestoreError if something else has incremented the counter, before anything is changed; or if this call is
 * interrupted
 */
export async function restoreCounter(etcd: Etcd, legacy: LegacyCounter): Promise<void> {
  const steps = planIncrements(legacy);
  const key = base64(counterKey);
  const { kvs = [] } = (await etcd.request("kv/range", { key })) as { readonly kvs?: Counter[] };
  const [stored] = kvs;
  const completedCount = Number(stored?.version ?? 0);
  const value = Buffer.from(stored?.value ?? "", "base64").toString();
  if (completedCount > 0 && String(steps[completedCount - 1]?.value) !== value) {
    throw new RestoreError(
      `the counter was incremented to ${value} already: expected a new cluster, so that repeated increments get their original responses`,
    );
  }
  for (const [position, step] of steps.entries()) {
    if (position < completedCount) continue;
    try {
      await etcd.increment(step.by, step.key);
    } catch (error) {
      const progress = `${position} of ${steps.length} increments are done: run the command again to continue`;
      throw new RestoreError(`${(error as Error).message}; ${progress}`, { cause: error });
    }
  }
}
