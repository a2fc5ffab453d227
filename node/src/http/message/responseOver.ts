/** Tells when a response no longer holds anything. */
import type { ServerResponse } from "node:http";

/**
 * Calls `onOver` once, when the response is sent or its connection is lost. A response that waits behind an earlier one
 * of the same connection emits no `close` in the second case.
 */
export function onResponseOver(response: ServerResponse, onOver: () => void): void {
  if (response.socket !== null) {
    response.once("close", onOver);
    return;
  }
  const { socket } = response.req;
  function end(): void {
    socket.off("close", end);
    response.off("close", end);
    onOver();
  }
  // The number of pipelined requests has its own limit.
  socket.setMaxListeners(0).once("close", end);
  response.once("close", end);
}
