/**
 * A fast path for services' commands: straight from node:http, without the router and the Fetch API.
 *
 * The cost of these calls limits the cluster's throughput. Only the usual form is handled here: a path without
 * parameters or query, and a body of known, bounded length. All others go through the router. Both ways use
 * `callCommand` and `answerProblem`, so their answers are the same.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AnyService } from "../framework/anyService.ts";
import { fail } from "./app.ts";
import { shownBy } from "./etcd/tokens.ts";
import type { Answer } from "./message/answer.ts";
import { bodyBytesMax, decodeBody } from "./message/body.ts";
import { refusePages } from "./message/pages.ts";
import { writeAnswer } from "./message/requestId.ts";
import { callCommand, type Declared } from "./routes/calls.ts";
import type { AppOptions } from "./routes/endpoint.ts";

export type HotCalls = ReadonlyMap<string, Declared>;

/** The commands that need no router, by method and path. */
export function hotCallsOf(services: readonly AnyService[]): HotCalls {
  const declared = services.flatMap((definition) =>
    definition.calls.map((call) => ({ definition, call })),
  );
  const hot = declared.filter(({ call }) => call.kind === "command" && !call.path.includes(":"));
  return new Map(hot.map((each) => [each.call.route, each]));
}

/** The command that a request calls, if `answerHot` may answer it; else undefined. */
export function hotCall(
  calls: HotCalls,
  { method, url, headers }: IncomingMessage,
): Declared | undefined {
  const declared = calls.get(`${method} ${url}`);
  if (headers.host === undefined || headers["transfer-encoding"] !== undefined) return undefined;
  return Number(headers["content-length"] ?? 0) <= bodyBytesMax ? declared : undefined;
}

/** Answers a request for a `hotCall`. A client that goes away meanwhile gets no answer. */
export function answerHot(
  options: AppOptions,
  declared: Declared,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const length = request.headers["content-length"];
  if (length === undefined || length === "0") {
    answer(options, declared, request, response, noBytes);
    return;
  }
  const pieces: Buffer[] = [];
  request.on("data", (piece: Buffer) => pieces.push(piece));
  request.on("end", () => answer(options, declared, request, response, Buffer.concat(pieces)));
  // The client went away before its body was complete, so nobody waits for an answer.
  request.on("error", () => response.destroy());
}

const noBytes = new Uint8Array(0);
const none = {};

function answer(
  options: AppOptions,
  declared: Declared,
  request: IncomingMessage,
  response: ServerResponse,
  bytes: Uint8Array,
): void {
  const { log, count } = options;
  const { path } = declared.call;
  const send = (done: Answer): void => {
    count("http_requests_total", { path, status: String(done.status) });
    writeAnswer(response, done);
  };
  perform(options, declared, request, response, bytes).then(send, (error: unknown) =>
    send(fail(log, path, error, response)),
  );
}

async function perform(
  options: AppOptions,
  declared: Declared,
  { headers, socket }: IncomingMessage,
  response: ServerResponse,
  bytes: Uint8Array,
): Promise<Answer> {
  refusePages(headers.origin, response);
  const key = headers["idempotency-key"];
  return callCommand(options, declared, {
    params: none,
    search: "",
    idempotencyKey: typeof key === "string" ? key : null,
    shown: shownBy(headers, socket),
    body: bytes.length === 0 ? "" : decodeBody(bytes, headers["content-encoding"]),
  });
}
