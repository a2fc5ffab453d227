/** Makes one HTTP call for a client, and classifies the outcome as ok, definitely failed, or unknown. */
import { Agent, type ClientRequest, type RequestOptions, request } from "node:http";
import { request as requestSecurely, Agent as SecureAgent } from "node:https";
import type { RootLogin } from "../../rootLogin.ts";

export type Call = {
  readonly url: string;
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  readonly timeoutMs: number;
  /** Makes the call as root. */
  readonly root?: RootLogin | undefined;
};

export type Reply =
  | { readonly outcome: "ok"; readonly body: unknown }
  /** `body`: the problem document, if one came. */
  | { readonly outcome: "failed" | "unknown"; readonly error: string; readonly body?: unknown };

const agent = new Agent({ keepAlive: true, maxSockets: Number.POSITIVE_INFINITY });
/** The run has started the members itself, and they have new keys after each restart. */
const anyCertificate = { rejectUnauthorized: false };
const secureAgent = new SecureAgent({ keepAlive: true, ...anyCertificate });
const unauthorized = 401;
/** Error codes that mean the connection was never established, so nothing was sent. */
const connectErrorCodes = ["ECONNREFUSED", "EHOSTUNREACH", "ENETUNREACH"];

export async function call({ root, ...plain }: Call): Promise<Reply> {
  if (root === undefined) return send(plain);
  const { origin } = new URL(plain.url);
  const token = await root.token(origin);
  if (token === null) return { outcome: "failed", error: "client.signIn" };
  const headers = { ...plain.headers, authorization: token };
  return send({ ...plain, headers }, () => root.discard(origin, token));
}

/** @param options without `agent`, the request shares the connections of all calls */
export function openRequest(url: string, options: RequestOptions): ClientRequest {
  return url.startsWith("https:")
    ? requestSecurely(url, { agent: secureAgent, ...anyCertificate, ...options })
    : request(url, { agent, ...options });
}

function send(
  { url, method, headers, body, timeoutMs }: Call,
  onUnauthorized?: () => void,
): Promise<Reply> {
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const length = { "content-length": Buffer.byteLength(body ?? "") };
    const outgoing = openRequest(url, { method, headers: { ...headers, ...length }, signal });
    outgoing.on("error", (error: NodeJS.ErrnoException) => {
      const code = error.code ?? error.message;
      const outcome = connectErrorCodes.includes(code) ? "failed" : "unknown";
      resolve({ outcome, error: signal.aborted ? "client.timeout" : code });
    });
    outgoing.on("response", (response) => {
      if (response.statusCode === unauthorized) onUnauthorized?.();
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", (error) => resolve({ outcome: "unknown", error: error.message }));
      response.on("end", () =>
        resolve(parseReply(response.statusCode ?? 0, Buffer.concat(chunks))),
      );
    });
    outgoing.end(body ?? undefined);
  });
}

/** @param text a problem document (RFC 9457) unless `status` is 200 */
function parseReply(status: number, text: Buffer): Reply {
  const body = parseJsonOrNull(text.toString("utf8"));
  if (status === 200 && body !== null) return { outcome: "ok", body };
  const { code = `http.${status}`, outcome } = (body ?? {}) as { code?: string; outcome?: string };
  return { outcome: outcome === "definite" ? "failed" : "unknown", error: code, body };
}

function parseJsonOrNull(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/** Keep-alive connections would keep this process running. */
export function closeConnections(): void {
  agent.destroy();
  secureAgent.destroy();
}
