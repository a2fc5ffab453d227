/** Calls a member or a sidecar in a way that every release understands. */
import { anyKey } from "../../../scripts/clusterAccess/tls.ts";
import { createTransport } from "../../../scripts/clusterAccess/transport.ts";
import { patienceMs } from "../../support/patience.ts";

export type Client = {
  readonly url: string;
  readonly token?: string;
};

export type Call = {
  /** A method and a path, such as `PUT /notes/a`. */
  readonly route: string;
  readonly body?: object;
  readonly headers?: Readonly<Record<string, string>>;
};

/** The password of every user in a frozen cluster. */
export const password = "frozen-password";

/** The caller has started the members itself, so their keys are not verified. */
const transport = createTransport({ pin: anyKey, keepAlive: true });

export function send({ url, token }: Client, { route, body, headers }: Call): Promise<Response> {
  const [method = "", path = ""] = route.split(" ");
  return transport.fetch(`${url}${path}`, {
    method,
    ...(body && { body: JSON.stringify(body) }),
    headers: {
      "content-type": "application/json",
      ...(token && { authorization: token }),
      ...headers,
    },
    signal: AbortSignal.timeout(patienceMs),
  });
}

/** @throws Error with the response, unless the call succeeds */
export async function call<Result>(client: Client, request: Call): Promise<Result> {
  const response = await send(client, request);
  const text = await response.text();
  if (!response.ok) throw new Error(`${request.route}: ${response.status} ${text}`);
  return JSON.parse(text) as Result;
}

export function callEtcd<Result>(client: Client, path: string, body: object = {}): Promise<Result> {
  return call(client, { route: `POST /v3/${path}`, body });
}

export async function signIn(url: string, name = "root"): Promise<Client> {
  const credentials = { name, password };
  const { token } = await callEtcd<{ token: string }>({ url }, "auth/authenticate", credentials);
  return { url, token };
}

export type Status = {
  readonly lastIndex: number;
  readonly anchor: { readonly index: number } | null;
};

export function fetchStatus(client: Client): Promise<Status> {
  return call(client, { route: "GET /status" });
}
