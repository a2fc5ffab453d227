/**
 * The two kinds of connection that a stream joins: a local program's connection, and a connection between two members.
 *
 * Between members, each side first sends a line: the dialling side names what it wants, and the other side responds.
 * Pieces of data follow, each prefixed with its length as a big-endian u32. Two special lengths are markers without
 * data: one keeps an idle connection open, and the other ends a direction. Hosts can close a TCP connection, but cannot
 * forge the end marker. So a truncated stream never looks complete, and half-close does not depend on the gateways in
 * between.
 */
import type { Socket } from "node:net";

export type StreamEnd = {
  readonly socket: Socket;
  /** Starts reading. `onEnd` is called once the other side has cleanly finished sending. */
  read(onPiece: (piece: Buffer) => void, onEnd: () => void): void;
  /** @returns false if the writer has to wait for `drain` */
  write(piece: Buffer): boolean;
  /** Ends this direction. */
  end(): void;
  /** Ends both directions, so that the other side sees an error. */
  abort(): void;
  /** Sends a few bytes that the program does not see. Only between members. */
  keepAlive?(): void;
};

const keepAliveMark = 0;
const endMark = 0xffff_ffff;

/** @param socket with `allowHalfOpen` */
export function createLocalEnd(socket: Socket): StreamEnd {
  return {
    socket,
    read: (onPiece, onEnd) => {
      // A paused socket may already have emitted its end, if no data came before the end.
      if (socket.readableEnded) onEnd();
      else socket.on("data", onPiece).on("end", onEnd).resume();
    },
    write: (piece) => socket.write(piece),
    end: () => socket.end(),
    abort: () => reset(socket),
  };
}

export function reset(socket: Socket): void {
  // Node.js cannot reset a socket that it is shutting down, and would leave it open.
  const isShutDown = socket.writableEnded && socket.writableLength === 0;
  if (socket.destroyed || isShutDown) socket.destroy();
  else socket.resetAndDestroy();
}

export function createMemberEnd(socket: Socket): StreamEnd {
  let hasSentEnd = false;
  let hasReadEnd = false;
  const closeIfDone = () => hasSentEnd && hasReadEnd && socket.end();
  return {
    socket,
    read: (onPiece, onEnd) => {
      const push = createPieceReader(onPiece, () => {
        hasReadEnd = true;
        onEnd();
        closeIfDone();
      });
      socket.on("data", push).resume();
    },
    write: (piece) => {
      socket.cork();
      socket.write(u32(piece.length));
      socket.write(piece);
      socket.uncork();
      return !socket.writableNeedDrain;
    },
    end: () => {
      hasSentEnd = true;
      socket.write(u32(endMark));
      closeIfDone();
    },
    abort: () => socket.destroy(),
    keepAlive: () => {
      if (socket.writable && socket.writableLength === 0) socket.write(u32(keepAliveMark));
    },
  };
}

/** Passes bytes on as they come, so a piece takes no memory, whatever length it claims. */
export function createPieceReader(
  onPiece: (piece: Buffer) => void,
  onEnd: () => void,
): (chunk: Buffer) => void {
  const prefix = Buffer.alloc(4);
  let prefixFilled = 0;
  let bytesLeft = 0;
  let hasEnded = false;
  return (chunk) => {
    let offset = 0;
    while (offset < chunk.length && !hasEnded) {
      if (bytesLeft > 0) {
        const piece = chunk.subarray(offset, offset + bytesLeft);
        offset += piece.length;
        bytesLeft -= piece.length;
        onPiece(piece);
        continue;
      }
      const copied = chunk.copy(prefix, prefixFilled, offset);
      offset += copied;
      prefixFilled = (prefixFilled + copied) % 4;
      if (prefixFilled > 0) return;
      bytesLeft = prefix.readUInt32BE();
      hasEnded = bytesLeft === endMark;
      if (hasEnded) onEnd();
    }
  };
}

function u32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Reads a line and nothing after it. @returns null if the socket closes first, or the line is late or too long */
export function readLine(
  socket: Socket,
  msMax: number,
  lineBytesMax = 255,
): Promise<string | null> {
  const { promise, resolve } = Promise.withResolvers<string | null>();
  const onClose = () => resolve(null);
  const timer = setTimeout(onClose, msMax);
  let line = "";
  function onReadable(): void {
    while (line.length <= lineBytesMax) {
      const byte: Buffer | null = socket.read(1);
      if (byte === null) return;
      if (byte[0] === 0x0a) break;
      line += byte.toString("latin1");
    }
    socket.off("readable", onReadable);
    resolve(line.length <= lineBytesMax ? line : null);
  }
  socket.on("readable", onReadable).on("close", onClose);
  return promise.finally(() => {
    clearTimeout(timer);
    socket.off("readable", onReadable).off("close", onClose);
  });
}
