/** A keep-alive HTTP connection with pipelining: it sends requests without waiting for earlier responses. */
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import type { HttpRequest } from "../subject.ts";
import { createResponseReader, type HttpResponse } from "./responses.ts";

export type Connection = {
  /** @param dueMs when the request was scheduled to be sent; its latency is measured from that time */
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

export function openConnection(url: URL, { onResponse, onEnd }: ConnectionEvents): Connection {
  const scheduledTimesMs: number[] = [];
  let open = true;
  const address = { host: url.hostname, port: Number(url.port), noDelay: true };
  // Certificates are not checked, because they do not affect how fast the server responds.
  const socket =
    url.protocol === "https:"
      ? connectTls({ ...address, rejectUnauthorized: false })
      : connect(address);
  const readResponses = createResponseReader((response) => {
    const scheduledMs = scheduledTimesMs.shift();
    if (scheduledMs === undefined) throw new Error("expected no more responses than requests");
    onResponse(response, performance.now() - scheduledMs);
  });
  socket.on("data", readResponses);
  // "close" follows, and reports how many requests were lost.
  socket.on("error", () => undefined);
  socket.on("close", () => {
    open = false;
    onEnd(scheduledTimesMs.length);
  });
  return {
    send(request, dueMs) {
      scheduledTimesMs.push(dueMs);
      socket.write(request, "latin1");
    },
    outstanding: () => scheduledTimesMs.length,
    isOpen: () => open,
    close: () => socket.destroy(),
  };
}

/** Serializes a request as HTTP/1.1. The body must be ASCII. If the URL has a password, it is sent as the token. */
export function formatRequest(
  { url, method, body }: HttpRequest,
  headers: Readonly<Record<string, string>> = {},
): string {
  const { host, pathname, search, password } = new URL(url);
  const token = password === "" ? "" : `authorization: Bearer ${password}\r\n`;
  const type = body === null ? "" : "content-type: application/json\r\n";
  const length = method === "GET" ? "" : `content-length: ${body?.length ?? 0}\r\n`;
  const others = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `${method} ${pathname}${search} HTTP/1.1\r\nhost: ${host}\r\n${token}${type}${length}${others.join("")}\r\n${body ?? ""}`;
}
