/**
 * Converts between bytes and text with one character per byte, using Node.js's native functions. For 100 bytes this is
 * ten times as fast.
 */
import type { TextCodec } from "../../store/codec.ts";

type Latin1 = {
  latin1Slice(this: Uint8Array, start: number, end: number): string;
  latin1Write(this: Uint8Array, text: string, offset: number, length: number): number;
};

// Buffer's documented methods call these functions. The documented methods accept only Buffers, and creating a Buffer
// costs more than the conversion.
const { latin1Slice, latin1Write } = Buffer.prototype as unknown as Latin1;

export const longTexts: TextCodec = {
  read: (bytes, start, end) => latin1Slice.call(bytes, start, end),
  write: (bytes, offset, text) => void latin1Write.call(bytes, text, offset, text.length),
};
