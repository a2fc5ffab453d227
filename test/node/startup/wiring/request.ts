/** An HTTP client that opens a connection for each request, and accepts any server certificate. */
import { once } from "node:events";
import { type IncomingMessage, request as requestHttp } from "node:http";
import { type RequestOptions, request as requestHttps } from "node:https";
import { text as readText } from "node:stream/consumers";

export type Response = {
  readonly status: number;
  readonly text: string;
  readonly body: unknown;
  /** The header of that name, if the response has it. */
  readonly anchored?: unknown;
};

export function createRequester(origin: string) {
  /** @param route such as `GET /status` */
  return async (
    route: string,
    body?: object | number,
    options: RequestOptions = {},
  ): Promise<Response> => {
    const [method, path = ""] = route.split(" ");
    const send = origin.startsWith("https:") ? requestHttps : requestHttp;
    const request = send(origin + path, {
      method,
      agent: false,
      rejectUnauthorized: false,
      ...options,
    });
    request.end(JSON.stringify(body));
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const text = await readText(response);
    const isJson = response.headers["content-type"]?.includes("json") === true;
    const { anchored } = response.headers;
    return {
      status: response.statusCode ?? 0,
      text,
      body: isJson ? JSON.parse(text) : null,
      ...(anchored && { anchored }),
    };
  };
}

/** The body of a put of etcd's JSON API. */
export function toPut(key: string, value = ""): { key: string; value: string } {
  return { key: btoa(key), value: btoa(value) };
}
