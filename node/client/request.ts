/** Builds the arguments of `fetch` from a route and its arguments. */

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
  /** The same for all attempts of a command; null for a read-only call. */
  readonly idempotencyKey: string | null;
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
  const isQuery = method === "GET";
  const idempotencyKey = isQuery ? null : (input.idempotencyKey ?? createIdempotencyKey());
  return {
    method,
    path: `${filledPath}${search}`,
    idempotencyKey,
    // For requests from web pages, members accept only this content type, even if there is no body.
    headers: isQuery
      ? {}
      : { "content-type": "application/json", "idempotency-key": `${idempotencyKey}` },
    body: input.body === undefined ? null : JSON.stringify(input.body),
  };
}

function encodeSegment(name: string, value: string | undefined): string {
  // URL normalization drops empty, "." and ".." segments, even if they are encoded, so the request would reach a
  // different route.
  if (value !== undefined && !/^\.{0,2}$/.test(value)) return encodeURIComponent(value);
  const got = value === undefined ? "nothing" : JSON.stringify(value);
  throw new TypeError(`params.${name}: expected a string other than "", "." and "..", got ${got}`);
}

/** Does not use `randomUUID`, which browsers provide only to pages served over TLS. */
function createIdempotencyKey(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
