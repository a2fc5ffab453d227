/**
 * Bounds the memory for large answers: together they fit into `bytesMax`, and others wait until one has left.
 *
 * A client that takes nothing for a while is cut off if others wait for its room. The kernel's buffers hide megabytes,
 * so a very slow client looks the same.
 */
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { measureKeyValues } from "../../stateMachine/etcd/keyValues.ts";
import { largeAnswerBytes } from "../../stateMachine/etcd/range.ts";
import type { RangeResponse } from "../../stateMachine/etcd/schema.ts";
import { type CallSignal, nodeSignalOf } from "./callSignal.ts";
import type { Call, Taker } from "./context.ts";

export type AnswerRoom = {
  /** @returns null if there is room now. @throws by its promise: EtcdError noAnswerRoom */
  enter(taker: Taker, bytes: number, signal: CallSignal): Promise<void> | null;
};

export type RoomLimits = {
  /** A single answer may exceed it if it is the only one. */
  readonly bytesMax: number;
  readonly waitingMax: number;
  /** Time for a client to take some of its answer, while others wait. */
  readonly takeMs: number;
};

type Place = { progress: number | null; sinceMs: number };
type Waiting = { readonly taker: Taker; readonly bytes: number; readonly begin: () => void };

export function createAnswerRoom({ bytesMax, waitingMax, takeMs }: RoomLimits): AnswerRoom {
  const places = new Map<Taker, Place>();
  const waiting = new Set<Waiting>();
  let total = 0;
  let timer: NodeJS.Timeout | undefined;

  function hasRoom(bytes: number): boolean {
    return places.size === 0 || total + bytes <= bytesMax;
  }

  function take(taker: Taker, bytes: number): void {
    total += bytes;
    places.set(taker, { progress: null, sinceMs: 0 });
    taker.onOver(() => {
      if (!places.delete(taker)) return;
      total -= bytes;
      goOn();
    });
  }

  function goOn(): void {
    for (const next of waiting) {
      if (!hasRoom(next.bytes)) break;
      waiting.delete(next);
      take(next.taker, next.bytes);
      next.begin();
    }
    if (waiting.size > 0) timer ??= setInterval(cutIdle, takeMs / 4).unref();
    else {
      clearInterval(timer);
      timer = undefined;
    }
  }

  function cutIdle(): void {
    const nowMs = performance.now();
    for (const [taker, place] of places) {
      const progress = taker.progress();
      if (progress === null || progress !== place.progress) {
        place.progress = progress;
        place.sinceMs = nowMs;
      } else if (nowMs - place.sinceMs >= takeMs) taker.cut();
    }
  }

  return {
    enter(taker, bytes, signal) {
      if (waiting.size === 0 && hasRoom(bytes)) {
        take(taker, bytes);
        return null;
      }
      if (waiting.size >= waitingMax) return Promise.reject(new EtcdError("noAnswerRoom"));
      return new Promise((resolve, reject) => {
        const over = nodeSignalOf(signal);
        const leave = (): void => {
          waiting.delete(next);
          reject(new EtcdError("noAnswerRoom"));
          goOn();
        };
        const begin = (): void => {
          over.removeEventListener("abort", leave);
          resolve();
        };
        const next = { taker, bytes, begin };
        over.addEventListener("abort", leave, { once: true });
        waiting.add(next);
        goOn();
      });
    },
  };
}

const answerRoom = createAnswerRoom({
  bytesMax: 48 * 1_024 * 1_024,
  waitingMax: 1_000,
  takeMs: 4_000,
});

/** Smaller answers need no room: other limits apply to them. */
const largeBytes = largeAnswerBytes;
/** A longer answer takes no more memory, because it is encoded while it is sent. */
const encodedBytesMax = 2 * 1_024 * 1_024;
/** The memory for one key in an answer that is not encoded yet. Its name is the store's own, and so is its value unless that is in a file. */
const keyBytes = 100;

/** After a wait it reads again, so that the first result is not held in memory meanwhile. */
export async function readWithinRoom(
  { taker, signal }: Call,
  read: () => Promise<RangeResponse>,
  room: AnswerRoom = answerRoom,
): Promise<RangeResponse> {
  const found = await read();
  if (taker === undefined) return found;
  const bytes = measureKeyValues(found.kvs, encodedBytesMax) + keyBytes * found.kvs.length;
  const turn = bytes < largeBytes ? null : room.enter(taker, bytes, signal);
  return turn === null ? found : turn.then(read);
}

/** Whether the answer should be encoded while it is sent. */
export function isLarge({ kvs }: RangeResponse): boolean {
  return measureKeyValues(kvs, largeBytes) + keyBytes * kvs.length >= largeBytes;
}
