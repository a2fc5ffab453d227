/**
 * What load balancers and Kubernetes' probes ask of an etcd member: gRPC's health service, /livez and /readyz.
 *
 * @see https://github.com/grpc/grpc/blob/master/doc/health-checking.md
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Service } from "../../runtime/service.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { message, oneOf, text, type ValueOf } from "../../stateMachine/etcd/message.ts";
import { nodeSignalOf } from "./callSignal.ts";
import type { Call } from "./context.ts";
import type { Method } from "./method.ts";
import type { Answers, Conversation } from "./streamTypes.ts";

export const healthRequest = message({ service: text(1) });
export const healthResponse = message({
  status: oneOf(1, ["UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"]),
});
type Request = ValueOf<typeof healthRequest>;
type Response = ValueOf<typeof healthResponse>;

/** As in etcd, only the server as a whole has a status. Its name is empty. */
function statusOf({ service }: Call, asked: Request): Response["status"] {
  if (asked.service !== "") return "SERVICE_UNKNOWN";
  return service.health().ok ? "SERVING" : "NOT_SERVING";
}

export const checkHealth: Method = {
  request: healthRequest,
  response: healthResponse,
  async run(call, request) {
    const status = statusOf(call, request as Request);
    if (status === "SERVICE_UNKNOWN") throw new EtcdError("unknownService");
    return { status };
  },
};

const lookMs = 1_000;

/** Sends the status at once, and again whenever it changes. */
export function watchHealth(call: Call, answers: Answers<Response>): Conversation<Request> {
  let last: Response["status"] | null = null;

  function look(request: Request): void {
    const status = statusOf(call, request);
    if (status !== last) answers.send({ status });
    last = status;
  }

  return {
    receive(request) {
      if (last !== null || call.signal.aborted) return;
      const looking = setInterval(look, lookMs, request).unref();
      nodeSignalOf(call.signal).addEventListener("abort", () => clearInterval(looking));
      look(request);
    },
    drained: () => undefined,
    finished() {
      if (last === null) answers.end(new EtcdError("noMessage"));
    },
  };
}

/**
 * A node is live whenever it answers: a restart would only make one that waits for the others wait longer. It is ready
 * while it is in touch with the cluster.
 *
 * @returns whether the request is such a probe: then it is answered here
 */
export function answerProbe(
  { service }: { readonly service: Service },
  { url = "", method }: IncomingMessage,
  response: ServerResponse,
): boolean {
  const [, probe] = /^\/(livez|readyz)(?:[/?]|$)/.exec(url) ?? [];
  if (probe === undefined || (method !== "GET" && method !== "HEAD")) return false;
  const health = probe === "livez" ? ({ ok: true } as const) : service.health();
  const body = health.ok ? "ok\n" : `not ready: ${health.reason}\n`;
  response.writeHead(health.ok ? 200 : 503, {
    "content-type": "text/plain; charset=utf-8",
    "content-length": Buffer.byteLength(body),
  });
  response.end(body);
  return true;
}
