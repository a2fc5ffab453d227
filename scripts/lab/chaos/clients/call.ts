/** Makes one HTTP call for a client, and classifies the outcome as ok, definitely failed, or unknown. */
import { Agent, request } from "node:http";

export type Call = {
  readonly url: string;
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  readonly timeoutMs: number;
};

export type Reply =
  | { readonly outcome: "ok"; readonly body: unknown }
  /** `body`: the problem document, if one came. */
  | { readonly outcome: "failed" | "unknown"; readonly error: string; readonly body?: unknown };

const agent = new Agent({ keepAlive: true, maxSockets: Number.POSITIVE_INFINITY });
/** Error codes that mean the connection was never established, so nothing was sent. */
const connectErrorCodes = ["ECONNREFUSED", "EHOSTUNREACH", "ENETUNREACH"];

export function call({ url, method, headers, body, timeoutMs }: Call): Promise<Reply> {
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(timeoutMs);
    const length = { "content-length": Buffer.byteLength(body ?? "") };
    const outgoing = request(url, { method, agent, headers: { ...headers, ...length }, signal });
    outgoing.on("error", (error: NodeJS.ErrnoException) => {
      const code = error.code ?? error.message;
      const outcome = connectErrorCodes.includes(code) ? "failed" : "unknown";
      resolve({ outcome, error: signal.aborted ? "client.timeout" : code });
    });
    outgoing.on("response", (response) => {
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
}
