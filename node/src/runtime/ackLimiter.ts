/**
 * Slows the leader down for a follower whose log grows faster than snapshots can replace it (protocol.md 5.11).
 *
 * The leader sends a bounded number of batches that are not acknowledged. So it is enough to repeat an earlier
 * position in each ack. The acks still show that this member is alive, and still confirm reads.
 */
import type { Send } from "../consensus/effect.ts";
import type { Ack } from "../consensus/message.ts";

/** @returns a function that gives the message to send in place of the core's */
export function createAckLimiter(isOverloaded: () => boolean): (send: Send) => Send {
  let last: Ack | null = null;

  return (send) => {
    const { message } = send;
    if (message.kind !== "ack") return send;
    if (last?.term !== message.term || message.matchIndex <= last.matchIndex || !isOverloaded()) {
      last = message;
      return send;
    }
    const { matchIndex, matchHash } = last;
    return { ...send, message: { ...message, matchIndex, matchHash } };
  };
}
