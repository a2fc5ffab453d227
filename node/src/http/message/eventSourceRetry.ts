/**
 * A browser's EventSource reconnects after a stream has ended, but never after a status other than 200 (WHATWG's HTML,
 * section 9.2.3). So a temporary refusal reaches it as a stream that only says when to reconnect.
 */
import { randomInt } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { HttpResponse } from "./response.ts";

/** Names the status that the stream stands for. */
export const refusedStatusHeader = "x-refused-status";

const temporaryStatuses = [429, 503, 504];
const streamType = "text/event-stream";
const retryMsMin = 1_000;
/** Pages that were refused together must not return together. */
const jitterMsMax = 4_000;

/** @returns the response to send in place of one with this status; null if that one can be sent */
export function toEventSourceRetry(status: number, response?: ServerResponse): HttpResponse | null {
  if (!temporaryStatuses.includes(status) || !response || !isEventSource(response.req)) return null;
  const headers = {
    [refusedStatusHeader]: String(status),
    "access-control-allow-origin": "*",
    "cache-control": "no-store",
  };
  const body = `retry: ${retryMsMin + randomInt(jitterMsMax)}\n`;
  return { status: 200, type: streamType, headers, body };
}

/** Only browsers send one of the last two headers. Other clients need the status, to back off and to time out. */
function isEventSource({ method, headers }: IncomingMessage): boolean {
  if (method !== "GET" || headers.accept !== streamType) return false;
  return "origin" in headers || "sec-fetch-site" in headers;
}
