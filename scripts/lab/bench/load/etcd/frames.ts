/**
 * The subset of HTTP/2 framing that a gRPC client needs if all its requests have the same headers. The benchmark
 * measures the server, so the client does minimal work, and the same work for every server.
 *
 * @see RFC 9113 §4.1 (frames), RFC 7541 §6 (headers)
 */
const frameHeaderBytes = 9;
/** Length of the prefix of each gRPC message: a flag and the message's length. */
export const prefixBytes = 5;
export const types = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
};
export const flags = { ack: 0x1, endStream: 0x1, endHeaders: 0x4 } as const;
const windowMax = 2 ** 31 - 1;
export const initialWindow = 65_535;
const settingInitialWindow = 4;

export type Frame = {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
};

export function frame(type: number, flagBits: number, stream: number, payload: Uint8Array): Buffer {
  return Buffer.concat([frameHeader(type, flagBits, stream, payload.length), payload]);
}

export function frameHeader(
  type: number,
  flagBits: number,
  stream: number,
  length: number,
): Buffer {
  const bytes = Buffer.allocUnsafe(frameHeaderBytes);
  bytes.writeUIntBE(length, 0, 3);
  bytes[3] = type;
  bytes[4] = flagBits;
  bytes.writeUInt32BE(stream, 5);
  return bytes;
}

/**
 * The client's connection preface. It sets the flow-control windows to their maximum, so that they do not slow the
 * server down.
 */
export function encodePreface(): Buffer {
  const settings = Buffer.alloc(6);
  settings.writeUInt16BE(settingInitialWindow, 0);
  settings.writeUInt32BE(windowMax, 2);
  return Buffer.concat([
    Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
    frame(types.settings, 0, 0, settings),
    windowUpdate(windowMax - initialWindow),
  ]);
}

/** Encodes a frame that lets the server send `bytes` more bytes on the connection. */
export function windowUpdate(bytes: number): Buffer {
  const increment = Buffer.alloc(4);
  increment.writeUInt32BE(bytes);
  return frame(types.windowUpdate, 0, 0, increment);
}

/** @returns the acknowledgement that this frame requires, or null if it requires none */
export function replyTo({ type, flags: bits, payload }: Frame): Buffer | null {
  if ((bits & flags.ack) !== 0) return null;
  if (type === types.settings) return frame(types.settings, flags.ack, 0, Buffer.alloc(0));
  return type === types.ping ? frame(types.ping, flags.ack, 0, payload) : null;
}

/** @returns null if these settings leave the streams' initial window as it is */
export function parseInitialWindow(settings: Buffer): number | null {
  for (let offset = 0; offset < settings.length; offset += 6) {
    if (settings.readUInt16BE(offset) === settingInitialWindow)
      return settings.readUInt32BE(offset + 2);
  }
  return null;
}

export function endsStream({ type, flags: bits }: Frame): boolean {
  if (type === types.reset) return true;
  return (type === types.data || type === types.headers) && (bits & flags.endStream) !== 0;
}

/** The request headers of one connection: `first` fills the server's HPACK table, and `later` refers to its entries. */
export type RequestHeaders = { readonly first: Buffer; readonly later: Buffer };

/** @param url its password, if it has one, is sent as the token */
export function encodeRequestHeaders(url: URL, path: string): RequestHeaders {
  const token =
    url.password === ""
      ? []
      : [Buffer.from([0x40]), encodeString("token"), encodeString(url.password)];
  const scheme = url.protocol === "https:" ? 0x87 : 0x86;
  const first = Buffer.concat([
    Buffer.from([0x83, scheme, 0x44]),
    encodeString(path),
    Buffer.from([0x41]),
    encodeString(url.host),
    Buffer.from([0x5f]),
    encodeString("application/grpc"),
    Buffer.from([0x40]),
    encodeString("te"),
    encodeString("trailers"),
    ...token,
  ]);
  // The HPACK dynamic table starts at index 62, newest entry first: the token, te, content-type, authority, path.
  const indexes = [0xc2, 0xc1, 0xc0, 0xbf, 0xbe].slice(token.length === 0 ? 1 : 0);
  const later = Buffer.from([0x83, scheme, ...indexes]);
  const toHeadersFrame = (block: Buffer) => frame(types.headers, flags.endHeaders, 0, block);
  return { first: toHeadersFrame(first), later: toHeadersFrame(later) };
}

/** Encodes a header's name or value, of at most 254 ASCII characters. A length of 127 or more takes a second byte. */
function encodeString(value: string): Buffer {
  const length = value.length < 127 ? [value.length] : [127, value.length - 127];
  return Buffer.from([...length, ...Buffer.from(value)]);
}

/** A gRPC message as it is sent: a flag, its length and its bytes. */
export function withPrefix(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** @returns the headers frame `head`, followed by a data frame with the body, both for this stream */
export function encodeRequest(
  stream: number,
  head: Buffer,
  body: Buffer,
  flagBits: number,
): Buffer {
  const bytes = Buffer.allocUnsafe(head.length + frameHeaderBytes + body.length);
  bytes.set(head);
  bytes.writeUInt32BE(stream, 5);
  bytes.writeUIntBE(body.length, head.length, 3);
  bytes[head.length + 3] = types.data;
  bytes[head.length + 4] = flagBits;
  bytes.writeUInt32BE(stream, head.length + 5);
  bytes.set(body, head.length + frameHeaderBytes);
  return bytes;
}

/** @returns a function that takes the next chunk of bytes */
export function createFrameReader(onFrame: (frame: Frame) => void): (bytes: Buffer) => void {
  let pending: Buffer = Buffer.alloc(0);
  return (bytes) => {
    pending = pending.length === 0 ? bytes : Buffer.concat([pending, bytes]);
    while (pending.length >= frameHeaderBytes) {
      const end = frameHeaderBytes + pending.readUIntBE(0, 3);
      if (pending.length < end) return;
      const [type = 0, flagBits = 0] = [pending[3], pending[4]];
      const stream = pending.readUInt32BE(5);
      const payload = pending.subarray(frameHeaderBytes, end);
      pending = pending.subarray(end);
      onFrame({ type, flags: flagBits, stream, payload });
    }
  };
}

/** @returns a function that takes the next chunk of response bytes, and emits each message without its prefix */
export function createMessageReader(onMessage: (message: Buffer) => void): (bytes: Buffer) => void {
  let pending: Buffer = Buffer.alloc(0);
  return (bytes) => {
    pending = pending.length === 0 ? bytes : Buffer.concat([pending, bytes]);
    while (pending.length >= prefixBytes) {
      const end = prefixBytes + pending.readUInt32BE(1);
      if (pending.length < end) return;
      const message = pending.subarray(prefixBytes, end);
      pending = pending.subarray(end);
      onMessage(message);
    }
  };
}
