/** Sends requests to the members of a cluster, or of any etcd, over its JSON API. */

import { createSecureContext } from "node:tls";
import { type CallKind, findCallKind } from "../../node/client/callKind.ts";
import { readResponseBody } from "../../node/src/lib/httpResponse.ts";
import { decodeCertificates, decodePrivateKey } from "../../node/src/lib/pem.ts";
import { parseFile } from "../../node/src/lib/textFile.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { readCondition } from "../clusterAccess/conditions.ts";
import { MemberError, openMembers } from "../clusterAccess/members.ts";
import { explainProxyStatus } from "../clusterAccess/proxyStatus.ts";
import { memberUrl, RefusedError, unavailableStatuses } from "../clusterAccess/request.ts";
import { pinAdvice } from "../clusterAccess/tls.ts";
import {
  createTransport,
  defaultTransport,
  isConnectionRefused,
  type Transport,
} from "../clusterAccess/transport.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";

export type Member = {
  readonly url: string;
  /** The hash of the node's TLS key; null to verify its certificate against certificate authorities instead. */
  readonly pin: string | null;
};

export type Credentials = { readonly name: string; readonly password: string };

export type Access = Member & {
  /** Members that take over if the first one fails. */
  readonly others?: readonly Member[];
  /** Not needed if the server does not require authentication. */
  readonly user?: Credentials | null;
  /** How long a member may be silent, and at most how long to wait for a new leader. */
  readonly timeoutMs?: number;
  /** The token of a user who has signed in already. */
  readonly token?: string | undefined;
  /** `cacert`, `cert` and `key` are file paths. */
  readonly cacert?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
};

export type Etcd = {
  /**
   * Calls etcd's JSON API. If a member fails, a read is retried at another member, but a write is not.
   *
   * @throws Error with the server's message; UnansweredError, which is indefinite if a write may have run
   */
  request(path: string, body: object): Promise<Readonly<Record<string, unknown>>>;
  /**
   * Increments a cluster's counter.
   * @throws Error with the server's message
   */
  increment(by: number, idempotencyKey: string | null): Promise<void>;
  /**
   * Calls one of the node's own routes, which must be safe to repeat.
   * @throws Error with the server's message
   */
  call(path: string, options: Pick<Call, "method" | "body" | "headers">): Promise<JsonObject>;
  /**
   * Calls a route that streams its response. If `read` throws MemberError, it is called again for another member.
   * @throws Error with the server's message; whatever else `read` throws
   */
  stream<Result>(
    path: string,
    read: (body: AsyncIterable<Uint8Array>, url: string) => Promise<Result>,
    body?: object,
  ): Promise<Result>;
  close(): void;
};

const callTimeoutMs = 60_000;
/** The maximum length of a JavaScript string. */
const responseBytesMax = 512 * 1_024 * 1_024 - 32;
/** How long to wait for a new leader. */
const electionMsMax = 30_000;
const unauthorized = 401;

type Call = {
  readonly path: string;
  readonly method?: "GET" | "PUT";
  /** JSON, or bytes. A GET sends none. */
  readonly body: object;
  /** Reads a successful response, which may take any time while bytes arrive. Its result becomes the field `result`. */
  readonly read?: (body: AsyncIterable<Uint8Array>, url: string) => Promise<unknown>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly kind: CallKind;
};
type Failure = { readonly cause?: unknown; readonly isTemporary: boolean };

type HttpResponse = {
  readonly url: string;
  readonly path: string;
  readonly status: number;
  /** null if it is not a JSON object. */
  readonly body: JsonObject | null;
  /** The size of the request's body. */
  readonly sentBytes: number;
};

type JsonObject = Readonly<Record<string, unknown>>;

export async function openEtcd(access: Access): Promise<Etcd> {
  const { user = null, others = [], timeoutMs = callTimeoutMs } = access;
  const transports = new Map(
    [access, ...others].map((member) => [member.url, openTransport(member, access)]),
  );
  const failover = openMembers([...transports.keys()]);
  /**
   * A single URL may have several members behind it, as with `connect` or a load balancer, so its failures are retried
   * too. But until a member has responded the URL may simply be wrong, and the first failure is final.
   */
  let hasServed = false;
  let { token = "" } = access;

  async function sendTo(url: string, call: Call, signal: AbortSignal): Promise<HttpResponse> {
    function fail(message: string, { cause, isTemporary }: Failure): never {
      if (!hasServed && transports.size === 1) throw new Error(message, { cause });
      throw new MemberError(message, { cause, isTemporary });
    }

    const transport = transports.get(url) ?? defaultTransport;
    const response = await post({ url, transport, token, signal, timeoutMs }, call).catch(
      (cause: unknown) => {
        if (cause instanceof ReadError) throw cause.cause;
        if (cause instanceof TimeoutError)
          return fail(cause.message, { cause, isTemporary: false });
        const reason = describeError(signal.aborted ? signal.reason : cause);
        const isTemporary = hasServed && isDisconnection(cause);
        return fail(`${url}: ${reason}${pinAdvice(cause)}${advise(cause)}`, { cause, isTemporary });
      },
    );
    if (unavailableStatuses.includes(response.status)) {
      // An error code shows that this is a member, for example of a cluster that has only just started.
      const { code } = response.body ?? {};
      hasServed ||= typeof code === "string";
      const cause = new RefusedError(describeRefusal(response), response.status, response.body);
      fail(cause.message, { cause, isTemporary: true });
    }
    if (!isFromEtcd(response, call)) fail(describeWrongServer(response), { isTemporary: false });
    hasServed = true;
    return response;
  }

  function send(call: Call): Promise<HttpResponse> {
    return failover.send((url, signal) => sendTo(url, call, signal), {
      kind: call.kind,
      waitMs: Math.min(electionMsMax, timeoutMs),
    });
  }

  async function signIn(): Promise<void> {
    if (user === null) return;
    token = "";
    const response = await send({ path: "/v3/auth/authenticate", body: user, kind: "read" });
    ({ token } = requireSuccess(response) as { readonly token: string });
  }

  async function sendAuthenticated(call: Call) {
    const response = await send(call);
    if (response.status !== unauthorized || user === null) return requireSuccess(response);
    // Tokens expire, on some etcd servers after five minutes.
    await signIn();
    return requireSuccess(await send(call));
  }

  await signIn();
  return {
    request: (path, body) =>
      sendAuthenticated({
        path: `/v3/${path}`,
        body,
        kind: findCallKind("POST", `/v3/${path}`, body),
      }),
    async increment(by, key) {
      const headers = key === null ? {} : { "idempotency-key": key };
      await sendAuthenticated({
        path: "/increment",
        body: { by },
        headers,
        kind: key === null ? "write" : "command",
      });
    },
    call: (path, options) => sendAuthenticated({ ...options, path, kind: "command" }),
    async stream(path, read, body = {}) {
      const { result } = await sendAuthenticated({ path, body, read, kind: "read" });
      return result as Awaited<ReturnType<typeof read>>;
    },
    close() {
      for (const transport of transports.values()) transport.close();
    },
  };
}

/** Makes one call to etcd's JSON API over a connection of its own. @param path the part after `/v3/` */
export async function callOnce(access: Access, path: string, body: object): Promise<JsonObject> {
  const etcd = await openEtcd(access);
  return await etcd.request(path, body).finally(etcd.close);
}

class TimeoutError extends Error {}
/** Wraps an error of a call's `read`, which decides by itself whether another member is tried. */
class ReadError extends Error {}

type Connection = {
  readonly url: string;
  readonly transport: Transport;
  readonly token: string;
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
};

async function post(
  { url, transport, token, signal, timeoutMs }: Connection,
  call: Call,
): Promise<HttpResponse> {
  const { method = "POST", body, read } = call;
  const timeout = new AbortController();
  const timer = setTimeout(
    () => timeout.abort(new TimeoutError(describeTimeout(url, timeoutMs))),
    timeoutMs,
  );
  const isBytes = body instanceof Uint8Array;
  const payload = isBytes ? body : JSON.stringify(body);
  const sentBytes = Buffer.byteLength(payload);

  async function* withIdleTimeout(chunks: AsyncIterable<Uint8Array>) {
    for await (const chunk of chunks) {
      timer.refresh();
      yield chunk;
    }
  }

  try {
    const response = await transport.send(memberUrl(url, call.path), {
      method,
      ...(method !== "GET" && { body: payload }),
      headers: {
        "content-type": isBytes ? "application/octet-stream" : "application/json",
        ...(token && { authorization: token }),
        ...call.headers,
      },
      signal: AbortSignal.any([signal, timeout.signal]),
    });
    const status = response.statusCode ?? 0;
    if (read === undefined || status !== 200) {
      const text = (await readResponseBody(response, responseBytesMax)).toString("utf8");
      return { url, path: call.path, status, body: parseJsonObject(text), sentBytes };
    }
    const result = await read(withIdleTimeout(response), url)
      .catch((cause: unknown) => Promise.reject(new ReadError("", { cause })))
      .finally(() => response.destroy());
    return { url, path: call.path, status, body: { result }, sentBytes };
  } catch (error) {
    throw timeout.signal.aborted && !(error instanceof ReadError) ? timeout.signal.reason : error;
  } finally {
    clearTimeout(timer);
  }
}

function advise(error: unknown): string {
  if (isDisconnection(error) || isConnectionRefused(error))
    return "; check that the members are running, as `dstack-cluster doctor` does";
  const { code } = error as NodeJS.ErrnoException;
  return code === "ERR_SSL_WRONG_VERSION_NUMBER" ? "; this port has no TLS, so use http://" : "";
}

function isDisconnection(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ECONNRESET" || code === "EPIPE";
}

/** Every successful response of etcd's API has a `header`. */
function isFromEtcd(response: HttpResponse, { path }: Call): boolean {
  const fields = response.body;
  if (fields === null) return ![200, 404, 405].includes(response.status);
  if (response.status !== 200 || "error" in fields) return true;
  return !path.startsWith("/v3/") || "header" in fields;
}

function describeWrongServer({ url, status }: HttpResponse): string {
  return `${url} is not a member of a cluster (unexpected response with status ${status}); expected an etcd client URL`;
}

function describeTimeout(url: string, timeoutMs: number): string {
  return `${url}: no response in ${timeoutMs / 1_000} s; check that the member is running, or name several members with --cluster`;
}

function requireSuccess(response: HttpResponse): Readonly<Record<string, unknown>> {
  const fields = response.body;
  const { error } = fields ?? {};
  if (fields !== null && response.status === 200 && error === undefined) return fields;
  throw new RefusedError(describeRefusal(response), response.status, fields);
}

function describeRefusal(response: HttpResponse): string {
  const { url, path, status } = response;
  const fields = response.body;
  if (fields === null) {
    const explanation = explainProxyStatus(new URL(url), status, response.sentBytes);
    return `${url} responded with status ${status} and no JSON: ${explanation ?? "is it an etcd client URL?"}`;
  }
  const { error, message, detail, code } = fields;
  if (code === "request.unknownPath" && path.includes("/@cluster/"))
    return `${url} lacks the route ${path}: expected the client port of a member of 0.7.0 or later`;
  const reason = printable(String(message ?? error ?? detail ?? `status ${status}`));
  if (readCondition(fields) === "noToken")
    return `${url}: permissions are on: expected --user or --token`;
  const isUnauthenticated = readCondition(fields) === "userEmpty";
  return `${url}: ${reason}${isUnauthenticated ? ": expected --user or --token, or a --cert that the member accepts" : ""}`;
}

function parseJsonObject(text: string): JsonObject | null {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" ? (value as JsonObject | null) : null;
  } catch {
    return null;
  }
}

function openTransport({ url, pin }: Member, { cacert, cert, key }: Access): Transport {
  if (!url.startsWith("https:")) return createTransport({ pin });
  const files = Object.entries({ ca: cacert, cert, key }).flatMap(([name, file]) =>
    file === undefined
      ? []
      : [[name, parseFile(file, name === "key" ? decodePrivateKey : decodeCertificates)]],
  );
  try {
    const secureContext = createSecureContext({
      ...Object.fromEntries(files),
      // As in curl and etcdctl, each listed authority is trusted by itself, even if it is not a root.
      allowPartialTrustChain: cacert !== undefined,
    });
    return createTransport({ pin, secureContext, keepAlive: true });
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "ERR_OSSL_X509_KEY_VALUES_MISMATCH") throw cause;
    throw new UsageError(`--key ${key}: expected the key of the certificate ${cert}`, { cause });
  }
}
