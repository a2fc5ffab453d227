/** Stub cluster members that return one prepared response per request, and record the requests. */

export type RecordedRequest = {
  readonly member: string;
  readonly path: string;
  readonly key: string | null;
  readonly headers: Headers;
  readonly redirect: string | undefined;
};
type Responder = () => Response | Promise<Response>;

export const [a, b, c] = ["http://a", "http://b", "http://c"] as const;

/** @param responders each member's responses, in order; the last one is repeated */
export function stubMembers(responders: Readonly<Record<string, readonly Responder[]>>) {
  const asked: RecordedRequest[] = [];
  const fetch: typeof globalThis.fetch = async (url, { headers: sent, signal, redirect } = {}) => {
    const { origin: member, pathname, search } = new URL(String(url));
    const headers = new Headers(sent);
    signal?.throwIfAborted();
    const memberResponders = responders[member] ?? [unreachable];
    if (pathname === "/members")
      return json(Object.keys(responders).map((endpoint) => ({ endpoint })));
    const before = asked.filter((one) => one.member === member).length;
    const key = headers.get("idempotency-key");
    asked.push({ member, path: pathname + search, key, headers, redirect });
    const aborted = new Promise<never>((_, reject) => {
      signal?.addEventListener("abort", () => reject(signal.reason));
    });
    return Promise.race([
      (memberResponders[before] ?? memberResponders.at(-1) ?? unreachable)(),
      aborted,
    ]);
  };
  return { fetch, asked, order: () => asked.map(({ member }) => member) };
}

export const json = (value: unknown): Response => Response.json(value);

export function unreachable(): never {
  throw new TypeError("fetch failed");
}

export const silent = (): Promise<never> => new Promise(() => undefined);

export function problem(
  status: number,
  code: string,
  more: Readonly<Record<string, unknown>> = {},
  headers: Readonly<Record<string, string>> = {},
): Response {
  const outcome = status === 504 ? "indefinite" : "definite";
  const text = JSON.stringify({ status, code, title: code, outcome, ...more });
  return new Response(text, {
    status,
    headers: { "content-type": "application/problem+json", ...headers },
  });
}
