/** Adds the fields that services declare for clients of earlier systems (framework/addedFields.ts) to responses. */
import type { AddedFieldsContext, RespondingNode } from "../../framework/addedFields.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { executeQuery } from "../../framework/query.ts";
import type { NodeStatus } from "../../runtime/api/status.ts";
import { runWithServiceDeadline } from "../../runtime/hosting/serviceHost.ts";
import type { NodeApi } from "../../runtime/nodeApi.ts";
import { identify, type RequestCredentials } from "../etcd/tokens.ts";
import { type HttpResponse, jsonResponse } from "../message/response.ts";

/** A request that this node is handling, with the caller's credentials. */
export type RouteRequest = {
  readonly service: NodeApi;
  readonly route: string;
  readonly credentials: RequestCredentials;
  /** The node's status, if the route has already built it. */
  readonly status?: NodeStatus;
};

/** @returns the fields that these services add to the route's response, except fields that the response already has */
export async function computeAddedFields(
  services: readonly AnyService[],
  request: RouteRequest,
  response: object,
): Promise<Readonly<Record<string, unknown>>> {
  const added: Record<string, unknown> = {};
  for (const definition of services) {
    const declared = definition.options.addedFields?.[request.route];
    if (declared === undefined) continue;
    const fields = await declared.compute(response as never, createContext(definition, request));
    for (const name of Object.keys(fields)) {
      if (!Object.hasOwn(response, name)) added[name] = fields[name as keyof typeof fields];
    }
  }
  return added;
}

/** @returns the response followed by the added fields */
export async function withAddedFields(
  services: readonly AnyService[],
  request: RouteRequest,
  response: object,
): Promise<object> {
  return { ...response, ...(await computeAddedFields(services, request, response)) };
}

export function appendFields(response: HttpResponse, fields: object): HttpResponse {
  return { ...response, body: joinJsonObjects(response.body, jsonResponse(fields).body) };
}

/** Joins the texts of two JSON objects that have no name in common. This is cheaper than serialising a merged copy. */
export function joinJsonObjects(first: string, second: string): string {
  if (second === "{}") return first;
  return first === "{}" ? second : `${first.slice(0, -1)},${second.slice(1)}`;
}

function createContext(definition: AnyService, request: RouteRequest): AddedFieldsContext {
  return {
    node: () => describeNode(request.status ?? request.service.status()),
    leaderHeardAtMs() {
      const ageMs = request.service.leaderHeardAgoMs();
      return ageMs === null ? null : Date.now() - ageMs;
    },
    // A route such as /status must respond whatever went wrong here. The query's own route reports the reason.
    query: (route) => queryLocally(definition, route, request).catch(() => null),
  };
}

function describeNode({ node, role, leader, term, members, quorum }: NodeStatus): RespondingNode {
  return {
    instanceId: node.instanceId,
    wallet: node.wallet,
    isLeader: role === "leader",
    leader: leader?.wallet ?? null,
    term,
    members,
    quorum,
  };
}

/** Reads the store directly, because `service.query` waits for its turn behind other clients' calls. */
async function queryLocally(
  definition: AnyService,
  route: string,
  { service, credentials, status: nodeStatus }: RouteRequest,
): Promise<unknown> {
  const call = definition.calls.find(
    (candidate) => candidate.kind === "query" && candidate.route === route,
  );
  if (call === undefined) return null;
  const caller = await identify(service, credentials, "local", { mayAskLeader: false });
  const { term, appliedIndex } = nodeStatus ?? service.status();
  const seen = {
    term: term ?? 0,
    index: appliedIndex ?? 0,
    consistency: "local" as const,
    ageMs: service.stateAgeMs(),
  };
  const chain = () => service.getServiceContext(definition).chain;
  const { status, value } = await service.store.read(
    "local",
    (store, revisions, lookup) => {
      const local = { store, at: revisions, lookup, seen, nowMs: service.timeMs(), chain };
      const input = { params: {}, query: null, caller };
      return runWithServiceDeadline(definition, () => executeQuery(definition, call, input, local));
    },
    { awaits: "briefly" },
  );
  return status === 200 ? value : null;
}
