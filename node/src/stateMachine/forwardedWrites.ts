/**
 * How the entry of a forwarded write names its request and carries its response (protocol.md, "Forwarded writes"). The follower
 * that forwarded the write can then answer its client from the log, even if the leader is gone.
 *
 * The follower draws a random id for the request. An ordinary put needs no extra bytes for it: the id is the salt of
 * the entry's first write, and the response follows from the revision. Any other entry ends with a sealed `response`,
 * which has the id (16 bytes), a flag for whether the result is included (1), and the result.
 *
 * The entry that queues a call (private/queuedCalls.ts) has a third flag. The entry that runs it has the same id.
 *
 * An entry without writes gets neither. Nobody can tell that it was executed, so its request may be executed again.
 */

import { type Bytes, toBytes } from "../store/bytes.ts";
import { saltBytes, type Write } from "../store/writes.ts";
import { encodePutResult } from "./etcd/singlePut.ts";
import type { Outcome } from "./outcome.ts";
import type { MakeSalt } from "./transaction.ts";

/** Longer results are left out, because every member would have to store them. */
export const loggedResultBytesMax = 65_536;

const flags = { omitted: "\x00", included: "\x01", queued: "\x02" };

/** On the leader: returns the request's id as the first salt, and random salts afterwards. */
export function withFirstSalt(id: Bytes, makeSalt: MakeSalt): MakeSalt {
  let isUsed = false;
  return () => {
    if (isUsed) return makeSalt();
    isUsed = true;
    return id;
  };
}

export type ExecutedRequest = {
  readonly id: Bytes;
  readonly writes: readonly Write[];
  /** null if the request has none. */
  readonly result: string | null;
  readonly isQueued?: boolean;
  /** The revision of the clients' keys after these writes. */
  readonly revision: number;
};

/** @returns null if no member looks for this outcome in the log */
export function describeResponse(
  outcome: Outcome,
  forwardedId: Bytes | undefined,
): Omit<ExecutedRequest, "writes" | "revision"> | null {
  if (outcome.kind !== "applied") return null;
  const { result, queuedAs, ranCall } = outcome;
  if (ranCall !== undefined) {
    const { id, outcome: ran } = ranCall;
    return { id, result: ran.kind === "applied" ? ran.result : null };
  }
  if (forwardedId === undefined) return null;
  return { id: forwardedId, result, isQueued: queuedAs !== undefined };
}

/** On the leader. @returns the write to add at the end of the entry; null if the entry needs none */
export function createResponseWrite(
  { id, writes, result, isQueued, revision }: ExecutedRequest,
  makeSalt: MakeSalt,
): Write | null {
  if (writes.length === 0) return null;
  if (findRequestId(writes) === id && result === encodePutResult(revision)) return null;
  const isOmitted = result === null || result.length > loggedResultBytesMax;
  const outcome = isOmitted ? flags.omitted : flags.included + result;
  const content = isQueued === true ? flags.queued : outcome;
  // A reader of the first put learns its salt, so the response needs a salt of its own.
  return { kind: "response", value: toBytes(id + content), salt: makeSalt() };
}

/** If the entry's request was not forwarded, this is null or a random salt, which matches no id. */
export function findRequestId(writes: readonly Write[]): Bytes | null {
  const [first, last] = [writes[0], writes.at(-1)];
  if (last?.kind === "response") return toBytes(last.value.slice(0, saltBytes));
  return first?.kind === "put" ? first.salt : null;
}

/**
 * The result of the forwarded request that made these writes.
 *
 * @param revision the revision of the clients' keys after these writes
 * @returns null if the result was too long to be included
 */
export function readResult(writes: readonly Write[], revision: number): string | null {
  const last = writes.at(-1);
  if (last?.kind !== "response") return encodePutResult(revision);
  return last.value[saltBytes] === flags.included ? last.value.slice(saltBytes + 1) : null;
}

/** Whether these writes only queue their request. */
export function isQueueing(writes: readonly Write[]): boolean {
  const last = writes.at(-1);
  return last?.kind === "response" && last.value[saltBytes] === flags.queued;
}
