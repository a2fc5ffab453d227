/** Sends HTTP requests to a node, and tells which key answered. */
import type { X509Certificate } from "node:crypto";
import { hash } from "node:crypto";
import { type IncomingMessage, request as requestPlain } from "node:http";
import { Agent, request as requestSecure } from "node:https";
import { TLSSocket } from "node:tls";
import { answerTo } from "../../node/src/runtime/calls/answerTo.ts";

export type Answer = {
  readonly status: number;
  readonly text: string;
  /** null: plain HTTP. */
  readonly peer: TlsPeer | null;
};

export type TlsPeer = {
  /** SHA-256 of the node's public key (DER, SubjectPublicKeyInfo), hex. */
  readonly key: string;
  readonly certificate: X509Certificate;
  /** Whether an authority that Node.js knows vouches for the certificate, and for this host. */
  readonly isVouchedFor: boolean;
};

const answerBytesMax = 8 * 1_048_576;

/** A node's own certificate has no authority behind it. Each connection shows its key anew. */
const agent = new Agent({ rejectUnauthorized: false, maxCachedSessions: 0 });

/**
 * Follows no redirection, and refuses no certificate: the caller decides how far to trust an
 * answer.
 *
 * @throws Error if there is no answer in time, or it is longer than any node gives
 */
export function get(url: URL | string, timeoutMs: number): Promise<Answer> {
  return ask(url, { method: "GET" }, timeoutMs);
}

/** Like `get`, but sends a body as JSON. */
export function put(url: URL | string, body: object, timeoutMs: number): Promise<Answer> {
  return ask(url, { method: "PUT", headers: asJson, body: JSON.stringify(body) }, timeoutMs);
}

export function post(url: URL | string, body: object, timeoutMs: number): Promise<Answer> {
  return ask(url, { method: "POST", headers: asJson, body: JSON.stringify(body) }, timeoutMs);
}

const asJson = { "content-type": "application/json" };

type Asking = {
  readonly method: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
};

async function ask(
  url: URL | string,
  { body, ...asking }: Asking,
  timeoutMs: number,
): Promise<Answer> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const isSecure = new URL(url).protocol === "https:";
    const options = { ...asking, signal };
    const request = isSecure
      ? requestSecure(url, { ...options, agent })
      : requestPlain(url, options);
    request.end(body);
    const response = await answerTo(request);
    const peer = peerOf(response);
    return { status: response.statusCode ?? 0, text: await textOf(response), peer };
  } catch (error) {
    throw signal.aborted ? new Error(`no answer in ${timeoutMs} ms`) : error;
  }
}

function peerOf({ socket }: IncomingMessage): TlsPeer | null {
  if (!(socket instanceof TLSSocket)) return null;
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) throw new Error("it shows no certificate");
  const key = hash("sha256", certificate.publicKey.export({ type: "spki", format: "der" }));
  return { key, certificate, isVouchedFor: socket.authorized };
}

async function textOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > answerBytesMax) throw new Error(`more than ${answerBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}
