/**
 * Revisions add fields to the messages of one protocol version, so that members can be upgraded one by one.
 *
 * A member closes a channel on any unknown field or version, even in a hello. But it accepts JSON that ends in
 * whitespace. So a hello's header ends in one space for each revision, and a peer is sent only the fields that it
 * knows.
 *
 * Revision 1 of version 6 adds `damageId` and `superseded`. Revision 2 adds compact headers (compactHeader.ts), and
 * `confirmedTerm` in a request for a read index. Revision 3 adds `cannotPay` in a report, and the message
 * `elections`. Revision 4 adds `rosterHash`, `changingSlots` and `excused` in a report, and `isOutvoted` in `elections`.
 * Revision 5 adds `silent` and `suspended` in a report, and `stillAbsent` in a promise.
 */
import type { Message } from "../consensus/message.ts";

export const newestRevision = 5;
export const compactRevision = 2;
const space = 0x20;

export const revisionSuffix = " ".repeat(newestRevision);

/** @param hello a valid hello frame, without its length */
export function readRevision(hello: Uint8Array): number {
  const bytes = Buffer.from(hello.buffer, hello.byteOffset, hello.byteLength);
  const header = bytes.subarray(2, 2 + bytes.readUInt16BE(0));
  return header.length - 1 - header.findLastIndex((byte) => byte !== space);
}

/** False if a peer of this revision would close the channel on a message of this kind. */
export function isKnownInRevision({ kind }: Message, revision: number): boolean {
  return kind !== "elections" || revision >= 3;
}

/** The message without the fields that a peer of this revision would refuse. */
export function forRevision(message: Message, revision: number): Message {
  if (revision >= 5) return message;
  const upToFourth = withoutRevision5(message);
  if (revision >= 4) return upToFourth;
  const upToThird = withoutRevision4(upToFourth);
  if (revision >= 3) return upToThird;
  const upToSecond = withoutRevision3(upToThird);
  return revision >= 1 ? upToSecond : withoutRevision1(upToSecond);
}

function withoutRevision5(message: Message): Message {
  if (message.kind === "promise") {
    const { stillAbsent: _, ...supportedFields } = message;
    return supportedFields;
  }
  if (message.kind !== "report") return message;
  const { silent: _, suspended: __, ...supportedFields } = message;
  return supportedFields;
}

function withoutRevision4(message: Message): Message {
  if (message.kind === "elections") {
    const { isOutvoted: _, ...supportedFields } = message;
    return supportedFields;
  }
  if (message.kind !== "report") return message;
  const { rosterHash: _, changingSlots: __, excused: ___, ...supportedFields } = message;
  return supportedFields;
}

function withoutRevision3(message: Message): Message {
  if (message.kind !== "report") return message;
  const { cannotPay: _, ...supportedFields } = message;
  return supportedFields;
}

function withoutRevision1(message: Message): Message {
  if (message.kind === "report" || message.kind === "promise") {
    const { damageId: _, superseded: __, ...supportedFields } = message;
    return supportedFields;
  }
  if (message.kind !== "snapshot-chunk") return message;
  const { superseded: _, ...membership } = message.membership;
  return { ...message, membership };
}
