/**
 * Sends the core's messages, except for two kinds that carry no new information. For a client that writes one key after
 * the other, this halves the number of messages between members.
 *
 * First, an append that only announces a commit is delayed briefly, because the next entries would announce the commit
 * too. If no entries follow, the delay was wasted, and a growing number of the following announcements are sent
 * immediately.
 *
 * Second, an ack that equals the ack just sent is dropped.
 *
 * Safety does not depend on this file: the protocol tolerates delayed and lost messages.
 */
import type { Ack, Append, Message } from "../consensus/message.ts";
import type { Boot, MemberId } from "../consensus/state/ids.ts";

type Send = (to: Boot, message: Message) => void;

export type Outbox = {
  readonly send: Send;
  /** Sends all delayed messages. */
  flush(): void;
};

/**
 * How long a commit announcement is delayed, and so the longest added delay for a watch or a read at a follower. Node's
 * timers can fire up to 1 ms early.
 */
export const delayMs = 2;
/**
 * A duplicate ack is dropped only within this time. It is below the shortest heartbeat interval, because each heartbeat
 * needs its own ack.
 */
export const sameAckMs = 5;
/**
 * Maximum number of announcements that are sent immediately between two delayed announcements. Even if delaying never
 * helps, it is retried this often, to find out whether that has changed.
 */
export const immediateSendsMax = 256;

export function createOutbox(send: Send, now: () => number): Outbox {
  const outboxes = new Map<MemberId, PeerOutbox>();
  return {
    send(to, message) {
      let outbox = outboxes.get(to.member);
      if (outbox?.to.bootKey !== to.bootKey) {
        outbox?.flush();
        outbox = createPeerOutbox(to, send, now);
        outboxes.set(to.member, outbox);
      }
      outbox.send(message);
    },
    flush() {
      for (const outbox of outboxes.values()) outbox.flush();
    },
  };
}

type PeerOutbox = { readonly to: Boot; send(message: Message): void; flush(): void };

function createPeerOutbox(to: Boot, send: Send, now: () => number): PeerOutbox {
  let lastSent: Message | null = null;
  let lastAckMs = 0;
  let delayedAppend: Append | null = null;
  let timer: NodeJS.Timeout | undefined;
  /**
   * The number of announcements to send immediately after a wasted delay. `backoffRemaining` counts how many of them
   * are left.
   */
  let backoffCount = 0;
  let backoffRemaining = 0;

  function sendNow(message: Message): void {
    lastSent = message;
    send(to, message);
  }

  function flush(): void {
    const pendingAppend = delayedAppend;
    delayedAppend = null;
    clearTimeout(timer);
    if (pendingAppend !== null) sendNow(pendingAppend);
  }

  function onDelayExpired(): void {
    backoffCount = Math.min(immediateSendsMax, 2 * backoffCount + 1);
    backoffRemaining = backoffCount;
    flush();
  }

  function sendAppend(append: Append): void {
    const isAnnouncement = delayedAppend === null && isCommitOnly(append, lastSent);
    if (isAnnouncement && backoffRemaining === 0) {
      delayedAppend = append;
      timer = setTimeout(onDelayExpired, delayMs);
      return;
    }
    if (isAnnouncement) backoffRemaining -= 1;
    if (delayedAppend !== null && replaces(append, delayedAppend)) {
      delayedAppend = null;
      backoffCount = 0;
    }
    flush();
    sendNow(append);
  }

  function sendAck(ack: Ack): void {
    const nowMs = now();
    if (nowMs - lastAckMs < sameAckMs && isSameAck(ack, lastSent)) return;
    lastAckMs = nowMs;
    sendNow(ack);
  }

  return {
    to,
    flush,
    send(message) {
      if (message.kind === "append") return sendAppend(message);
      flush();
      return message.kind === "ack" ? sendAck(message) : sendNow(message);
    },
  };
}

function isCommitOnly(append: Append, previousMessage: Message | null): boolean {
  return (
    previousMessage?.kind === "append" &&
    append.entries.length === 0 &&
    append.commitIndex > previousMessage.commitIndex &&
    append.term === previousMessage.term &&
    append.round === previousMessage.round &&
    append.active === previousMessage.active
  );
}

function replaces(append: Append, delayedAppend: Append): boolean {
  return (
    append.entries.length > 0 &&
    append.term === delayedAppend.term &&
    append.previous.hash === delayedAppend.previous.hash &&
    append.commitIndex >= delayedAppend.commitIndex
  );
}

function isSameAck(ack: Ack, previousMessage: Message | null): boolean {
  return (
    previousMessage?.kind === "ack" &&
    ack.term === previousMessage.term &&
    ack.round === previousMessage.round &&
    ack.status === previousMessage.status &&
    ack.matchIndex === previousMessage.matchIndex &&
    ack.matchHash === previousMessage.matchHash
  );
}
