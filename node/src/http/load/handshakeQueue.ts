/**
 * Starts only a few TLS handshakes in each turn of the event loop. Each takes milliseconds, and after a member's failure
 * all its clients arrive at once. Heartbeats are sent between two turns.
 *
 * `clientWork` cannot measure a handshake, because Node.js computes it after the call that starts it has returned.
 */
import type { Socket } from "node:net";

export const handshakesPerTurn = 4;

export function createHandshakeQueue(start: (socket: Socket) => void): (socket: Socket) => void {
  const waiting: Socket[] = [];

  function startSome(): void {
    const sockets = waiting.splice(0, handshakesPerTurn);
    if (waiting.length > 0) setImmediate(startSome);
    for (const socket of sockets) if (!socket.destroyed) start(socket);
  }

  return (socket) => {
    if (waiting.push(socket) === 1) setImmediate(startSome);
  };
}
