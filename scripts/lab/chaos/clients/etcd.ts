/** Calls etcd's API through its JSON gateway. */
import { request } from "node:http";
import { createInterface } from "node:readline";
import { fromJson, jsonSteps, toJson } from "../../../../node/src/http/etcd/json.ts";
import { create, type Message } from "../../../../node/src/stateMachine/etcd/message.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { call } from "./call.ts";

export type Method<Request, Response> = {
  readonly path: string;
  readonly request: Message<Request>;
  readonly response: Message<Response>;
};

export type EtcdResult<Response> =
  | { readonly outcome: "ok"; readonly response: Response }
  | { readonly outcome: "failed" | "unknown"; readonly error: string };

const timeoutMs = 3_000;

export async function callEtcd<Request, Response>(
  url: string,
  method: Method<Request, Response>,
  fields: Partial<Request>,
): Promise<EtcdResult<Response>> {
  const body = JSON.stringify(toJson(method.request, create(method.request, fields)));
  const headers = { "content-type": "application/json" };
  const target = `${url}/v3/${method.path}`;
  const reply = await call({ url: target, method: "POST", headers, body, timeoutMs });
  if (reply.outcome !== "ok") return reply;
  // A streaming call wraps each response in `result`. Here it sends only one response.
  const { result = reply.body } = reply.body as { readonly result?: unknown };
  return { outcome: "ok", response: fromJson(method.response, result) };
}

/**
 * Reads a streaming call until it ends, nothing has arrived for `silentMs`, or `signal` is aborted.
 *
 * @param onResponse receives each response, and returns whether to continue
 */
export function streamEtcd<Request, Response>(
  { url, silentMs, signal }: StreamOptions,
  method: Method<Request, Response>,
  fields: Partial<Request>,
  onResponse: (response: Response) => boolean,
): Promise<void> {
  return new Promise((resolve) => {
    const target = `${url}/v3/${method.path}`;
    // Uses a separate connection, so that other calls do not wait behind the stream.
    const outgoing = request(target, { method: "POST", agent: false, timeout: silentMs, signal });
    outgoing.on("timeout", () => outgoing.destroy());
    outgoing.on("error", () => undefined);
    outgoing.on("close", resolve);
    outgoing.on("response", (incoming) => {
      const lines = createInterface({ input: incoming });
      lines.on("error", () => undefined);
      lines.on("line", (line) => {
        const { result } = finish(jsonSteps(line)) as { readonly result?: unknown };
        const shouldContinue =
          result !== undefined && onResponse(fromJson(method.response, result));
        if (!shouldContinue) outgoing.destroy();
      });
    });
    outgoing.end(JSON.stringify(toJson(method.request, create(method.request, fields))));
  });
}

type StreamOptions = {
  readonly url: string;
  readonly silentMs: number;
  readonly signal: AbortSignal;
};
