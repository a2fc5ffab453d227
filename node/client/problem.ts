/** Parses error responses. */
import type { Problem } from "./errors.ts";

/** HTTP status codes: timeout, wrong node, too many requests, and three that mean that no server is available. */
const retryableStatuses = [408, 421, 429, 502, 503, 504];

/** `http.404` and `http.405` are responses without a problem document, so they do not come from a member. */
const retryableCodes = ["receipt.notYet", "http.404", "http.405"];

/** Whether the same call may succeed soon, or with another member. */
export function isRetryable({ status, code, outcome }: Problem): boolean {
  return (
    outcome === "indefinite" || retryableStatuses.includes(status) || retryableCodes.includes(code)
  );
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
  const outcome = status < 500 ? "definite" : "indefinite";
  const title = `expected a problem document, got ${JSON.stringify(text.slice(0, 200))}`;
  return { status, code: `http.${status}`, title, outcome };
}

/** @returns undefined if the header is missing, or a web page may not read it */
export function parseRetryAfterMs({ headers }: Response): number | undefined {
  const seconds = Number(headers.get("retry-after") ?? Number.NaN);
  return Number.isFinite(seconds) ? Math.max(0, seconds) * 1_000 : undefined;
}
