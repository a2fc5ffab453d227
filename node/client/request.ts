/** Builds the arguments of `fetch` from a route and its arguments. */
import { type CallKind, findCallKind } from "./callKind.ts";

/** Options for any call. */
export type CallOptions = {
  /** Aborts the call, which then throws the signal's reason. */
  readonly signal?: AbortSignal;
  /** The total time for all attempts, including backoff. The default is set in `createClient`. */
  readonly timeoutMs?: number;
};

export type CallInput = CallOptions & {
  readonly params?: Readonly<Record<string, string>>;
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  readonly body?: unknown;
  readonly idempotencyKey?: string;
  readonly consistency?: string;
  readonly anchored?: number;
};

export type Request = {
  readonly method: string;
  /** Includes the query. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  readonly kind: CallKind;
  /** The same for all attempts of a command; null for other calls. */
  readonly idempotencyKey: string | null;
  /** Whether the caller has chosen the key, and so relies on it. */
  readonly hasOwnKey?: boolean;
};

/** @throws TypeError for a parameter that is missing, or cannot be part of a path */
export function buildRequest(route: string, input: CallInput): Request {
  // Ignoring the option would let the caller believe in a guarantee that it does not have.
  if (input.anchored !== undefined) throw new TypeError("anchored: expected a key call");
  const [method = "", path = ""] = route.split(" ", 2);
  const filledPath = path.replace(/:(\w+)/g, (_, name: string) =>
    encodeSegment(name, input.params?.[name]),
  );
  const { consistency } = input;
  const query = Object.entries({ ...input.query, consistency }).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, String(value)]],
  );
  const search = query.length === 0 ? "" : `?${new URLSearchParams(Object.fromEntries(query))}`;
  const kind = findCallKind(method, filledPath, input.body);
  return {
    method,
    path: `${filledPath}${search}`,
    kind,
    // For requests from web pages, members accept only this content type, even if there is no body.
    headers: method === "GET" ? {} : { "content-type": "application/json" },
    idempotencyKey: kind === "command" ? (input.idempotencyKey ?? createIdempotencyKey()) : null,
    hasOwnKey: input.idempotencyKey !== undefined,
    body: input.body === undefined ? null : JSON.stringify(input.body),
  };
}

function encodeSegment(name: string, value: string | undefined): string {
  // URL normalization drops empty, "." and ".." segments, even if they are encoded, so the request would reach a
  // different route.
  if (value !== undefined && !/^\.{0,2}$|\p{Surrogate}/u.test(value))
    return encodeURIComponent(value);
  const got = value === undefined ? "nothing" : JSON.stringify(value);
  throw new TypeError(`params.${name}: expected a string other than "", "." and "..", got ${got}`);
}

/** Does not use `randomUUID`, which browsers provide only to pages served over TLS. */
function createIdempotencyKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
