/**
 * Applies backpressure to the leader when this follower's log grows faster than snapshots can compact it (protocol.md
 * 5.11).
 *
 * The leader limits the number of unacknowledged batches. So it is enough to repeat an earlier log position in each
 * ack. The acks still show that this member is alive, and still confirm reads.
 */
import type { Send } from "../consensus/effect.ts";
import type { Ack } from "../consensus/message.ts";

/** @returns a function that takes a message from the core, and returns the message to send instead */
export function createAckLimiter(isOverloaded: () => boolean): (send: Send) => Send {
  let lastAck: Ack | null = null;

  return (send) => {
    const { message } = send;
    if (message.kind !== "ack") return send;
    if (
      lastAck?.term !== message.term ||
      message.matchIndex <= lastAck.matchIndex ||
      !isOverloaded()
    ) {
      lastAck = message;
      return send;
    }
    const { matchIndex, matchHash } = lastAck;
    return { ...send, message: { ...message, matchIndex, matchHash } };
  };
}
