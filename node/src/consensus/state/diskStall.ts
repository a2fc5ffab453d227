/**
 * Detects a disk that completes no writes, because it is full, broken or hung (protocol.md, 8.17 and 8.18).
 *
 * A member with such a disk can neither promise nor acknowledge, so it should not lead, be chosen or vote.
 */
import type { Effect } from "../effect.ts";
import type { Replica, Step } from "./replica.ts";

/** A disk is stalled once writes have waited for this many suspicion times, and none has completed. */
export const stallTimeouts = 5;

export function isDiskStalled({ diskWaitMs, setup }: Replica): boolean {
  return diskWaitMs >= setup.suspectAfterMs * stallTimeouts;
}

/** The value of `diskWaitMs` after a tick. A completed write resets it. */
export function diskWaitAfter(replica: Replica, elapsedMs: number): number {
  const { durable, log, promised, diskWaitMs } = replica;
  const isWriting =
    durable.lastHash !== log.last.hash || durable.promisedTerm < (promised?.term ?? 0);
  return isWriting ? diskWaitMs + elapsedMs : 0;
}

/**
 * Makes all messages of a stalled follower wait for its disk. Its reports wait anyway, but any other message would
 * count as a sign of life, and the others could choose it as a successor.
 */
export function holdMessagesIfStalled(step: Step): Step {
  const { replica, effects } = step;
  if (!isDiskStalled(replica) || replica.leadership !== null) return step;
  const delayed = effects.map(
    (effect): Effect => (effect.kind === "send" ? { ...effect, after: "durable" } : effect),
  );
  return { replica, effects: delayed };
}
