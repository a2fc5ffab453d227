/** A client that sends any bytes, and reads everything that the server returns. */
import { connect } from "node:net";
import { patienceMs } from "../../support/patience.ts";

/**
 * Sends each of `pieces` in a separate write, and resolves with all that the server sends until it closes.
 *
 * @throws Error if the server keeps the connection longer than any of its limits allows
 */
export function sendRaw(port: number, pieces: readonly Uint8Array[]): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    const received: Buffer[] = [];
    const timer = setTimeout(() => {
      socket.destroy();
      reject(new Error(`the server kept the connection for ${patienceMs} ms`));
    }, patienceMs);
    socket.on("data", (chunk: Buffer) => received.push(chunk));
    // The server may close the connection while the client still writes.
    socket.on("error", () => {});
    socket.on("close", () => {
      clearTimeout(timer);
      resolve(Buffer.concat(received));
    });
    socket.on("connect", () => {
      for (const piece of pieces) socket.write(piece);
    });
  });
}
