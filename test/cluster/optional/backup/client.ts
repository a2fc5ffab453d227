/** One member's HTTP API, as a user who may sign in. */
import { patienceMs } from "../../../support/patience.ts";

export type Client = ReturnType<typeof createClient>;
export const base64 = (text: string): string => Buffer.from(text).toString("base64");

export function createClient(url: string) {
  let token = "";

  /** @param route a method and a path */
  function send(route: string, body?: object, headers: object = {}): Promise<Response> {
    const [method = "", path = ""] = route.split(" ");
    return fetch(url + path, {
      method,
      headers: {
        "content-type": "application/json",
        ...(token !== "" && { authorization: `Bearer ${token}` }),
        ...headers,
      },
      body: body instanceof Uint8Array ? body : ((body && JSON.stringify(body)) ?? null),
      signal: AbortSignal.timeout(patienceMs),
    });
  }

  /** @returns the JSON of the response, or else its text @throws Error unless the call succeeds */
  async function call<Result = unknown>(...request: Parameters<typeof send>): Promise<Result> {
    const response = await send(...request);
    const text = await response.text();
    if (!response.ok) throw new Error(`${request[0]}: ${response.status} ${text}`);
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    return (isJson ? JSON.parse(text) : text) as Result;
  }

  return {
    send,
    call,
    etcd: <Result = unknown>(path: string, body: object = {}) =>
      call<Result>(`POST /v3/${path}`, body),
    async signIn(name: string, password: string): Promise<string> {
      token = "";
      ({ token } = await call<{ token: string }>("POST /v3/auth/authenticate", { name, password }));
      return token;
    },
  };
}
