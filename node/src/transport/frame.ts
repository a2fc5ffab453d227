/**
 * Frames: how messages are laid out in the stream.
 *
 *     u32  bytes that follow
 *     u16  bytes of the header
 *     ...  header: JSON, or the binary form in compactHeader.ts
 *     u32  bytes of an attachment, then the attachment; repeated to the end of the frame
 *
 * Integers are big-endian. Headers are small and typed; attachments carry whatever may be large.
 */
import { markFreeable } from "../consensus/state/freeable.ts";
import {
  type CompactHeader,
  compactHeaderBytes,
  readCompactHeader,
  writeCompactHeader,
} from "./compactHeader.ts";
import { type Rejection, rejection } from "./rejection.ts";

const headerBytesMax = 0xffff;
const headerOffset = 6;

/** @throws RangeError if the header exceeds 65,535 bytes: put large data into attachments */
export function writeFrame(header: string, attachments: readonly Uint8Array[]): Uint8Array {
  const headerBytes = Buffer.byteLength(header);
  if (headerBytes > headerBytesMax) {
    throw new RangeError(`a frame header of ${headerBytes} bytes, at most ${headerBytesMax} fit`);
  }
  const frame = layOutFrame(headerBytes, attachments);
  frame.write(header, headerOffset);
  return frame;
}

export function writeCompactFrame(
  header: CompactHeader,
  attachments: readonly Uint8Array[],
): Uint8Array {
  const frame = layOutFrame(compactHeaderBytes(header), attachments);
  writeCompactHeader(header, frame, headerOffset);
  return frame;
}

/** Writes the whole frame except for the header, which the caller must fill in. */
function layOutFrame(headerBytes: number, attachments: readonly Uint8Array[]): Buffer {
  let bytes = headerOffset + headerBytes;
  for (const { length } of attachments) bytes += 4 + length;

  const frame = Buffer.allocUnsafe(bytes);
  frame.writeUInt32BE(bytes - 4, 0);
  frame.writeUInt16BE(headerBytes, 4);
  let position = headerOffset + headerBytes;
  for (const attachment of attachments) {
    position = frame.writeUInt32BE(attachment.length, position);
    frame.set(attachment, position);
    position += attachment.length;
  }
  return frame;
}

export type FrameReader = {
  /** Takes the next bytes of the stream. `onFrame` gets each whole frame, without its length. */
  push(chunk: Uint8Array): Rejection | null;
  /** Allows longer frames from now on. */
  setBytesMax(bytesMax: number): void;
};

/**
 * Each byte is copied at most once: frames that arrive whole are views of their chunk. A frame that
 * is too long is refused before memory is allocated for it.
 */
export function createFrameReader(
  initialBytesMax: number,
  onFrame: (body: Uint8Array) => Rejection | null,
): FrameReader {
  let bytesMax = initialBytesMax;
  const prefix = Buffer.alloc(4);
  let prefixFilled = 0;
  /** The unfinished frame, and how much of it has arrived. */
  let partial: Uint8Array | null = null;
  let partialFilled = 0;

  function push(chunk: Uint8Array): Rejection | null {
    let position = 0;
    while (position < chunk.length) {
      if (partial === null) {
        for (; prefixFilled < 4 && position < chunk.length; position += 1) {
          prefix[prefixFilled] = chunk[position] ?? 0;
          prefixFilled += 1;
        }
        if (prefixFilled < 4) return null;
        prefixFilled = 0;
        const length = prefix.readUInt32BE();
        if (length > bytesMax) {
          return rejection(
            "oversized",
            `a frame of ${length} bytes, at most ${bytesMax} are allowed`,
          );
        }
        if (length <= chunk.length - position) {
          const rejected = onFrame(chunk.subarray(position, position + length));
          if (rejected !== null) return rejected;
          position += length;
          continue;
        }
        partial = markFreeable(Buffer.allocUnsafeSlow(length));
        partialFilled = 0;
      }
      const copiedBytes = Math.min(partial.length - partialFilled, chunk.length - position);
      partial.set(chunk.subarray(position, position + copiedBytes), partialFilled);
      partialFilled += copiedBytes;
      position += copiedBytes;
      if (partialFilled < partial.length) return null;
      const body = partial;
      partial = null;
      const rejected = onFrame(body);
      if (rejected !== null) return rejected;
    }
    return null;
  }

  return {
    push,
    setBytesMax: (next) => {
      bytesMax = next;
    },
  };
}

/** A compact header is already validated, whereas a JSON header is not. */
export type FrameParts = { readonly attachments: Attachments } & (
  | { readonly isCompact: true; readonly header: CompactHeader }
  | { readonly isCompact: false; readonly header: unknown }
);
/**
 * Attachments are read one at a time, so that a frame with a million empty attachments costs nothing before it is
 * refused.
 */
export type Attachments = {
  /** `null` if there is no further attachment, or if the attachment claims more bytes than the frame has. */
  next(): Uint8Array | null;
  /** True once every byte of the frame was read. */
  isExhausted(): boolean;
};

/** Splits a frame, without its length, into header and attachments. */
export function splitFrame(body: Uint8Array): FrameParts | Rejection {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
  if (bytes.length < 2) return rejection("garbage", "a frame shorter than its header length");
  const headerEnd = 2 + bytes.readUInt16BE(0);
  if (headerEnd > bytes.length) return rejection("garbage", "a header longer than its frame");
  const attachments = createAttachmentReader(bytes, headerEnd);
  const compact = readCompactHeader(bytes, 2, headerEnd);
  if (compact !== null) return { isCompact: true, header: compact, attachments };
  try {
    const header: unknown = JSON.parse(bytes.toString("utf8", 2, headerEnd));
    return { isCompact: false, header, attachments };
  } catch {
    return rejection("garbage", "a header that is not JSON");
  }
}

function createAttachmentReader(bytes: Buffer, start: number): Attachments {
  let position = start;
  return {
    next: () => {
      if (bytes.length - position < 4) return null;
      const length = bytes.readUInt32BE(position);
      if (length > bytes.length - position - 4) return null;
      const offset = bytes.byteOffset + position + 4;
      position += 4 + length;
      // A plain view, because a Buffer's `slice` does not copy, which would surprise callers.
      return new Uint8Array(bytes.buffer, offset, length);
    },
    isExhausted: () => position === bytes.length,
  };
}
