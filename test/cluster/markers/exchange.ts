/** Sends one request over HTTP/1.1 or gRPC, and returns all that comes back: headers, body and trailers. */
import { once } from "node:events";
import { request as requestPlain } from "node:http";
import type { ClientHttp2Session } from "node:http2";
import { Agent, request as requestSecure } from "node:https";
import type { Readable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import { frameMessage } from "../../../node/src/http/etcd/messages.ts";
import { patienceMs } from "../../support/patience.ts";
import { callSealed } from "../../support/sealedCalls.ts";

export type Caller = {
  readonly name: string;
  /** The same port of each member, or one sidecar. */
  readonly urls: readonly string[];
  readonly token?: string;
  /** The public port has no gRPC. */
  readonly isHttp1Only?: boolean;
  /** Each call is sent inside a seal, as from a web page. */
  readonly isSealed?: boolean;
};

export type HttpCall = {
  readonly method: string;
  readonly target: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  /** The response may never end, so it is read until it pauses. */
  readonly isStream?: boolean;
};

export type Received = { readonly status: number; readonly head: string; readonly body: string };

const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
const quietMs = 250;

export async function sendHttp(url: string, caller: Caller, call: HttpCall): Promise<Received> {
  if (caller.isSealed === true) return sendSealed(url, call);
  const { method, target, body, isStream = false } = call;
  const headers = {
    ...(caller.token !== undefined && { authorization: `Bearer ${caller.token}` }),
    ...(body !== undefined && { "content-length": Buffer.byteLength(body) }),
    ...call.headers,
  };
  const options = { method, headers, signal: AbortSignal.timeout(patienceMs) };
  const request = url.startsWith("https:")
    ? requestSecure(url + target, { ...options, agent })
    : requestPlain(url + target, options);
  const received = { status: 0, head: "", body: "" };
  const ended = Promise.withResolvers<void>();
  const read = (stream: Readable) =>
    stream
      .on("data", (piece: Buffer) => (received.body += piece.toString("latin1")))
      .on("error", ended.reject)
      .on("end", ended.resolve);
  request.on("error", (cause) => ended.reject(new Error(`${method} ${url}${target}`, { cause })));
  request.on("response", (response) => {
    received.status = response.statusCode ?? 0;
    received.head = response.rawHeaders.join("\n");
    read(response);
  });
  // A server does not mask its frames, so a WebSocket's messages can be searched as they arrive.
  request.on("upgrade", (_, socket, start) => {
    received.status = 101;
    received.body += start.toString("latin1");
    read(socket);
    void ended.promise.catch(() => undefined).then(() => socket.destroy());
  });
  request.end(body);
  if (!isStream) await ended.promise;
  else if (await waitForPause(url, ended.promise, () => received.body.length)) {
    ended.resolve();
    request.destroy();
  }
  return received;
}

async function sendSealed(url: string, call: HttpCall): Promise<Received> {
  const response = await callSealed(url, `${call.method} ${call.target}`, call);
  const reader = response.body?.getReader();
  let body = "";
  async function readAll(): Promise<void> {
    for (let next = await reader?.read(); next?.done === false; next = await reader?.read())
      body += Buffer.from(next.value).toString("latin1");
  }
  const ended = readAll();
  if (call.isStream === true && (await waitForPause(url, ended, () => body.length)))
    await reader?.cancel();
  await ended;
  return { status: response.status, head: [...response.headers].join("\n"), body };
}

export async function sendGrpc(
  { url, session }: { readonly url: string; readonly session: ClientHttp2Session },
  { token }: Caller,
  call: { readonly method: string; readonly message: Uint8Array; readonly isStream: boolean },
): Promise<string> {
  const stream = session.request(
    {
      ":method": "POST",
      ":path": `/${call.method}`,
      "content-type": "application/grpc",
      ...(token !== undefined && { token }),
    },
    { signal: AbortSignal.timeout(patienceMs) },
  );
  let received = "";
  for (const event of ["response", "trailers"])
    stream.on(event, (headers: object) => (received += JSON.stringify(headers)));
  stream.on("data", (piece: Buffer) => (received += piece.toString("latin1")));
  const ended = once(stream.end(frameMessage(call.message)), "end");
  await (call.isStream ? waitForPause(url, ended, () => received.length) : ended);
  stream.close();
  return received;
}

/**
 * A stream has paused once nothing has arrived during a short wait and a later read at the same member. The read makes
 * the wait as long as a busy machine needs.
 *
 * @returns false if the stream has ended
 */
async function waitForPause(
  url: string,
  ended: Promise<unknown>,
  countBytes: () => number,
): Promise<boolean> {
  const hasEnded = ended.then(() => true);
  for (let before = -1; before < countBytes();) {
    before = countBytes();
    if (await Promise.race([hasEnded, pause(quietMs, false)])) return false;
    await sendHttp(url, { name: "", urls: [] }, { method: "GET", target: "/seats" });
  }
  return true;
}

/** Fewer than a member queues for one kind of route, so that it refuses none as too many. */
const concurrentMax = 16;

export async function runAll<Item, Result>(
  items: readonly Item[],
  run: (item: Item, position: number) => Promise<readonly Result[]>,
): Promise<readonly Result[]> {
  const pending = items.entries();
  const results: Result[] = [];
  const work = async () => {
    for (const [position, item] of pending) results.push(...(await run(item, position)));
  };
  await Promise.all(Array.from({ length: concurrentMax }, work));
  return results;
}

/** For the calls that prepare the test. @throws Error unless the call succeeds */
export async function callJson<Body = unknown>(
  caller: Caller,
  route: string,
  body?: object,
  headers: HttpCall["headers"] = {},
): Promise<Body> {
  const [method = "", target = ""] = route.split(" ");
  const call = { method, target, headers, body: body && JSON.stringify(body) };
  const response = await sendHttp(caller.urls[0] ?? "", caller, call);
  if (response.status >= 300) throw new Error(`${route}: ${response.status} ${response.body}`);
  return JSON.parse(response.body || "null");
}
