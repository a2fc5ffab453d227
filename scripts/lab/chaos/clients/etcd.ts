/** Calls etcd's API through its JSON gateway. */
import { createInterface } from "node:readline";
import { fromJson, jsonSteps, toJson } from "../../../../node/src/http/etcd/json.ts";
import { create, type Message } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import type { NodeUnderTest } from "../../clusterUnderTest.ts";
import { call, openRequest } from "./call.ts";

type Method<Request, Response> = {
  readonly path: string;
  readonly request: Message<Request>;
  readonly response: Message<Response>;
};

export type EtcdResult<Response> =
  | { readonly outcome: "ok"; readonly response: Response }
  | { readonly outcome: "failed" | "unknown"; readonly error: string };

type Target = Pick<NodeUnderTest, "url" | "root">;

export const txn: Method<schema.TxnRequest, schema.TxnResponse> = {
  path: "kv/txn",
  request: schema.txnRequest,
  response: schema.txnResponse,
};
export const grant = {
  path: "lease/grant",
  request: schema.leaseGrantRequest,
  response: schema.leaseGrantResponse,
};
export const keepAlive = {
  path: "lease/keepalive",
  request: schema.leaseKeepAliveRequest,
  response: schema.leaseKeepAliveResponse,
};

const defaultTimeoutMs = 3_000;

export async function callEtcd<Request, Response>(
  { url, root }: Target,
  method: Method<Request, Response>,
  fields: Partial<Request>,
  timeoutMs = defaultTimeoutMs,
): Promise<EtcdResult<Response>> {
  const body = JSON.stringify(toJson(method.request, create(method.request, fields)));
  const headers = { "content-type": "application/json" };
  const target = `${url}/v3/${method.path}`;
  const reply = await call({ url: target, method: "POST", headers, body, timeoutMs, root });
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
export async function streamEtcd<Request, Response>(
  { url, root, silentMs, signal }: StreamOptions,
  method: Method<Request, Response>,
  fields: Partial<Request>,
  onResponse: (response: Response) => boolean,
): Promise<void> {
  const token = root === undefined ? "" : await root.token(url);
  if (token === null) return;
  const headers = token === "" ? {} : { authorization: token };
  return new Promise((resolve) => {
    const target = `${url}/v3/${method.path}`;
    // Uses a separate connection, so that other calls do not wait behind the stream.
    const outgoing = openRequest(target, {
      method: "POST",
      headers,
      agent: false,
      timeout: silentMs,
      signal,
    });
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

type StreamOptions = Target & {
  readonly silentMs: number;
  readonly signal: AbortSignal;
};
