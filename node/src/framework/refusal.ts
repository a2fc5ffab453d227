import { quoted } from "../errors.ts";

/**
 * Marks refusals. A user's service may import another copy of this file than the node runs, so `instanceof` would miss
 * its refusals.
 */
const refusalKind = Symbol.for("dstack-cluster.refusalKind");

/** Thrown by `refuse`: it becomes the response to the call. */
export class Refusal extends Error {
  readonly status: number;
  readonly code: string;
  /** Additional fields of the problem document. */
  readonly more: Readonly<Record<string, unknown>>;

  constructor(status: number, code: string, more: Readonly<Record<string, unknown>> = {}) {
    super(code);
    this.status = status;
    this.code = code;
    this.more = more;
  }
}

/** A refusal that a retry may not get, so it is not stored under the idempotency key. */
export class TemporaryRefusal extends Refusal {
  constructor(status: number, code: string, more: Refusal["more"] & { readonly detail: string }) {
    super(status, code, more);
    this.message = more.detail;
  }
}

Object.defineProperty(Refusal.prototype, refusalKind, { value: "definite" });
Object.defineProperty(TemporaryRefusal.prototype, refusalKind, { value: "temporary" });

/** Safe to call with any thrown value, including objects that throw when they are inspected. */
export function isRefusal(error: unknown): error is Refusal {
  try {
    return error instanceof Error && refusalKind in error;
  } catch {
    return false;
  }
}

export function isTemporaryRefusal(error: unknown): error is TemporaryRefusal {
  return isRefusal(error) && Reflect.get(error, refusalKind) === "temporary";
}

export function refuse(
  status: number,
  code: string,
  details?: Readonly<Record<string, unknown>>,
): never {
  if (!Number.isInteger(status) || status < 400 || status > 499) {
    throw new Error(`refuse(${status}, "${code}"): expected a status from 400 to 499`);
  }
  throw new Refusal(status, code, details);
}

/**
 * Creates the `refuse` function for one call. If the service reports that the resource in the path is unknown, and
 * gives no detail, a default detail names the resource and the route that lists the existing ones. So `GET /lots/:id`
 * only needs to refuse with `lot.unknown`.
 */
export function createRefuse(
  { calls }: { readonly calls: readonly { readonly route: string }[] },
  { path }: { readonly path: string },
  params: Readonly<Record<string, string>>,
): typeof refuse {
  return (status, code, details) => {
    const [, resourceKind] = /^(\w+)\.unknown$/.exec(code) ?? [];
    const [, listPath = "", collection = "", name = ""] = /^(.*?\/(\w+))\/:(\w+)/.exec(path) ?? [];
    // The unknown resource may be named in the body, and differ from the resource in the path.
    if (resourceKind === undefined || !collection.startsWith(resourceKind))
      return refuse(status, code, details);
    const isListed = calls.some(({ route }) => route === `GET ${listPath}`);
    const listHint = isListed ? `: GET ${listPath} lists them` : "";
    const detail = `there is no ${resourceKind} ${quoted(params[name])}${listHint}`;
    return refuse(status, code, { detail, ...details });
  };
}

/** Only for responses that are not stored in the log: a repeated request may succeed. */
export function unavailable(code: string, details?: Readonly<Record<string, unknown>>): never {
  throw new Refusal(503, code, details);
}

/** The refusal as a problem document (RFC 9457). */
export function formatProblem({ status, code, more }: Refusal): string {
  const type = `urn:dstack-cluster:problem:${code}`;
  const standardFields = { type, title: code, status, code };
  const fields = { detail: `the service refused: ${code}`, outcome: "definite", ...more };
  // The standard fields are spread twice: first so that they lead the document, and last so that `details` cannot override
  // them.
  return JSON.stringify({ ...standardFields, ...fields, ...standardFields });
}
