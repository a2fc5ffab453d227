/**
 * Our HTTP/2 server, with handlers that respond according to a plan. A response's headers carry the checksum of its
 * request.
 */
import { randomBytes } from "node:crypto";
import { createServer as createHttp1, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer, type Server, type Socket } from "node:net";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setImmediate as nextTurn } from "node:timers/promises";
import { createServer as createSecureServer, type TlsOptions } from "node:tls";
import { crc32 } from "node:zlib";
import { frameMessage } from "../../../../../node/src/http/etcd/messages.ts";
import { openConnection } from "../../../../../node/src/http/http2/connection.ts";
import { findHeader, literal } from "../../../../../node/src/http/http2/hpack.ts";
import type { NewCall } from "../../../../../node/src/http/http2/receive.ts";
import {
  expectBytes,
  finish,
  listen,
  pause,
  reply,
  replyWhole,
  resume,
  type Stream,
  send,
} from "../../../../../node/src/http/http2/stream.ts";
import { passToHttp1 } from "../../../../../node/src/http/streamSocket.ts";
import { patienceMs } from "../../../../support/patience.ts";
import type { Call, Plan } from "./plan.ts";

const noise = randomBytes(9 * 2 ** 20);
const trailers = literal("grpc-status", "0");

/** Each call gets different bytes, so that a piece in the wrong position or stream is detected. */
export function testBody(index: number, length: number): Buffer {
  return noise.subarray(index * 1_009, index * 1_009 + length);
}

export type PlannedServer = {
  readonly server: Server;
  /** All streams that it has accepted. */
  readonly streams: readonly Stream[];
  /** Connections and HTTP/1 requests that are still open. */
  readonly open: { sockets: number; requests: number };
};

/** The path of a request is the index of its call in the plan. */
export function createPlannedServer({ calls, isSecure }: Plan, tls: TlsOptions): PlannedServer {
  const streams: Stream[] = [];
  const open = { sockets: 0, requests: 0 };

  function callAt(path: string | undefined | null) {
    const index = Number(path?.slice(1));
    const call = calls[index];
    if (call === undefined) throw new Error(`the plan has no call ${path}`);
    return { call, answer: testBody(index, call.answerBytes) };
  }

  const http1 = createHttp1((request, response) => {
    open.requests += 1;
    const { call, answer } = callAt(request.url);
    // It rejects if the client cancels.
    void respondOverHttp1(request, response, call, answer)
      .catch(() => response.destroy())
      .finally(() => {
        open.requests -= 1;
      });
  });
  const pass = passToHttp1({
    serve: (socket) => http1.emit("connection", socket),
    requestsMax: calls.length,
  });

  function accept(newCalls: readonly NewCall[]): void {
    for (const { stream, headers } of newCalls) {
      streams.push(stream);
      const { call, answer } = callAt(findHeader(headers, ":path"));
      if (call.kind === "http1") pass({ stream, headers });
      else respondOnStream(stream, call, answer);
    }
  }

  function serve(socket: Socket): void {
    open.sockets += 1;
    socket.setNoDelay();
    socket.once("close", () => {
      open.sockets -= 1;
    });
    openConnection(socket, { accept, handshakeTimeoutMs: patienceMs, idleMs: 2 * patienceMs });
  }

  return { server: isSecure ? createSecureServer(tls, serve) : createServer(serve), streams, open };
}

function respondOnStream(stream: Stream, call: Call, answer: Buffer): void {
  const pieces = splitIntoPieces(answer, call.pieceBytes);
  let checksum = 0;

  function sendPieces(): void {
    for (let piece = pieces.next(); piece.done !== true; piece = pieces.next()) {
      if (!send(stream, piece.value)) return;
    }
    finish(stream, trailers);
  }

  function end(): void {
    const head = Buffer.concat([literal(":status", "200"), literal("checksum", String(checksum))]);
    if (call.kind === "message" && replyWhole(stream, { head, message: answer, trailers })) return;
    reply(stream, head, { isLast: false });
    if (call.kind === "pieces") sendPieces();
    else {
      send(stream, frameMessage(answer));
      finish(stream, trailers);
    }
  }

  if (call.isAnnounced) expectBytes(stream, call.requestBytes);
  listen(stream, {
    data(piece) {
      checksum = crc32(piece, checksum);
      if (!call.isServerSlow) return;
      pause(stream);
      setImmediate(resume, stream);
    },
    end,
    drain: sendPieces,
  });
}

async function respondOverHttp1(
  request: IncomingMessage,
  response: ServerResponse,
  call: Call,
  answer: Buffer,
): Promise<void> {
  let checksum = 0;
  for await (const piece of request as AsyncIterable<Buffer>) {
    checksum = crc32(piece, checksum);
    if (call.isServerSlow) await nextTurn();
  }
  response.writeHead(200, { checksum });
  await pipeline(Readable.from(splitIntoPieces(answer, call.pieceBytes)), response);
}

function* splitIntoPieces(bytes: Buffer, pieceBytes: number): Generator<Buffer> {
  for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
}
