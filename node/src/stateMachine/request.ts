/**
 * A client's request to a service, as it is sent to the leader.
 *
 * Layout: version 2 (1 byte); the caller's name in UTF-8, the service's name and the idempotency key, each after its
 * length (2 bytes, 0 for none); the rest is the command in the service's own encoding. Version 3 has a `Forwarding` after
 * its first byte: the id (16 bytes) and the term (6). In place of the caller's name, a visitor has the byte 255, which no
 * UTF-8 contains, and then its JSON.
 */
import { createBlockAllocator } from "../consensus/state/allocate.ts";
import { type Term, term } from "../consensus/state/ids.ts";
import { type Bytes, toBytes } from "../store/bytes.ts";
import {
  decodeLatin1,
  reader,
  readNumber,
  scratchWriter,
  writeCharacters,
  writeNumber,
  writtenSoFar,
} from "../store/codec.ts";
import { fromUtf8, toUtf8 } from "../store/utf8.ts";
import { saltBytes } from "../store/writes.ts";

export type Request = {
  /** The user whose permissions count. The member that received the request has authenticated the name. */
  readonly caller: string | null;
  /** Set only without a `caller`. The member that received the request has checked the session's signature. */
  readonly visitor?: Visitor | undefined;
  readonly service: string;
  readonly idempotencyKey: string | null;
  /** One character per byte. */
  readonly command: string;
  /** Set by `decodeRequest`, on the leader. */
  readonly forwarding?: Forwarding | undefined;
};

/** Somebody who has signed in from a web page. To the store, a visitor is an anonymous caller. */
export type Visitor = {
  /** 0x-hex in lower case. */
  readonly address: string;
  /** The `index` of the cluster's last command before the sign-in. */
  readonly index: number;
  /** The cluster time at which the session expires. */
  readonly endsMs: number;
};

export const visitorMark = "\xff";

/** Lets the follower that forwards a request find its outcome in the log (forwardedWrites.ts). */
export type Forwarding = {
  /** Random, and new for each attempt. It is as long and as secret as a salt. */
  readonly id: Bytes;
  /** The only term in which the request may be executed. */
  readonly term: Term;
};

/** Requests from other members arrive encoded. Requests from the leader's own clients need no encoding. */
export type RequestOrBytes = Uint8Array | Request;

/** Approximate size in memory. */
export function requestSize(request: RequestOrBytes): number {
  return request instanceof Uint8Array ? request.length : request.command.length;
}

const layoutVersion = 2;
const forwardedLayoutVersion = 3;
const allocateRequest = createBlockAllocator();

/** Expects printable ASCII within the lengths above, which was checked when the request came in. */
export function encodeRequest(request: Request, forwarding?: Forwarding): Uint8Array {
  const { caller, visitor, service, idempotencyKey, command } = request;
  const sender = visitor ? visitorMark + toUtf8(JSON.stringify(visitor)) : toUtf8(caller ?? "");
  const output = scratchWriter();
  writeNumber(output, forwarding === undefined ? layoutVersion : forwardedLayoutVersion, 1);
  if (forwarding !== undefined) {
    writeCharacters(output, forwarding.id);
    writeNumber(output, forwarding.term, 6);
  }
  for (const text of [sender, service, idempotencyKey ?? ""]) {
    writeNumber(output, text.length, 2);
    writeCharacters(output, text);
  }
  writeCharacters(output, command);
  const bytes = allocateRequest(output.length);
  bytes.set(writtenSoFar(output));
  return bytes;
}

/** @returns null when the bytes are not a request */
export function decodeRequest(bytes: Uint8Array): Request | null {
  const input = reader(bytes);
  const version = readNumber(input, 1);
  const isForwarded = version === forwardedLayoutVersion;
  if (version !== layoutVersion && !isForwarded) return null;
  const forwarding = isForwarded
    ? { id: toBytes(readCharacters(saltBytes)), term: term(readNumber(input, 6)) }
    : undefined;
  const sender = readPrefixedText();
  const visitor = sender.startsWith(visitorMark) ? parseVisitor(sender.slice(1)) : undefined;
  const caller = visitor ? "" : fromUtf8(sender);
  const [service, key] = [readPrefixedText(), readPrefixedText()];
  if (input.failed || caller === null || !isPrintable(service) || !isPrintable(key)) return null;
  return {
    caller: caller === "" ? null : caller,
    visitor,
    service,
    idempotencyKey: key === "" ? null : key,
    command: decodeLatin1(bytes, input.offset, bytes.length),
    forwarding,
  };

  function readPrefixedText(): string {
    return readCharacters(readNumber(input, 2));
  }

  function readCharacters(count: number): string {
    const end = input.offset + count;
    if (end > bytes.length) input.failed = true;
    const text = decodeLatin1(bytes, input.offset, Math.min(end, bytes.length));
    input.offset = end;
    return text;
  }
}

function parseVisitor(text: string): Visitor | undefined {
  try {
    return JSON.parse(fromUtf8(text) ?? "") as Visitor;
  } catch {
    return undefined;
  }
}

/** 1 to 255 characters of printable ASCII. */
export function isIdempotencyKey(text: string): boolean {
  return text.length >= 1 && text.length <= 255 && isPrintable(text);
}

function isPrintable(text: string): boolean {
  return /^[ -~]*$/.test(text);
}
