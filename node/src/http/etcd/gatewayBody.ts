/** Reads and parses a request of the JSON gateway, within the limits on its size and on clients' memory. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { free, markFreeable } from "../../consensus/state/freeable.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import type { Message } from "../../stateMachine/etcd/message.ts";
import { txnRequest } from "../../stateMachine/etcd/schema.ts";
import type { Steps } from "../../store/steps.ts";
import { tooLarge } from "../message/body.ts";
import { type Call, readWithRights } from "./context.ts";
import { fromJson, jsonSteps } from "./json.ts";
import { bodyBytesMax } from "./jsonRequests.ts";
import { admitOpenRequest, countedRequestBytesMin, incompleteMessages } from "./messages.ts";
import { publicMethods } from "./tokens.ts";

export type Route = { readonly path: string; readonly response: ServerResponse };

/** @throws EtcdError, MalformedError */
export async function parseRequest(
  call: Call,
  { path, response }: Route,
  chunks: Buffer[],
  schema: Message<unknown>,
): Promise<unknown> {
  const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
  admitRequest(response, call.address, bytes);
  if (bytes > anonymousBytesMax && !publicMethods.has(path)) {
    await readWithRights(call, "local", (rights) => rights.requireUser(), { awaits: "auth" });
  }
  return clientWork.runSteps(parseBody(chunks, schema));
}

/** Requests above this size are slow to parse, so anonymous callers are refused before parsing if auth is enabled. */
const anonymousBytesMax = 16_384;

/** An open call holds its parsed request and its command. Each is three quarters as long as the body in base64. */
const jsonCostFactor = 1.5;

/** @throws EtcdError tooManyRequests */
function admitRequest(response: ServerResponse, address: string, bytes: number): void {
  const { socket } = response.req;
  if (bytes < countedRequestBytesMin || socket.destroyed || response.closed) return;
  const disconnect = () => socket.destroy();
  admitOpenRequest(response, { address, bytes: jsonCostFactor * bytes, disconnect });
}

/** Empties `chunks`. Only the result is held while the call waits, and neither the body nor its text. */
function* parseBody(chunks: Buffer[], schema: Message<unknown>): Steps<unknown> {
  const body = markFreeable(Buffer.concat(chunks.splice(0)));
  const text = body.toString("utf8");
  free(body);
  yield;
  const json = yield* jsonSteps(text.trim() === "" ? "{}" : text, schema === txnRequest);
  yield;
  return fromJson(schema, json ?? {});
}

/** Rejects as early as possible with RequestError request.tooLarge; EtcdError tooManyRequests */
export function readBody(request: IncomingMessage, address: string): Promise<Buffer[]> {
  return new Promise((resolve, reject) => {
    let chunks: Buffer[] = [];
    let [bytes, isRefused] = [0, false];
    const refuse = (error: Error): void => {
      [chunks, isRefused] = [[], true];
      incompleteMessages.release(request);
      reject(error);
    };
    const disconnect = () => refuse(new EtcdError("tooManyRequests"));
    const declaredBytes = Number(request.headers["content-length"]);
    if (declaredBytes > bodyBytesMax) refuse(tooLarge(bodyBytesMax));
    request.on("data", (chunk: Buffer) => {
      // The rest is read too, but not kept, because the connection's next request begins after it.
      if (isRefused) return;
      bytes += chunk.length;
      chunks.push(chunk);
      if (bytes > bodyBytesMax) refuse(tooLarge(bodyBytesMax));
      else if (bytes !== declaredBytes)
        incompleteMessages.track(request, { address, bytes, disconnect });
    });
    request.on("error", refuse);
    request.on("close", () => incompleteMessages.release(request));
    request.on("end", () => {
      incompleteMessages.release(request);
      // An idle connection still refers to its last request, and so to these listeners.
      resolve(chunks.splice(0));
    });
  });
}
