import { quoted } from "../errors.ts";

/** Thrown by `refuse`: it becomes the response to the call. */
export class Refusal extends Error {
  readonly status: number;
  readonly code: string;
  readonly more: Readonly<Record<string, unknown>>;

  constructor(status: number, code: string, more: Readonly<Record<string, unknown>> = {}) {
    super(code);
    this.status = status;
    this.code = code;
    this.more = more;
  }
}

/** Safe for anything that was thrown: some objects throw when they are examined. */
export function isRefusal(error: unknown): error is Refusal {
  try {
    return error instanceof Refusal;
  } catch {
    return false;
  }
}

export function refuse(
  status: number,
  code: string,
  more?: Readonly<Record<string, unknown>>,
): never {
  if (!Number.isInteger(status) || status < 400 || status > 499) {
    throw new Error(`refuse(${status}, "${code}"): expected a status from 400 to 499`);
  }
  throw new Refusal(status, code, more);
}

/**
 * Makes the `refuse` of one call. If the service refuses the thing that the path names, and gives no detail, the detail
 * says what was looked for and which route lists the existing ones. So `lot.unknown` is enough for `GET /lots/:id`.
 */
export function createRefuse(
  { calls }: { readonly calls: readonly { readonly route: string }[] },
  { path }: { readonly path: string },
  params: Readonly<Record<string, string>>,
): typeof refuse {
  return (status, code, more) => {
    const [, what] = /^(\w+)\.unknown$/.exec(code) ?? [];
    const [, list = "", collection = "", name = ""] = /^(.*?\/(\w+))\/:(\w+)/.exec(path) ?? [];
    // The path may name one thing, while another one in the body is unknown.
    if (what === undefined || !collection.startsWith(what)) return refuse(status, code, more);
    const isListed = calls.some(({ route }) => route === `GET ${list}`);
    const where = isListed ? `: GET ${list} lists them` : "";
    const detail = `there is no ${what} ${quoted(params[name])}${where}`;
    return refuse(status, code, { detail, ...more });
  };
}

/** Only for responses that are not stored in the log: a repeated request may succeed. */
export function unavailable(code: string, more?: Readonly<Record<string, unknown>>): never {
  throw new Refusal(503, code, more);
}

/** The refusal as a problem document (RFC 9457). */
export function formatProblem({ status, code, more }: Refusal): string {
  const type = `urn:dstack-cluster:problem:${code}`;
  const own = { type, title: code, status, code };
  const fields = { detail: `the service refused: ${code}`, outcome: "definite", ...more };
  // Twice: first for the order, and last because `more` may hold fields of the same names.
  return JSON.stringify({ ...own, ...fields, ...own });
}
