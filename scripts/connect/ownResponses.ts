/** The responses that `connect` gives itself: its own metrics, and why it cannot forward a connection. */
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import type { HttpProtocol } from "../../node/src/http/tunnelProtocol.ts";
import type { Deadline } from "./lastVerdicts.ts";

export type OwnResponses = {
  /** @returns whether the request was for `connect` itself */
  serve(client: Socket, firstBytes: Buffer): boolean;
  /** Ends a connection for which there is no member. Its bytes must be unread. */
  refuse(client: Socket, protocol: HttpProtocol): void;
};

const metricsRequest = "GET /@connect/metrics ";
/** A client that retries at once keeps its connection for this long, because each new one may cost a verification. */
const refusalMs = 1_000;
const reasonLengthMax = 1_000;
const unavailableCode = 14;

/** @param findOutage returns null unless an outage has ended the service. The connection is then just closed. */
export function createOwnResponses(
  findOutage: () => string | null,
  listDeadlines: () => readonly Deadline[],
): OwnResponses {
  return {
    serve(client, firstBytes) {
      if (firstBytes.toString("latin1", 0, metricsRequest.length) !== metricsRequest) return false;
      respond(client, "200 OK", "text/plain; version=0.0.4", formatDeadlines(listDeadlines()));
      return true;
    },
    refuse(client, protocol) {
      const reason = findOutage()?.slice(0, reasonLengthMax).toWellFormed();
      if (reason === undefined) client.destroy();
      else if (protocol === "h2") refuseStreams(client, reason);
      else respond(client, "503 Service Unavailable", "application/json", formatError(reason));
    },
  };
}

/** In Prometheus's text format, under the name of the members' gauge. */
export function formatDeadlines(deadlines: readonly Deadline[]): string {
  const name = "dstack_cluster_service_remaining_seconds";
  const help = "Time until an outage ends the service, and negative afterwards.";
  const samples = deadlines.map(
    ({ cause, leftMs }) =>
      `${name}{cause="${cause}",subject="sidecar"} ${Math.floor(leftMs() / 1_000)}\n`,
  );
  return `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${samples.join("")}`;
}

/** It has the fields that clients of etcd's JSON API, of `/health` and of the other routes read. */
function formatError(reason: string): string {
  return JSON.stringify({
    code: unavailableCode,
    error: reason,
    message: reason,
    detail: reason,
    health: "false",
    reason,
  });
}

function respond(client: Socket, status: string, type: string, body: string): void {
  const headers = `content-type: ${type}\r\ncontent-length: ${Buffer.byteLength(body)}`;
  client.resume().end(`HTTP/1.1 ${status}\r\n${headers}\r\nconnection: close\r\n\r\n${body}`);
  setTimeout(() => client.destroy(), 2 * refusalMs).unref();
}

function refuseStreams(client: Socket, reason: string): void {
  const server = createServer();
  server.on("session", (session) => {
    setTimeout(() => session.close(), refusalMs).unref();
    setTimeout(() => session.destroy(), 2 * refusalMs).unref();
  });
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    stream.on("error", () => stream.destroy()).resume();
    if (stream.closed || stream.destroyed) return;
    if (!headers["content-type"]?.startsWith("application/grpc")) {
      stream.respond({ ":status": 503, "content-type": "application/json" });
      return void stream.end(formatError(reason));
    }
    const status = { "grpc-status": unavailableCode, "grpc-message": encodeURI(reason) };
    stream.respond({ "content-type": "application/grpc", ...status }, { endStream: true });
  });
  server.emit("connection", client);
}
