/**
 * Signed requests to an S3-compatible store, with timeouts and retries. The endpoint and the credentials always come
 * from the configuration, and redirects are not followed.
 */
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import aws4 from "aws4";
import { getErrorMessage } from "../../errors.ts";
import { openRequest } from "../../lib/httpRequest.ts";
import { readResponseBody, waitForResponse } from "../../lib/httpResponse.ts";

export type S3Options = {
  /** An origin, such as https://s3.example. */
  readonly endpoint: string;
  readonly bucket: string;
  readonly region: string;
  /** Whether the bucket's name goes into the path or into the host name. */
  readonly style: "path" | "virtual";
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** The cluster time. A store refuses signatures whose time is off by 15 minutes. */
  readonly nowMs: () => number;
  /** An attempt fails when no byte has moved for this long. */
  readonly idleMsMax?: number;
  /** The pause before each retry. */
  readonly retryPausesMs?: readonly number[];
};

/** The store verifies both hashes. Buckets with Object Lock require the MD5. */
export type Payload = { readonly bytes: Uint8Array; readonly sha256: string; readonly md5: string };

export type S3Request = {
  /** The name of the operation in S3's documentation, for error messages. */
  readonly operation: string;
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** Must need no escaping in a URL. Empty for a request to the bucket. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly payload?: Payload;
  /** The element that the response must have. Any web server may respond with 200, and S3 does so even for errors. */
  readonly expectedElement?: string;
  /** Whether the store may work for minutes before it responds. */
  readonly isSlow?: boolean;
  readonly signal: AbortSignal;
};

export type S3Response = { readonly etag: string | undefined; readonly xml: string };
/** @throws Error with a message that anyone may read; the signal's reason */
export type SendRequest = (request: S3Request) => Promise<S3Response>;

type Failure = { readonly reason: string; readonly isTemporary: boolean };

const responseBytesMax = 4 * 1_048_576;
/** Together with the idle timeout, these limit an attempt at a store that keeps sending or reading very slowly. */
const [attemptMsMin, bytesPerMsMin] = [900_000, 100];
const temporaryCodes = ["RequestTimeout", "BadDigest", "XAmzContentSHA256Mismatch"];
const remedies: Readonly<Record<string, string>> = {
  AccessDenied: "check the permissions of BACKUP_S3_CREDENTIALS",
  InvalidAccessKeyId: "check BACKUP_S3_CREDENTIALS",
  SignatureDoesNotMatch: "check BACKUP_S3_CREDENTIALS",
  NoSuchBucket: "create the bucket, or check BACKUP_S3_URL and BACKUP_S3_STYLE",
  AuthorizationHeaderMalformed: "check BACKUP_S3_REGION",
  PermanentRedirect: "set BACKUP_S3_ENDPOINT to the endpoint of the bucket's region",
  RequestTimeTooSkewed: "check the clocks of this member and of the store",
};

export function createRequestSender(options: S3Options): SendRequest {
  const { retryPausesMs = [1_000, 2_000, 4_000, 8_000] } = options;
  return async function send(request) {
    const { operation, signal } = request;
    for (let retries = 0; ; retries += 1) {
      const outcome = await attempt(options, request);
      if (!("reason" in outcome)) return outcome;
      signal.throwIfAborted();
      const pauseMs = outcome.isTemporary ? retryPausesMs[retries] : undefined;
      if (pauseMs === undefined) throw new Error(`${operation} failed: ${outcome.reason}`);
      await sleep(pauseMs, null, { signal });
    }
  };
}

export function createPayload(text: string): Payload {
  return {
    bytes: Buffer.from(text),
    sha256: createHash("sha256").update(text).digest("hex"),
    md5: createHash("md5").update(text).digest("base64"),
  };
}

async function attempt(options: S3Options, request: S3Request): Promise<S3Response | Failure> {
  const { method, payload = createPayload(""), signal } = request;
  const idleMsMax = (options.idleMsMax ?? 30_000) * (request.isSlow === true ? 10 : 1);
  const { url, headers } = sign(options, request, payload);
  const outgoing = openRequest(url, { method, headers, signal, timeout: idleMsMax });
  let timeoutReason: string | null = null;

  function giveUp(reason: string): void {
    timeoutReason = reason;
    outgoing.destroy();
  }

  outgoing.on("timeout", () => giveUp(`the store was silent for ${idleMsMax / 1_000} s`));
  const attemptMsMax = attemptMsMin + payload.bytes.length / bytesPerMsMin;
  const timer = setTimeout(giveUp, attemptMsMax, "the store is too slow").unref();
  try {
    const incoming = await waitForResponse(outgoing.end(payload.bytes));
    const xml = (await readResponseBody(incoming, responseBytesMax)).toString();
    return (
      findFailure(request, incoming.statusCode ?? 0, xml) ?? { etag: incoming.headers.etag, xml }
    );
  } catch (error) {
    return { reason: timeoutReason ?? getErrorMessage(error), isTemporary: true };
  } finally {
    clearTimeout(timer);
    // A store may respond before it has read the payload, whose buffer the caller uses again.
    if (!outgoing.writableFinished) outgoing.destroy();
  }
}

function sign(options: S3Options, { method, key, query = {} }: S3Request, payload: Payload) {
  const { endpoint, bucket, region, style, credentials, nowMs } = options;
  const url = new URL(endpoint);
  if (style === "virtual") url.hostname = `${bucket}.${url.hostname}`;
  url.pathname = style === "virtual" ? key : `${bucket}${key === "" ? "" : "/"}${key}`;
  url.search = Object.entries(query)
    .map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
    .join("&");
  const bodyHeaders = {
    "content-length": String(payload.bytes.length),
    "content-md5": payload.md5,
    "content-type": "application/octet-stream",
  };
  const headers = {
    ...(method === "PUT" || method === "POST" ? bodyHeaders : {}),
    "x-amz-content-sha256": payload.sha256,
    "x-amz-date": new Date(nowMs()).toISOString().replaceAll(/[:-]|\.\d+/g, ""),
  };
  const path = url.pathname + url.search;
  const unsigned = { service: "s3", region, method, host: url.host, path, headers };
  return { url, headers: aws4.sign(unsigned, credentials).headers };
}

/** Uses only the error's code, because its message may repeat the access key. */
function findFailure({ expectedElement }: S3Request, status: number, xml: string): Failure | null {
  const code = /<Error[\s>].*?<Code>([A-Za-z0-9.]{1,64})<\/Code>/s.exec(xml.slice(0, 4_096))?.[1];
  const isOk = status >= 200 && status < 300;
  if (isOk && code === undefined) {
    if (expectedElement === undefined || xml.includes(`<${expectedElement}`)) return null;
    return { reason: "the response is not from S3; check BACKUP_S3_ENDPOINT", isTemporary: false };
  }
  const remedy = code !== undefined && Object.hasOwn(remedies, code) ? `; ${remedies[code]}` : "";
  return {
    reason: `status ${status}${code === undefined ? "" : ` (${code})`}${remedy}`,
    isTemporary:
      isOk || status >= 500 || [408, 429].includes(status) || temporaryCodes.includes(code ?? ""),
  };
}
