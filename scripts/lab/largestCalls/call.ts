/** A call whose input is as large as the limits allow, and how to send it. */
import { request as requestHttp } from "node:http";
import { connect } from "node:http2";

export type LargeCall = {
  /** The call's route or method, such as "POST /increment". */
  readonly target: string;
  /** A description of what makes the call large. */
  readonly shape: string;
  readonly protocol: "http" | "grpc";
  readonly method: string;
  /** The path with its query. */
  readonly path: string;
  /** Builds the body only when it is sent, because all bodies together would need gigabytes. */
  readonly body: () => Uint8Array | null;
  /** The call only reads, or is refused. */
  readonly changesNothing: boolean;
  /** The call streams until its client disconnects. */
  readonly isEndless: boolean;
};

/** How long to read the responses of a streaming call, which may include all keys of a large store. */
const streamReadMs = 500;
const responseMsMax = 30_000;

/** @returns a short description of the outcome, such as the status code */
export function send(url: string, call: LargeCall, body: Uint8Array | null): Promise<string> {
  return call.protocol === "grpc" ? sendGrpc(url, call, body) : sendHttp(url, call, body);
}

function sendHttp(
  url: string,
  { method, path, isEndless }: LargeCall,
  body: Uint8Array | null,
): Promise<string> {
  return new Promise((resolve) => {
    const headers = body === null ? {} : { "content-length": body.length };
    const outgoing = requestHttp(`${url}${path}`, { method, headers, agent: false });
    const timer = setTimeout(
      () => {
        resolve(isEndless ? "left" : "no answer");
        outgoing.destroy();
      },
      isEndless ? streamReadMs : responseMsMax,
    );
    outgoing.on("response", (response) => {
      response.on("error", () => undefined);
      response.on("end", () => resolve(String(response.statusCode)));
      response.resume();
    });
    outgoing.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    outgoing.on("close", () => {
      clearTimeout(timer);
      resolve("closed");
    });
    outgoing.end(body ?? undefined);
  });
}

function sendGrpc(
  url: string,
  { method, path, isEndless }: LargeCall,
  message: Uint8Array | null,
): Promise<string> {
  return new Promise((resolve) => {
    const session = connect(url);
    const finish = (outcome: string) => {
      clearTimeout(timer);
      resolve(outcome);
      session.destroy();
    };
    const timer = setTimeout(
      () => finish(isEndless ? "left" : "no answer"),
      isEndless ? streamReadMs : responseMsMax,
    );
    session.on("error", ({ message }) => finish(message));
    const stream = session.request({
      ":method": method,
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
    });
    let status = "";
    const readStatus = (headers: Readonly<Record<string, unknown>>) => {
      status = String(headers["grpc-status"] ?? status);
    };
    stream.on("response", readStatus).on("trailers", readStatus);
    stream.on("error", ({ message }) => finish(message));
    stream.on("close", () => finish(`grpc ${status}`));
    stream.resume();
    // The prefix of a gRPC message: a flag, and the message's length.
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(message?.length ?? 0, 1);
    stream.write(Buffer.concat([prefix, message ?? prefix.subarray(5)]));
    if (!isEndless) stream.end();
  });
}
