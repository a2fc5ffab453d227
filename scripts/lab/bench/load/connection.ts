/** A keep-alive connection that takes requests whether or not earlier ones are answered. */
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import type { HttpRequest } from "../subject.ts";
import { createResponseReader, type HttpResponse } from "./responses.ts";

export type Connection = {
  /** @param dueMs when the request was meant to be sent: latencies count from there */
  send(request: string, dueMs: number): void;
  /** The number of requests without a response so far. */
  outstanding(): number;
  isOpen(): boolean;
  close(): void;
};

export type ConnectionEvents = {
  readonly onResponse: (response: HttpResponse, latencyMs: number) => void;
  /** The connection ended; `unanswered` requests will never be answered. */
  readonly onEnd: (unanswered: number) => void;
};

export function openConnection(
  url: URL,
  { onResponse: onAnswer, onEnd }: ConnectionEvents,
): Connection {
  const due: number[] = [];
  let open = true;
  const address = { host: url.hostname, port: Number(url.port), noDelay: true };
  // Certificates are not checked, because they do not affect how fast the server responds.
  const socket =
    url.protocol === "https:"
      ? connectTls({ ...address, rejectUnauthorized: false })
      : connect(address);
  const read = createResponseReader((response) => {
    const sinceMs = due.shift();
    if (sinceMs === undefined) throw new Error("expected no more responses than requests");
    onAnswer(response, performance.now() - sinceMs);
  });
  socket.on("data", read);
  // "close" follows, and reports how many requests were lost.
  socket.on("error", () => undefined);
  socket.on("close", () => {
    open = false;
    onEnd(due.length);
  });
  return {
    send(request, dueMs) {
      due.push(dueMs);
      socket.write(request, "latin1");
    },
    outstanding: () => due.length,
    isOpen: () => open,
    close: () => socket.destroy(),
  };
}

/** A request as it goes over the wire; its body is ASCII. */
export function formatRequest({ url, method, body }: HttpRequest): string {
  const { host, pathname, search } = new URL(url);
  const type = body === null ? "" : "content-type: application/json\r\n";
  const length = method === "GET" ? "" : `content-length: ${body?.length ?? 0}\r\n`;
  return `${method} ${pathname}${search} HTTP/1.1\r\nhost: ${host}\r\n${type}${length}\r\n${body ?? ""}`;
}
