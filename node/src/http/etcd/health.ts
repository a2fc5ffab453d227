/**
 * The health checks that load balancers and Kubernetes' probes use with an etcd member: gRPC's health service, /livez
 * and /readyz.
 *
 * @see https://github.com/grpc/grpc/blob/master/doc/health-checking.md
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { toReadiness } from "../../runtime/report/readiness.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { message, oneOf, text, type ValueOf } from "../../stateMachine/etcd/message.ts";
import { toAbortSignal } from "./callSignal.ts";
import type { Call } from "./context.ts";
import type { Method } from "./method.ts";
import type { ResponseStream, StreamHandler } from "./streamTypes.ts";

export const healthRequest = message({ service: text(1) });
export const healthResponse = message({
  status: oneOf(1, ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"]),
});
type Request = ValueOf<typeof healthRequest>;
type Response = ValueOf<typeof healthResponse>;

/** As in etcd, only the server as a whole has a status. Its name is empty. */
function getServingStatus({ service }: Call, request: Request): Response["status"] {
  if (request.service !== "") return "SERVICE_UNKNOWN";
  return toReadiness(service.health()).ok ? "SERVING" : "NOT_SERVING";
}

export const checkHealth: Method = {
  request: healthRequest,
  response: healthResponse,
  async run(call, request) {
    const status = getServingStatus(call, request as Request);
    if (status === "SERVICE_UNKNOWN") throw new EtcdError("unknownService");
    return { status };
  },
};

const pollIntervalMs = 1_000;

/** Sends the status at once, and again whenever it changes. */
export function watchHealth(
  call: Call,
  responses: ResponseStream<Response>,
): StreamHandler<Request> {
  let lastStatus: Response["status"] | null = null;

  function poll(request: Request): void {
    const status = getServingStatus(call, request);
    if (status !== lastStatus) responses.send({ status });
    lastStatus = status;
  }

  return {
    receive(request) {
      if (lastStatus !== null || call.signal.aborted) return;
      const timer = setInterval(poll, pollIntervalMs, request).unref();
      toAbortSignal(call.signal).addEventListener("abort", () => clearInterval(timer));
      poll(request);
    },
    drained: () => undefined,
    finished() {
      if (lastStatus === null) responses.end(new EtcdError("noMessage"));
    },
  };
}

/**
 * A node is live whenever it responds: if it is waiting for the others, a restart would only make it wait longer. It is
 * ready while it is in contact with the cluster.
 *
 * @returns whether the request is such a probe, in which case it is handled here
 */
export function handleProbe(
  { service }: { readonly service: NodeApi },
  { url = "", method = "", headers }: IncomingMessage,
  response: ServerResponse,
): boolean {
  const [, probe] = /^\/(livez|readyz)(?:[/?]|$)/.exec(url) ?? [];
  // HAProxy checks with OPTIONS by default. A browser's preflight request names a method.
  if (probe === undefined || !["GET", "HEAD", "OPTIONS"].includes(method)) return false;
  if (headers["access-control-request-method"] !== undefined) return false;
  const health = probe === "livez" ? ({ ok: true } as const) : toReadiness(service.health());
  const body = health.ok ? "ok\n" : `not ready: ${health.reason}\n`;
  response.writeHead(health.ok ? 200 : 503, {
    "content-type": "text/plain; charset=utf-8",
    "content-length": Buffer.byteLength(body),
  });
  response.end(body);
  return true;
}
