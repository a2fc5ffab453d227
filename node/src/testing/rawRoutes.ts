/** Passes the HTTP requests of a test to the raw routes of an in-memory cluster. */
import type { AnyService } from "../framework/anyService.ts";
import { createRefuse, formatProblem, isRefusal, unavailable } from "../framework/refusal.ts";
import type { Served } from "../framework/service.ts";
import { readAt, requireSignIn } from "../framework/signIns.ts";
import { readBytes } from "../http/message/body.ts";
import type { Asking } from "./calls.ts";
import { endpoint } from "./leader.ts";
import { createMemberContext, type Surroundings } from "./memberContext.ts";

export type FetchOptions = RequestInit & Pick<Asking, "caller">;

export async function fetchRaw(
  services: readonly AnyService[],
  surroundings: Surroundings,
  path: string,
  { caller, ...init }: FetchOptions = {},
): Promise<Response> {
  const request = new Request(new URL(path, endpoint), init);
  const { service, call, params } = findRawRoute(services, request);
  try {
    const { store, at, nowMs } = surroundings.leader().localStore();
    const [user, visitor] = typeof caller === "string" ? [caller, undefined] : [null, caller];
    const served: Served<unknown> = {
      request,
      params,
      address: "",
      caller: requireSignIn(service, call, visitor, { nowMs, read: readAt(store, at) }) ?? user,
      read: (...args) => readBytes(request, ...args),
      refuse: createRefuse(service, call, params),
      unavailable,
      requirePermission: async () => undefined,
    };
    const [member = ""] = surroundings.cluster().members;
    const rpc = () => Promise.reject(new Error("there is no RPC endpoint in memory"));
    const context = createMemberContext(surroundings, service as never, member, rpc);
    const response = await call.run(served, context);
    if (response instanceof Response) return response;
    throw new Error(`${call.route} returned something else than a Response`);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    const headers = { "content-type": "application/problem+json" };
    return new Response(formatProblem(error), { status: error.status, headers });
  }
}

function findRawRoute(services: readonly AnyService[], { method, url }: Request) {
  for (const service of services) {
    for (const call of service.calls) {
      if (call.kind !== "raw" || call.method !== method) continue;
      const groups = new URLPattern({ pathname: call.path }).exec(url)?.pathname.groups;
      if (groups === undefined) continue;
      const params = Object.entries(groups).map(([name, text = ""]) => [
        name,
        decodeURIComponent(text),
      ]);
      return { service, call, params: Object.fromEntries(params) as Record<string, string> };
    }
  }
  throw new Error(
    `no raw route serves ${method} ${new URL(url).pathname}: other routes take \`call\``,
  );
}
