/**
 * Bounds the memory that open streams take while they wait: watches, the candidates that an observer knows, and
 * renewals. They may stay open for ever, so at the limit the address that has the most must give way.
 */
import { getHeapStatistics } from "node:v8";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { toAbortSignal } from "./callSignal.ts";
import type { Call } from "./context.ts";
import { createSendBacklog, type SendBacklog } from "./sendBacklog.ts";

export type StreamMemory = {
  /** @returns false if there is no room, and nothing was reserved */
  reserve(bytes: number): boolean;
  free(bytes: number): void;
};

export const streamBytesMax = Math.floor(getHeapStatistics().heap_size_limit / 8);

const budgets = new WeakMap<NodeApi, SendBacklog>();

/**
 * Everything is freed when the call ends.
 *
 * @param onEvicted must drop what the stream holds, and end it with the error
 */
export function openStreamMemory(
  { service, address, signal }: Call,
  onEvicted: (error: EtcdError) => void,
): StreamMemory {
  const budget = budgets.getOrInsertComputed(service, () =>
    createSendBacklog(streamBytesMax, "watches"),
  );
  let heldBytes = 0;
  let isOpen = !signal.aborted;

  function close(): void {
    isOpen = false;
    budget.release(memory);
  }

  function disconnect(): void {
    close();
    onEvicted(new EtcdError("noStreamRoom"));
  }

  const memory: StreamMemory = {
    reserve(bytes) {
      if (!isOpen || !budget.admit(memory, { address, bytes: heldBytes + bytes, disconnect }))
        return false;
      heldBytes += bytes;
      return true;
    },
    free(bytes) {
      heldBytes -= bytes;
      if (isOpen && heldBytes > 0) budget.track(memory, { address, bytes: heldBytes, disconnect });
      else budget.release(memory);
    },
  };
  toAbortSignal(signal).addEventListener("abort", close);
  return memory;
}
