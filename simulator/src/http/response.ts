/** Responses as the real agent sends them: unescaped UTF-8, with a length in bytes. */
import type { ServerResponse } from "node:http";

/** Status 200 and compact JSON; `null` for a method without a result. */
export function sendResult(response: ServerResponse, result: unknown): void {
  send(response, 200, JSON.stringify(result));
}

/** Every refusal has status 400 and the same pretty-printed JSON shape. */
export function sendRefusal(response: ServerResponse, message: string): void {
  send(response, 400, errorBody(message));
}

/** The response for a path without a service, with the same wording as the real agent's web framework. */
export function sendNotFound(response: ServerResponse): void {
  const description = "The requested resource could not be found.";
  send(response, 404, JSON.stringify({ error: { code: 404, reason: "Not Found", description } }));
}

/** The complete response to a connection that sent something other than an HTTP request. */
export function rawRefusal(message: string): string {
  const body = errorBody(message);
  return [
    "HTTP/1.1 400 Bad Request",
    "Content-Type: application/json",
    `Content-Length: ${Buffer.byteLength(body)}`,
    "Connection: close",
    "",
    body,
  ].join("\r\n");
}

function errorBody(message: string): string {
  return JSON.stringify({ error: message }, null, 2);
}

function send(response: ServerResponse, status: number, json: string): void {
  const body = Buffer.from(json);
  response.writeHead(status, {
    "Content-Type": "application/json",
    "Content-Length": body.length,
  });
  response.end(body);
}
