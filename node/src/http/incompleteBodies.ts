/** Counts the bodies that routes are still receiving towards the same limit as incomplete requests of etcd's API. */

import type { IncomingMessage, ServerResponse } from "node:http";
import { describeLimit } from "../lib/loadLimits.ts";
import { getClientNetwork } from "./clientAddress.ts";
import { incompleteMessages, requestBytesMax } from "./etcd/messages.ts";
import { RequestError } from "./message/problem.ts";
import { onResponseOver } from "./message/responseOver.ts";

/** Requests whose body may stay open for as long as their response, so the time limit for a request does not apply. */
export const openEndedRequests = new WeakSet<IncomingMessage>();

/**
 * @param refuse must respond with the error, and close the connection
 * @param isPublic visitors count apart from an operator who comes through the same gateway
 */
export function trackBody(
  response: ServerResponse,
  refuse: (error: RequestError) => void,
  isPublic = false,
): void {
  const request = response.req;
  const { headers } = request;
  const declaredBytes = Number(headers["content-length"] ?? 0);
  if (request.complete || (declaredBytes === 0 && !headers["transfer-encoding"])) return;
  const push = request.push;
  let bytes = request.readableLength;
  let state: "new" | "tracked" | "refused" = "new";

  function disconnect(): void {
    state = "refused";
    const message = describeLimit("buffers");
    refuse(new RequestError({ code: "request.tooMany", retryAfterMs: 1_000 }, message));
  }

  function track(): void {
    if (state === "new") onResponseOver(response, () => incompleteMessages.release(request));
    state = "tracked";
    const address = `${isPublic ? "public " : ""}${getClientNetwork(request)}`;
    incompleteMessages.track(request, { address, bytes, disconnect });
  }

  // A listener for `data` would take the pieces away from a route that begins to read later.
  request.push = (piece: Buffer | null) => {
    bytes += piece?.length ?? 0;
    // Only uploads and restores may be longer, and they have limits of their own.
    if (piece === null || bytes === declaredBytes || bytes > requestBytesMax)
      incompleteMessages.release(request);
    else if (state !== "refused" && !response.writableEnded) track();
    // A refused request must never become complete, because it would be executed.
    return state === "refused" || push.call(request, piece);
  };
}
