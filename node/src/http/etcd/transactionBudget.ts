/**
 * Makes a transaction wait until there is memory for its response.
 *
 * A request of a few bytes can have a response of megabytes, which is held in one piece. Unlike a range, a write cannot be
 * repeated once there is room. So the size is estimated beforehand, from this member's copy of the keys, without reading values.
 */
import { sizeBudget } from "../../lib/memoryLimit.ts";
import { measureKeyValue, toKeyValue } from "../../stateMachine/etcd/keyValues.ts";
import { toInterval } from "../../stateMachine/etcd/range.ts";
import type { RangeRequest, TxnRequest } from "../../stateMachine/etcd/schema.ts";
import { opsMax } from "../../stateMachine/etcd/txn.ts";
import { visibleIntervals } from "../../stateMachine/etcd/visibleKeys.ts";
import { entryBytesMax, numbersBytes } from "../../stateMachine/limits.ts";
import { noBytes } from "../../store/bytes.ts";
import { type Keyspace, visitInSteps } from "../../store/keyspace.ts";
import type { Steps } from "../../store/steps.ts";
import { type Call, readInSteps } from "./context.ts";
import { createResponseBudget } from "./responseBudget.ts";

/** Keys that a response may contain. */
type Returned = Pick<RangeRequest, "key"> &
  Partial<Pick<RangeRequest, "range_end" | "limit" | "keys_only">>;

/** It is separate from the budget for ranges, so that no write waits for the reader of a long list. */
const budget = createResponseBudget({
  bytesMax: sizeBudget(48),
  waitingMax: 10_000,
  stallTimeoutMs: 4_000,
});
/** Smaller responses never wait. */
const countedBytesMin = 65_536;

/** Call it at most once in a call. Rejects with EtcdError noAnswerRoom, in which case nothing was executed. */
export function executeWithinBudget<Result>(
  call: Call,
  returned: readonly Returned[],
  execute: () => Promise<Result>,
): Promise<Result> {
  const { consumer, signal } = call;
  if (consumer === undefined || returned.length === 0) return execute();
  return estimateBytes(call, returned)
    .then((bytes) => (bytes < countedBytesMin ? null : budget.acquire(consumer, bytes, signal)))
    .then(execute);
}

/** Both branches count, because the guards are evaluated later. */
export function listReturned(
  { success, failure }: TxnRequest,
  listed: Returned[] = [],
): readonly Returned[] {
  // A longer branch is refused anyway.
  if (Math.max(success.length, failure.length) > opsMax) return listed;
  for (const op of [...success, ...failure]) {
    const write = op.request_put ?? op.request_delete_range;
    if (write?.prev_kv) listed.push(write);
    if (op.request_range?.count_only === false) listed.push(op.request_range);
    if (op.request_txn !== null) listReturned(op.request_txn, listed);
  }
  return listed;
}

async function estimateBytes(call: Call, returned: readonly Returned[]): Promise<number> {
  try {
    const estimate = await readInSteps(
      call,
      "local",
      function* (rights, { data }, revisions) {
        let bytes = 0;
        for (const keys of returned) {
          // Otherwise the waiting time would reveal the size of other people's keys.
          rights.requireRead(toInterval(keys.key, keys.range_end ?? noBytes));
          bytes += yield* measure(data, revisions.data, keys);
          if (bytes >= entryBytesMax) return { bytes: entryBytesMax };
          yield;
        }
        return { bytes };
      },
      { awaits: "auth" },
    );
    return estimate.bytes;
  } catch {
    // This member's copy may be behind, so only the execution may refuse the call.
    return 0;
  }
}

function* measure(data: Keyspace, revision: number, keys: Returned): Steps<number> {
  const { key, range_end = noBytes, limit = 0, keys_only = false } = keys;
  let bytes = 0;
  let count = 0;
  for (const interval of visibleIntervals(toInterval(key, range_end))) {
    yield* visitInSteps(data, interval, revision, (version) => {
      bytes += measureKeyValue(toKeyValue(version, keys_only)) + numbersBytes;
      count += 1;
      return bytes < entryBytesMax && (limit <= 0 || count < limit);
    });
  }
  return bytes;
}
