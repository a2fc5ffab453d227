/** Parses error responses. */
import { sealedBytesMax } from "../src/sealed/encapsulation.ts";
import type { Problem } from "./errors.ts";

/** HTTP status codes: timeout, wrong node, too many requests, and three that mean that no server is available. */
const retryableStatuses = [408, 421, 429, 502, 503, 504];

/** `http.404` and `http.405` are responses without a problem document. Unless they are etcd's, they do not come from a member. */
const retryableCodes = ["receipt.notYet", "http.404", "http.405"];

/** gRPC's code for a call that was cancelled while it ran. */
const grpcCancelled = 1;

/** Whether the response is neither a member's problem document nor an error of etcd's API. */
export function isForeign({ code, grpcCode }: Problem): boolean {
  return code.startsWith("http.") && grpcCode === undefined;
}

/** Whether the same call may succeed soon, or with another member. */
export function isRetryable({ status, code, outcome, grpcCode }: Problem): boolean {
  if (outcome === "indefinite" || retryableStatuses.includes(status)) return true;
  return grpcCode === undefined && retryableCodes.includes(code);
}

/**
 * The response may come from a proxy, in another format. In that case it is unknown whether the call reached a member.
 */
export async function readProblem(response: Response): Promise<Problem> {
  const { status, headers } = response;
  // A browser hides everything about a redirect from the page, even its status.
  if (response.type === "opaqueredirect" || (status >= 300 && status < 400)) {
    const location = headers.get("location") ?? "an unknown location";
    const title = `expected a member, got a redirect to ${location}; commands do not follow redirects`;
    return { status, code: "http.redirection", title, outcome: "indefinite" };
  }
  const text = await response.text();
  if (headers.get("content-type")?.startsWith("application/problem+json")) {
    const problem = JSON.parse(text) as Problem;
    if (problem.outcome !== undefined) return problem;
  }
  const etcdError = parseEtcdError(text);
  const title =
    etcdError?.message ?? `expected a problem document, got ${JSON.stringify(text.slice(0, 200))}`;
  // etcd's clients know its errors by their texts. This one means that the call has not run.
  const hasNoLeader = title === "etcdserver: no leader";
  const isRefusal = status < 500 && etcdError?.code !== grpcCancelled;
  const outcome = isRefusal || hasNoLeader ? "definite" : "indefinite";
  const problem = { status, code: `http.${status}`, title, outcome } as const;
  return etcdError === null ? problem : { ...problem, grpcCode: etcdError.code };
}

/** @returns null for other text, such as a proxy's */
export function parseEtcdError(text: string): { code: number; message: string } | null {
  try {
    const { code, message } = JSON.parse(text);
    return typeof code === "number" ? { code, message: String(message) } : null;
  } catch {
    return null;
  }
}

/** @returns undefined if the header is missing, or a web page may not read it */
export function parseRetryAfterMs({ headers }: Response): number | undefined {
  const seconds = Number(headers.get("retry-after") ?? Number.NaN);
  return Number.isFinite(seconds) ? Math.max(0, seconds) * 1_000 : undefined;
}

/** The refusal of an encrypted request that no member would accept. */
export function tooLargeResponse(bytes: number): Response {
  const code = "request.tooLarge";
  const detail = `the request: expected at most ${sealedBytesMax} bytes after encryption, got ${bytes}`;
  const problem: Problem = { status: 413, code, title: code, detail, outcome: "definite" };
  const headers = { "content-type": "application/problem+json" };
  return new Response(JSON.stringify(problem), { status: 413, headers });
}
