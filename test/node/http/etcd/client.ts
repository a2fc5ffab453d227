/** Makes the calls of etcd's API as JSON clients do, on a store with one member. */
import { calls } from "../../../../node/src/http/etcd/api.ts";
import { toFailure } from "../../../../node/src/http/etcd/context.ts";
import { fromJson, toJson } from "../../../../node/src/http/etcd/json.ts";
import { openStreamHandler, streams } from "../../../../node/src/http/etcd/streams.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { patienceMs } from "../../../support/patience.ts";
import { fixture } from "../fixture.ts";

export const base64 = (text: string) => Buffer.from(text).toString("base64");
export const patience = { timeout: patienceMs, interval: 5 };

type Asking = { readonly signal?: AbortSignal; readonly caller?: string | null };

/**
 * @param by the caller, unless a call names one
 *
 * @param token the token that streams are opened with
 *
 * @param api the calls that it reaches
 */
export function client(
  overrides: Partial<NodeApi> = {},
  by: string | null = null,
  token = "",
  api = { calls, streams },
) {
  const { service, asked } = fixture({ store: loneStore(), ...overrides });
  const never = new AbortController().signal;
  return {
    asked,
    async ask(path: string, body: object, { signal = never, caller = by }: Asking = {}) {
      const method = api.calls[path];
      if (method === undefined) throw new Error(`there is no ${path}`);
      const result = await method
        .run({ service, signal, caller, address: "" }, fromJson(method.request, body))
        .catch((error: unknown) => Promise.reject(new Error(toFailure(error).message)));
      return toJson(method.response, result) as Readonly<Record<string, unknown>>;
    },
    /** @param onResponse returns whether the client keeps up */
    listen(
      path: string,
      body: object,
      signal: AbortSignal,
      onResponse: (result: object) => boolean,
    ) {
      const streaming = api.streams[path];
      if (streaming === undefined) throw new Error(`there is no ${path}`);
      const { request, response } = streaming;
      return new Promise<void>((resolve, reject) => {
        const handler = openStreamHandler(
          streaming,
          { service, signal, caller: by, token, address: "" },
          {
            send: (result) => onResponse(toJson(response, result)),
            end: (error) => (error === undefined ? resolve() : reject(error)),
          },
        );
        handler?.receive(fromJson(request, body));
      });
    },
  };
}
