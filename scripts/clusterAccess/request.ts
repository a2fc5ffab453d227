/** Requests to a single node whose responses are small enough to read whole. */

import type { X509Certificate } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { setImmediate as nextTurn } from "node:timers/promises";
import { TLSSocket } from "node:tls";
import { z } from "zod";
import { readResponseBody } from "../../node/src/lib/httpResponse.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { describeError } from "../lib/failure.ts";
import { readJson } from "../lib/readJson.ts";
import { type Condition, readCondition } from "./conditions.ts";
import { anyKey, hashKey, pinAdvice, readPeerCertificate, type TlsOptions } from "./tls.ts";
import { createTransport, type HttpRequest, type Transport } from "./transport.ts";

export type TextResponse = {
  readonly status: number;
  readonly text: string;
  /** null: plain HTTP. */
  readonly peer: TlsPeer | null;
};

export type TlsPeer = {
  /** SHA-256 of the node's public key (DER, SubjectPublicKeyInfo), hex. */
  readonly key: string;
  readonly certificate: X509Certificate;
  /** Whether the certificate is signed by a certificate authority that Node.js trusts, and is valid for this host. */
  readonly isTrustedByCa: boolean;
};

/** The whole response did not arrive in time. */
export class ResponseTimeoutError extends Error {
  override readonly name = "ResponseTimeoutError";
}

/** A server returned 200 with a body that no member would send. */
export class NotMemberError extends Error {
  override readonly name = "NotMemberError";

  constructor({ origin, pathname }: URL) {
    super(
      `${origin} is not a member of a cluster (unexpected response to ${pathname}); check the URL`,
    );
  }
}

/** The node cannot be reached, has a different key, or cannot serve now. Another member may serve the request. */
export class UnavailableError extends Error {
  override readonly name = "UnavailableError";
  /** Whether the node has responded, as it does during an election. */
  readonly hasResponded: boolean;

  constructor(message: string, options: ErrorOptions & { readonly hasResponded: boolean }) {
    super(message, options);
    this.hasResponded = options.hasResponded;
  }
}

/** The node has responded with an error that another member would return too. */
export class RefusedError extends Error {
  readonly status: number;
  /** The code of a node's own route, such as `members.behind`, or gRPC's code for etcd's routes. */
  readonly problemCode: unknown;
  readonly condition: Condition | null;

  /** @param body the response's JSON */
  constructor(message: string, status: number, body?: unknown) {
    super(message);
    this.status = status;
    this.problemCode = Object(body).code;
    this.condition = readCondition(body);
  }
}

/** Statuses that mean that the member, or a proxy in front of it, cannot serve now. */
export const unavailableStatuses = [502, 503, 504];
const responseBytesMax = 8 * 1_048_576;
const pinnedTimeoutMs = 30_000;
/** Shorter than the time for which a node keeps an idle connection. */
const singleConnectionIdleMs = 60_000;
const unpinned = { pin: anyKey };

/** Keeps the path of the member's URL, which a proxy may need. `new URL(path, member)` would drop it. */
export function memberUrl(member: string, path: string): URL {
  return new URL(member.replace(/\/*$/, () => path));
}

/**
 * Sends a GET request. By default it accepts every certificate, and the caller decides how far to trust the response's
 * `peer`.
 *
 * @throws ResponseTimeoutError; PinMismatchError; Error if the node is unreachable, or the response is too long
 */
export function get(
  url: URL | string,
  timeoutMs: number,
  tls: TlsOptions = unpinned,
): Promise<TextResponse> {
  return sendAndRead(new URL(url), {}, timeoutMs, createTransport(tls));
}

/**
 * Creates a `get` that sends one request at a time over one TLS connection. So all requests reach the same member, even
 * at an address that leads to any member. The time limit includes the wait for earlier requests.
 */
export function createSingleConnection(): {
  get(url: URL, timeoutMs: number): Promise<TextResponse>;
  close(): void;
} {
  const transport = createTransport({
    ...unpinned,
    keepAlive: true,
    idleMs: singleConnectionIdleMs,
  });
  let previous: Promise<unknown> = Promise.resolve();
  function getInTurn(url: URL, timeoutMs: number): Promise<TextResponse> {
    const turn = previous;
    const response = sendAndRead(url, {}, timeoutMs, {
      async send(...args) {
        await turn;
        return transport.send(...args);
      },
    });
    // The connection returns to the pool a moment after its response has ended.
    previous = response.catch(() => undefined).then(() => nextTurn());
    return response;
  }
  return { get: getInTurn, close: transport.close };
}

/** Like `get`, but sends a body as JSON. */
export function put(url: URL | string, body: object, timeoutMs: number): Promise<TextResponse> {
  return sendAndRead(new URL(url), jsonRequest("PUT", body), timeoutMs, createTransport(unpinned));
}

export function post(url: URL | string, body: object, timeoutMs: number): Promise<TextResponse> {
  return sendAndRead(new URL(url), jsonRequest("POST", body), timeoutMs, createTransport(unpinned));
}

/**
 * Posts data that no intermediary may see. The node's TLS key is checked before anything is sent.
 *
 * @returns the JSON document in the response
 * @throws UnavailableError; RefusedError that names the node, if it refuses the request; NotMemberError if the response does
 * not match the schema
 */
export async function postPinned<Body>(
  url: URL,
  body: object,
  { signal, ...tls }: TlsOptions & Pick<HttpRequest, "signal">,
  schema: z.ZodType<Body>,
): Promise<Body> {
  const { status, text } = await sendAndRead(
    url,
    { ...jsonRequest("POST", body), signal },
    pinnedTimeoutMs,
    createTransport(tls),
  ).catch((cause: unknown) => {
    const message = `${url.origin}: ${describeError(cause)}${pinAdvice(cause)}`;
    throw new UnavailableError(message, { cause, hasResponded: false });
  });
  if (status === 200) return parseResponse(url, text, schema);
  const message = `${url.origin} responded with status ${status}: ${printable(readErrorDetail(text))}`;
  const problem = readJson(text, z.unknown());
  if (!unavailableStatuses.includes(status))
    throw new RefusedError(message, status, problem.ok ? problem.value : null);
  throw new UnavailableError(message, { hasResponded: true });
}

/** Parses the body of a successful response. @throws NotMemberError if it does not match the schema */
export function parseResponse<Body>(url: URL, text: string, schema: z.ZodType<Body>): Body {
  const parsed = readJson(text, schema);
  if (parsed.ok) return parsed.value;
  throw new NotMemberError(url);
}

function jsonRequest(method: string, body: object): HttpRequest {
  return { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
}

/** @throws the same errors as `get` */
async function sendAndRead(
  url: URL,
  request: HttpRequest,
  timeoutMs: number,
  transport: Pick<Transport, "send">,
): Promise<TextResponse> {
  const timeout = AbortSignal.timeout(timeoutMs);
  const signal =
    request.signal === undefined ? timeout : AbortSignal.any([timeout, request.signal]);
  try {
    const response = await transport.send(url, { ...request, signal });
    const peer = readPeer(response);
    const text = (await readResponseBody(response, responseBytesMax)).toString("utf8");
    return { status: response.statusCode ?? 0, text, peer };
  } catch (error) {
    throw timeout.aborted ? new ResponseTimeoutError(`no response in ${timeoutMs} ms`) : error;
  }
}

function readPeer({ socket }: IncomingMessage): TlsPeer | null {
  if (!(socket instanceof TLSSocket)) return null;
  const certificate = readPeerCertificate(socket);
  if (certificate === undefined) throw new Error("the server sent no TLS certificate");
  const key = hashKey(certificate).toString("hex");
  return { key, certificate, isTrustedByCa: socket.authorized };
}

function readErrorDetail(text: string): string {
  try {
    // etcd's routes put the message in `error` instead of `detail`.
    const { detail, error } = JSON.parse(text) as { detail?: unknown; error?: unknown };
    return String(detail ?? error);
  } catch {
    return "the body is not JSON";
  }
}
