/**
 * Carries the counter of the first release, commit d805584, and its idempotency keys into a new cluster.
 *
 * The same increments are made again, in their order. So each key gets the response that it had, and a client that repeats
 * a call from before is not counted twice.
 */
import { byMax, counterKey, isIncrement } from "../../../node/src/stateMachine/legacyCounter.ts";
import { readLegacyState, windowEntries } from "../../../node/src/stateMachine/legacyState.ts";
import { decodeRequest } from "../../../node/src/stateMachine/request.ts";
import type { LegacyEntry } from "../../../node/src/storage/legacyLog.ts";
import type { Etcd } from "./etcd.ts";
import { base64 } from "./file.ts";
import { RestoreError } from "./restore.ts";

type KeyedIncrement = {
  readonly key: string;
  readonly by: number;
  /** The counter's value after this increment. */
  readonly value: number;
  readonly index: number;
};
/** `keys` in the order in which they came. */
export type LegacyCounter = { readonly count: number; readonly keys: readonly KeyedIncrement[] };

const service = "counter";

/** @param state as of the entry before the first one; null: the counter was not raised before */
export function replayLegacyCounter(
  state: Uint8Array | null,
  entries: readonly Pick<LegacyEntry, "index" | "payload">[],
): LegacyCounter {
  const before = state === null ? { count: 0, keys: [] } : readLegacyState(state);
  if (before === null) throw new Error("the snapshot holds no counter: is it damaged?");
  let { count } = before;
  const keys = new Map<string, KeyedIncrement>();
  for (const { key, index, command, outcome } of before.keys) {
    if (outcome.kind === "refused") continue;
    const by = Number(command.slice(service.length + 1));
    keys.set(key, { key, by, value: Number(outcome.result), index });
  }
  for (const { index, payload } of entries) {
    const request = payload && decodeRequest(payload);
    const by = Number(request?.command);
    if (request?.service !== service || !isIncrement(by)) continue;
    const { idempotencyKey: key } = request;
    if (count + by > Number.MAX_SAFE_INTEGER || (key !== null && keys.has(key))) continue;
    count += by;
    if (key !== null) keys.set(key, { key, by, value: count, index });
  }
  const last = entries.at(-1)?.index ?? 0;
  return { count, keys: [...keys.values()].filter(({ index }) => last - index <= windowEntries) };
}

type Step = { readonly by: number; readonly key: string | null; readonly value: number };

/** The increments that lead to the same counter and responses. Those without a key are merged. */
export function planIncrements({ count, keys }: LegacyCounter): readonly Step[] {
  const steps: Step[] = [];
  let value = 0;
  const raiseTo = (target: number): void => {
    while (value < target) {
      const by = Math.min(target - value, byMax);
      value += by;
      steps.push({ by, key: null, value });
    }
  };
  for (const { key, by, value: after } of keys) {
    raiseTo(after - by);
    value = after;
    steps.push({ by, key, value });
  }
  raiseTo(count);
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
  const { kvs = [] } = (await etcd.ask("kv/range", { key })) as { readonly kvs?: Counter[] };
  const [stored] = kvs;
  const made = Number(stored?.version ?? 0);
  const value = Buffer.from(stored?.value ?? "", "base64").toString();
  if (made > 0 && String(steps[made - 1]?.value) !== value) {
    throw new RestoreError(
      `the counter was raised to ${value} already: expected a new cluster, so that repeated increments get the answers they had`,
    );
  }
  for (const [at, step] of steps.entries()) {
    if (at < made) continue;
    try {
      await etcd.increment(step.by, step.key);
    } catch (error) {
      const progress = `${at} of ${steps.length} increments are done: the same command again goes on from there`;
      throw new RestoreError(`${(error as Error).message}; ${progress}`, { cause: error });
    }
  }
}
