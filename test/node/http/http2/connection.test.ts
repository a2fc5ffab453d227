/** An HTTP/2 server for gRPC, with Node's own client and with clients that break the rules. */
import { once } from "node:events";
import {
  type ClientHttp2Session,
  connect,
  constants,
  type SecureClientSessionOptions,
} from "node:http2";
import { createServer, connect as dial, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { type Connection, openConnection } from "../../../../node/src/http/http2/connection.ts";
import {
  codes,
  createFrameReader,
  encodeFrame,
  encodeFrameHead,
  type Frame,
  flags,
  types,
} from "../../../../node/src/http/http2/frames.ts";
import { findHeader, type Headers, literal } from "../../../../node/src/http/http2/hpack.ts";
import { streamsMax } from "../../../../node/src/http/http2/receive.ts";
import {
  finish,
  listen,
  reply,
  type Stream,
  send,
} from "../../../../node/src/http/http2/stream.ts";
import { patienceMs } from "../../../support/patience.ts";
import { listenLocally } from "../../../support/servers.ts";
import { holdTimeouts } from "../../../support/timeouts.ts";

const head = literal(":status", "200");

const echo = (stream: Stream): void => {
  const pieces: Buffer[] = [];
  listen(stream, {
    data: (piece) => void pieces.push(Buffer.from(piece)),
    end() {
      reply(stream, head, { isLast: false });
      send(stream, Buffer.concat(pieces));
      finish(stream, literal("grpc-status", "0"));
    },
    drain: () => undefined,
  });
};
type Handler = (stream: Stream, headers: Headers) => void;
const silent: Handler = () => undefined;

async function serve(handler: Handler, idleMs = patienceMs, handshakeTimeoutMs = patienceMs) {
  const connections: Connection[] = [];
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    const connection = openConnection(socket, {
      accept: (calls) => {
        for (const { stream, headers } of calls) handler(stream, headers);
      },
      handshakeTimeoutMs,
      idleMs,
    });
    connections.push(connection);
  });
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  return { port: await listenLocally(server), connections, sockets };
}

function open(port: number, options: SecureClientSessionOptions = {}): ClientHttp2Session {
  const session = connect(`http://127.0.0.1:${port}`, options);
  session.on("error", () => undefined);
  onTestFinished(() => session.destroy());
  return session;
}

async function callEcho(session: ClientHttp2Session, body: Buffer, headers = {}) {
  const stream = session.request({ ":method": "POST", ":path": "/echo", ...headers });
  const pieces: Buffer[] = [];
  let status: unknown = null;
  stream.on("data", (piece: Buffer) => pieces.push(piece));
  stream.on("trailers", (trailers) => {
    status = trailers["grpc-status"];
  });
  stream.end(body);
  await once(stream, "close");
  return { status, body: Buffer.concat(pieces) };
}

test.each([
  ["with default settings", {}],
  ["with padding", { paddingStrategy: constants.PADDING_STRATEGY_MAX }],
  ["with small flow-control windows", { settings: { initialWindowSize: 1_000 } }],
])("many concurrent calls get whole responses: %s", async (_how, options) => {
  const { port } = await serve(echo);
  const session = open(port, options);
  const bodies = [0, 1, 16_384, 70_000, 300_000].map((length) =>
    Buffer.alloc(length, length % 251),
  );
  const responses = await Promise.all(bodies.map((body) => callEcho(session, body)));
  expect(responses.map(({ status }) => status)).toEqual(bodies.map(() => "0"));
  for (const [at, answer] of responses.entries())
    expect(answer.body.equals(bodies[at] ?? head)).toBe(true);
});

test("every character that is valid in a header is decoded", async () => {
  const seen: unknown[] = [];
  const { port } = await serve((stream, headers) => {
    seen.push(findHeader(headers, "x"));
    echo(stream);
  });
  const session = open(port);
  const all = String.fromCharCode(...Array.from({ length: 95 }, (_, at) => at + 32)).trim();
  // The Huffman code of these is shorter, so the client uses it.
  const texts = [all, "aeiost012".repeat(9), "%-./3456789=A_bdfghlmnpru".repeat(3)];
  for (const x of texts) await callEcho(session, head, { x });
  expect(seen).toEqual(texts);
});

test.each([0, 1_024])(
  "a client may limit its HPACK header table to %i bytes",
  async (headerTableSize) => {
    const { port } = await serve(echo);
    const session = open(port, { settings: { headerTableSize } });
    for (const body of [head, head]) expect((await callEcho(session, body)).status).toBe("0");
    session.settings({ headerTableSize: 100 });
    await once(session, "localSettings");
    expect((await callEcho(session, head)).status).toBe("0");
  },
);

test("too many headers reset only that stream, and the limit is in the server's SETTINGS frame", async () => {
  const { port } = await serve(echo);
  const session = open(port);
  const [settings] = await once(session, "remoteSettings");
  expect(settings.maxHeaderListSize).toBe(16_384);
  const slow = session.request({ ":method": "POST", ":path": "/echo" });
  const large = session.request({ ":method": "POST", ":path": "/echo", x: "x".repeat(20_000) });
  large.on("error", () => undefined);
  await new Promise((resolve) => large.on("close", resolve));
  expect(large.rstCode).toBe(codes.enhanceYourCalm);
  slow.end(head);
  const [headers] = await once(slow, "response");
  expect(headers[":status"]).toBe(200);
});

test("several calls together may send more than one stream's flow-control window", async () => {
  const streams: Stream[] = [];
  const { port } = await serve((stream) => void streams.push(stream));
  const session = open(port);
  const body = Buffer.alloc(100_000, 7);
  const pending = [1, 2, 3, 4, 5].map(() => callEcho(session, body));
  const receivedBytes = () => streams.reduce((sum, { credit }) => sum + credit.received, 0);
  await expect.poll(receivedBytes).toBe(262_144);
  for (const stream of streams) echo(stream);
  for (const answer of await Promise.all(pending)) expect(answer.body.equals(body)).toBe(true);
});

test("data that arrives before there is a listener is buffered, up to the flow-control window", async () => {
  const streams: Stream[] = [];
  const { port } = await serve((stream) => void streams.push(stream));
  const body = Buffer.alloc(200_000, 7);
  const pending = callEcho(open(port), body);
  await expect.poll(() => streams[0]?.credit.received).toBe(65_535);
  for (const stream of streams) echo(stream);
  expect((await pending).body.equals(body)).toBe(true);
});

test("a graceful close accepts no further calls, and closes after the last one", async () => {
  const streams: Stream[] = [];
  const { port, connections } = await serve((stream) => void streams.push(stream));
  const session = open(port);
  const pending = callEcho(session, head);
  await expect.poll(() => streams).toHaveLength(1);
  const goAway = once(session, "goaway");
  connections[0]?.closeGracefully();
  expect((await goAway)[0]).toBe(codes.none);
  for (const stream of streams) echo(stream);
  expect((await pending).status).toBe("0");
  if (!session.destroyed) await once(session, "close");
});

test("an idle connection closes after a timeout, but not during a call", async () => {
  holdTimeouts();
  const idleMs = 300;
  const { port } = await serve((stream) => {
    vi.advanceTimersByTime(2 * idleMs);
    echo(stream);
  }, idleMs);
  const session = open(port);
  expect((await callEcho(session, head)).status).toBe("0");
  vi.advanceTimersByTime(idleMs);
  if (!session.destroyed) await once(session, "close");
});

test("a client that does not complete the preface and settings in time is disconnected", async () => {
  const { port } = await serve(silent, patienceMs, 20);
  expect(goAwayCode(await sendFrames(port, [preface.subarray(0, 10)]))).toBe(codes.none);
  expect(goAwayCode(await sendFrames(port, [preface]))).toBe(codes.none);
});

const preface = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const prefaceAndSettings = Buffer.concat([preface, encodeFrameHead(types.settings, 0, 0, 0)]);
const frame = (type: number, bits: number, stream: number, payload: Uint8Array = Buffer.alloc(0)) =>
  Buffer.concat([encodeFrameHead(type, bits, stream, payload.length), payload]);
const request = literal(":path", "/x");
const headersFrame = (id: number, bits = 0) =>
  frame(types.headers, flags.endHeaders + bits, id, request);

/** Sends all of `outgoing`. Returns the frames received until the connection ends or `until` returns true. */
async function sendFrames(
  port: number,
  outgoing: readonly Buffer[],
  until = (_: readonly Frame[]) => false,
) {
  const socket = dial({ port, host: "127.0.0.1" });
  const frames: Frame[] = [];
  const read = createFrameReader((each) =>
    frames.push({ ...each, payload: Buffer.from(each.payload) }),
  );
  socket.on("error", () => undefined);
  const ended = new Promise<void>((resolve) => {
    socket.on("close", () => resolve());
    socket.on("data", (bytes: Buffer) => {
      read(bytes);
      if (until(frames)) resolve();
    });
  });
  socket.write(Buffer.concat(outgoing));
  await ended;
  socket.destroy();
  return frames;
}

const goAwayCode = (frames: readonly Frame[]) =>
  frames.find(({ type }) => type === types.goAway)?.payload.readUInt32BE(4);

test.each<[string, readonly Buffer[], number]>([
  ["no preface", [Buffer.from("PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n")], codes.protocol],
  ["HEADERS before SETTINGS", [preface, headersFrame(1)], codes.protocol],
  [
    "a frame that is too large",
    [prefaceAndSettings, encodeFrameHead(types.data, 0, 1, 16_385)],
    codes.frameSize,
  ],
  ["an even stream id", [prefaceAndSettings, headersFrame(2)], codes.protocol],
  ["DATA on an idle stream", [prefaceAndSettings, frame(types.data, 0, 1, head)], codes.protocol],
  [
    "RST_STREAM on an idle stream",
    [prefaceAndSettings, encodeFrame(types.reset, 1, 8)],
    codes.protocol,
  ],
  [
    "DATA after END_STREAM",
    [prefaceAndSettings, headersFrame(1, flags.endStream), frame(types.data, 0, 1, head)],
    codes.streamClosed,
  ],
  [
    "a second HEADERS frame in the middle of a request",
    [prefaceAndSettings, headersFrame(1), headersFrame(1)],
    codes.protocol,
  ],
  [
    "another frame inside a header block",
    [
      prefaceAndSettings,
      frame(types.headers, 0, 1, request),
      frame(types.ping, 0, 0, Buffer.alloc(8)),
    ],
    codes.protocol,
  ],
  [
    "another stream's CONTINUATION inside a header block",
    [prefaceAndSettings, frame(types.headers, 0, 1), frame(types.continuation, 4, 3)],
    codes.protocol,
  ],
  [
    "CONTINUATION without HEADERS",
    [prefaceAndSettings, frame(types.continuation, 4, 1, request)],
    codes.protocol,
  ],
  [
    "a header block that is not valid HPACK",
    [prefaceAndSettings, frame(types.headers, 4, 1, Buffer.from([0xbe]))],
    codes.compression,
  ],
  [
    "endless CONTINUATION frames",
    [
      prefaceAndSettings,
      frame(types.headers, 0, 1),
      ...Array<Buffer>(400).fill(frame(types.continuation, 0, 1)),
    ],
    codes.enhanceYourCalm,
  ],
  [
    "padding that is longer than the frame",
    [prefaceAndSettings, headersFrame(1), frame(types.data, flags.padded, 1, Buffer.from([9, 1]))],
    codes.protocol,
  ],
  [
    "DATA beyond the flow-control window",
    [
      prefaceAndSettings,
      headersFrame(1),
      ...Array<Buffer>(5).fill(frame(types.data, 0, 1, Buffer.alloc(16_384))),
    ],
    codes.flowControl,
  ],
  [
    "a WINDOW_UPDATE of 0",
    [prefaceAndSettings, encodeFrame(types.windowUpdate, 0, 0)],
    codes.protocol,
  ],
  [
    "a WINDOW_UPDATE that overflows the window",
    [prefaceAndSettings, encodeFrame(types.windowUpdate, 0, 2 ** 31 - 1)],
    codes.flowControl,
  ],
  [
    "a PING of the wrong length",
    [prefaceAndSettings, frame(types.ping, 0, 0, head)],
    codes.frameSize,
  ],
  [
    "SETTINGS on a stream other than 0",
    [prefaceAndSettings, frame(types.settings, 0, 1)],
    codes.protocol,
  ],
  [
    "a truncated SETTINGS frame",
    [prefaceAndSettings, frame(types.settings, 0, 0, Buffer.alloc(5))],
    codes.frameSize,
  ],
  [
    "a SETTINGS acknowledgement with a payload",
    [prefaceAndSettings, frame(types.settings, flags.ack, 0, Buffer.alloc(6))],
    codes.frameSize,
  ],
  [
    "an invalid SETTINGS_ENABLE_PUSH",
    [frame(types.settings, 0, 0, Buffer.of(0, 2, 0, 0, 0, 2))],
    codes.protocol,
  ],
  [
    "a SETTINGS_MAX_FRAME_SIZE below the minimum",
    [frame(types.settings, 0, 0, Buffer.of(0, 5, 0, 0, 0, 9))],
    codes.protocol,
  ],
  [
    "a stream id below the previous one",
    [prefaceAndSettings, headersFrame(5), headersFrame(3)],
    codes.protocol,
  ],
  [
    "PRIORITY on stream 0",
    [prefaceAndSettings, frame(types.priority, 0, 0, Buffer.alloc(5))],
    codes.protocol,
  ],
  [
    "a PRIORITY frame of the wrong length",
    [prefaceAndSettings, frame(types.priority, 0, 1)],
    codes.frameSize,
  ],
  [
    "GOAWAY on a stream other than 0",
    [prefaceAndSettings, encodeFrame(types.goAway, 1, 0, 0)],
    codes.protocol,
  ],
  [
    "a truncated GOAWAY frame",
    [prefaceAndSettings, encodeFrame(types.goAway, 0, 0)],
    codes.frameSize,
  ],
  [
    "PUSH_PROMISE from a client",
    [prefaceAndSettings, frame(types.pushPromise, 4, 1, request)],
    codes.protocol,
  ],
  [
    "a flood of streams that are reset immediately",
    [
      prefaceAndSettings,
      ...Array.from({ length: 1_200 }, (_, at) => [
        headersFrame(2 * at + 1),
        encodeFrame(types.reset, 2 * at + 1, 8),
      ]).flat(),
    ],
    codes.enhanceYourCalm,
  ],
])("a protocol violation closes the connection with GOAWAY: %s", async (_what, outgoing, code) => {
  const { port } = await serve(silent);
  expect(goAwayCode(await sendFrames(port, outgoing))).toBe(code);
});

test("calls beyond the concurrency limit are refused, and may be retried", async () => {
  const started: Stream[] = [];
  const { port } = await serve((stream) => void started.push(stream));
  const outgoing = Array.from({ length: streamsMax + 2 }, (_, at) => headersFrame(2 * at + 1));
  const isReset = ({ type }: Frame) => type === types.reset;
  const frames = await sendFrames(
    port,
    [prefaceAndSettings, ...outgoing],
    (all) => all.filter(isReset).length === 2,
  );
  expect(started).toHaveLength(streamsMax);
  expect(
    frames.filter(isReset).map(({ stream, payload }) => [stream, payload.readUInt32BE(0)]),
  ).toEqual([
    [2 * streamsMax + 1, codes.refused],
    [2 * streamsMax + 3, codes.refused],
  ]);
});

test("cancelled calls release their share of the connection's flow-control window", async () => {
  const { port } = await serve(echo);
  const kibibyte = Buffer.alloc(1_024);
  const outgoing = Array.from({ length: 400 }, (_, at) => [
    headersFrame(2 * at + 1),
    frame(types.data, 0, 2 * at + 1, kibibyte),
    encodeFrame(types.reset, 2 * at + 1, 8),
  ]).flat();
  const last = [headersFrame(801), frame(types.data, flags.endStream, 801, kibibyte)];
  const isResponse = ({ type, stream }: Frame) => type === types.data && stream === 801;
  const frames = await sendFrames(port, [prefaceAndSettings, ...outgoing, ...last], (all) =>
    all.some(isResponse),
  );
  expect(frames.find(isResponse)?.payload).toHaveLength(1_024);
});

test("unknown and obsolete frames are ignored", async () => {
  const { port } = await serve(echo);
  const odd = [
    frame(99, 255, 7, head),
    frame(types.priority, 0, 3, Buffer.alloc(5)),
    encodeFrame(types.goAway, 0, 0, 0),
  ];
  const isLast = ({ flags: bits, type }: Frame) => type === types.headers && (bits & 1) === 1;
  const frames = await sendFrames(
    port,
    [prefaceAndSettings, ...odd, headersFrame(1, flags.endStream)],
    (all) => all.some(isLast),
  );
  expect(frames.some(isLast)).toBe(true);
});

test("a client that keeps sending and never reads is disconnected", async () => {
  const { port, sockets } = await serve(silent);
  const socket = dial({ port, host: "127.0.0.1" });
  onTestFinished(() => void socket.destroy());
  socket.on("error", () => undefined);
  socket.write(prefaceAndSettings);
  const pings = Buffer.concat(Array<Buffer>(50_000).fill(frame(types.ping, 0, 0, Buffer.alloc(8))));
  const isCut = new Promise<boolean>((resolve) => socket.on("close", () => resolve(true)));
  socket.pause();
  const pingTimer = setInterval(() => socket.writableNeedDrain || socket.write(pings), 1);
  onTestFinished(() => clearInterval(pingTimer));
  await expect.poll(() => sockets[0]?.destroyed).toBe(true);
  socket.resume();
  expect(await isCut).toBe(true);
});
