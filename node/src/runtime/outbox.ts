/**
 * Sends the core's messages, except for two kinds that carry no new information. For a client that writes one key after the
 * other, this halves the messages between members.
 *
 * - An append that only announces a commit waits a moment, as the next entries would announce it too. If none come, the
 *   wait was in vain, and more and more of the following announcements leave at once.
 * - An ack that equals the one just sent is left out.
 *
 * Safety assumes nothing of this: the protocol tolerates delayed and lost messages.
 */
import type { Ack, Append, Message } from "../consensus/message.ts";
import type { Boot, MemberId } from "../consensus/state/ids.ts";

type Send = (to: Boot, message: Message) => void;

export type Outbox = {
  readonly send: Send;
  /** Sends what waits. */
  flush(): void;
};

/** The longest delay for a watch or a read at a follower. Node's timers can end up to 1 ms early. */
export const holdMs = 2;
/** Below the shortest time between heartbeats, each of which needs its ack. */
export const sameAckMs = 5;
/** Where waiting never pays, one announcement in so many still waits, to find out whether that has changed. */
export const unheldMax = 256;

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
  let last: Message | null = null;
  let lastAckMs = 0;
  let held: Append | null = null;
  let timer: NodeJS.Timeout | undefined;
  /** How many announcements leave at once after a wait in vain, and how many of these are still to come. */
  let unheld = 0;
  let unheldLeft = 0;

  function sendNow(message: Message): void {
    last = message;
    send(to, message);
  }

  function flush(): void {
    const waiting = held;
    held = null;
    clearTimeout(timer);
    if (waiting !== null) sendNow(waiting);
  }

  function onHoldExpired(): void {
    unheld = Math.min(unheldMax, 2 * unheld + 1);
    unheldLeft = unheld;
    flush();
  }

  function sendAppend(append: Append): void {
    const isAnnouncement = held === null && isCommitOnly(append, last);
    if (isAnnouncement && unheldLeft === 0) {
      held = append;
      timer = setTimeout(onHoldExpired, holdMs);
      return;
    }
    if (isAnnouncement) unheldLeft -= 1;
    if (held !== null && replaces(append, held)) {
      held = null;
      unheld = 0;
    }
    flush();
    sendNow(append);
  }

  function sendAck(ack: Ack): void {
    const nowMs = now();
    if (nowMs - lastAckMs < sameAckMs && isSameAck(ack, last)) return;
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

function isCommitOnly(append: Append, before: Message | null): boolean {
  return (
    before?.kind === "append" &&
    append.entries.length === 0 &&
    append.commitIndex > before.commitIndex &&
    append.term === before.term &&
    append.round === before.round &&
    append.active === before.active
  );
}

function replaces(append: Append, held: Append): boolean {
  return (
    append.entries.length > 0 &&
    append.term === held.term &&
    append.previous.hash === held.previous.hash &&
    append.commitIndex >= held.commitIndex
  );
}

function isSameAck(ack: Ack, before: Message | null): boolean {
  return (
    before?.kind === "ack" &&
    ack.term === before.term &&
    ack.round === before.round &&
    ack.status === before.status &&
    ack.matchIndex === before.matchIndex &&
    ack.matchHash === before.matchHash
  );
}
