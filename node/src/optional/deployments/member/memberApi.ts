/** Serves information about a member's containers: to clients, and to other members on behalf of clients. */
import { getErrorMessage } from "../../../errors.ts";
import { type At, type Served, z } from "../../../framework/service.ts";
import { sortedJson } from "../../../services/typedCall.ts";
import { isPinned, requireDeployment } from "../changes.ts";
import { type deploymentTables, listReplicas, memberName } from "../tables.ts";
import { toReplicaView } from "../views.ts";
import { templateHash } from "./containerConfig.ts";
import { fetchLogs, findContainer, listContainers, type WorkloadHost } from "./containers.ts";
import { createEngineClient } from "./engine.ts";
import { findWorkloadHost } from "./findWorkloadHost.ts";
import { fetchDigests, resolveImage } from "./image.ts";
import { buildRegistryAuth } from "./openSecrets.ts";
import { fetchOutput, timestampPattern } from "./output.ts";
import { fetchUsage, type Usage } from "./usage.ts";

type MemberContext = At<typeof deploymentTables>;
type NamedRequest = Served<{ readonly name: string }>;

const tailMax = 10_000;
const noncePattern = /^([0-9a-f]{2}){0,32}$/;

const peerQuerySchema = z.union([
  z.strictObject({ logs: z.string(), tail: z.int().min(1).max(tailMax) }),
  z.strictObject({
    output: z.string(),
    tail: z.int().min(1).max(tailMax),
    after: z.string().regex(timestampPattern).nullable(),
  }),
  z.strictObject({ usage: z.string() }),
  z.strictObject({ name: z.string(), nonce: z.string().regex(noncePattern) }),
]);
type PeerQuery = z.output<typeof peerQuerySchema>;

async function queryMember(
  context: MemberContext,
  member: string,
  peerQuery: PeerQuery,
): Promise<string> {
  const response = await context.ask(member, Buffer.from(JSON.stringify(peerQuery)));
  return Buffer.from(response).toString("utf8");
}

function listLiveReplicas(
  context: MemberContext,
  { params, refuse }: Pick<NamedRequest, "params" | "refuse">,
) {
  return context.read(({ deployments, replicas }) => {
    const { name } = requireDeployment({ params, deployments, refuse });
    return listReplicas({ replicas }, name).filter(({ state }) => state !== "lost");
  });
}

export async function serveContainers(
  { request }: Served<unknown>,
  context: MemberContext,
): Promise<Response> {
  const allParam = new URL(request.url).searchParams.get("all");
  const isWanted = (member: string) =>
    member === context.member || (allParam !== null && allParam !== "0");
  const replicas = context.read((tables) =>
    [...tables.replicas.entries()].map(([, replica]) => toReplicaView(tables, replica)),
  );
  return Response.json(replicas.filter(({ member }) => isWanted(member)));
}

/** Parses the `tail` and `replica` query parameters. */
function parseLogQuery({ params, request, refuse }: NamedRequest, context: MemberContext) {
  const { searchParams } = new URL(request.url);
  const tail = Number(searchParams.get("tail") ?? 100);
  if (!Number.isInteger(tail) || tail < 1 || tail > tailMax) {
    refuse(400, "request.invalid", { detail: `tail: expected a number from 1 to ${tailMax}` });
  }
  const replicaId = searchParams.get("replica");
  const replicas = listLiveReplicas(context, { params, refuse }).filter(
    ({ id }) => id === (replicaId ?? id),
  );
  if (replicaId !== null && replicas.length === 0) {
    const detail = `replica: expected one that GET /api/v1/deployments/${params.name} lists`;
    refuse(404, "replica.unknown", { detail, replica: replicaId });
  }
  return { tail, replicas };
}

/** Returns the output of all replicas as one text, each below a header with its name. */
export async function serveLogs(call: NamedRequest, context: MemberContext): Promise<Response> {
  const { tail, replicas } = parseLogQuery(call, context);
  const texts = replicas.map(async ({ id, member, deployment }) => {
    const peerQuery = { logs: `${deployment}/${id}`, tail };
    const text = await queryMember(context, member, peerQuery).catch(
      (error) => `(no logs: ${getErrorMessage(error)})\n`,
    );
    return `==> ${id} at ${context.read((tables) => memberName(tables, member))} <==\n${escapeHeaders(text)}`;
  });
  const headers = { "content-type": "text/plain; charset=utf-8" };
  return new Response((await Promise.all(texts)).join("\n"), { headers });
}

/**
 * Returns what one replica has printed since the client's last call. The client keeps the position, so a node stores no
 * state for clients that follow the output.
 */
export async function serveOutput(call: NamedRequest, context: MemberContext): Promise<Response> {
  const { tail, replicas } = parseLogQuery(call, context);
  const { searchParams } = new URL(call.request.url);
  const [replica] = replicas;
  if (replica === undefined || !searchParams.has("replica")) {
    return call.refuse(400, "request.invalid", { detail: "replica: expected a replica's id" });
  }
  const after = searchParams.get("after");
  if (after !== null && (!timestampPattern.test(after) || !(Date.parse(after) >= 0))) {
    call.refuse(400, "request.invalid", { detail: "after: expected `until` of the last response" });
  }
  const peerQuery = { output: `${replica.deployment}/${replica.id}`, tail, after };
  const response = await queryMember(context, replica.member, peerQuery).catch((error: unknown) =>
    JSON.stringify({ text: "", until: after, problem: getErrorMessage(error) }),
  );
  return new Response(response, { headers: { "content-type": "application/json" } });
}

export type ReplicaUsage = Pick<
  ReturnType<typeof toReplicaView>,
  "id" | "slot" | "member" | "endpoint" | "resources"
> & {
  /** null if the usage was not measured. `problem` then gives the reason. */
  readonly used: Usage | null;
  readonly problem: string | null;
};

export async function serveUsage(call: NamedRequest, context: MemberContext): Promise<Response> {
  const byMember = Map.groupBy(listLiveReplicas(context, call), ({ member }) => member);
  const responses = [...byMember].map(async ([member, replicas]) => {
    const measured = await queryMember(context, member, { usage: call.params.name }).then(
      (text) => JSON.parse(text) as Record<string, Usage>,
      getErrorMessage,
    );
    return replicas.map((replica): ReplicaUsage => {
      const { deployment, id, slot, endpoint, resources } = context.read((tables) =>
        toReplicaView(tables, replica),
      );
      const identity = { id, slot, member, endpoint, resources };
      if (typeof measured === "string") return { ...identity, used: null, problem: measured };
      const used = measured[`${deployment}/${id}`] ?? null;
      return { ...identity, used, problem: used === null ? "it is not running" : null };
    });
  });
  return Response.json((await Promise.all(responses)).flat());
}

/** Resolves the deployment's tag now, so that its owner can see whether the tag has moved. It changes nothing. */
export async function serveImage(
  { params, refuse }: NamedRequest,
  context: MemberContext,
  socket: string | null,
): Promise<Response> {
  const deployment = context.read(({ deployments }) =>
    requireDeployment({ params, deployments, refuse }),
  );
  const tag = deployment.spec.image;
  if (isPinned(tag)) return Response.json({ image: tag });
  if (socket === null) {
    const detail = "this member has no container engine (DOCKER_SOCKET): ask another member";
    return refuse(409, "engine.missing", { detail });
  }
  const login = await buildRegistryAuth(context, deployment);
  const image = await resolveImage(createEngineClient(socket), tag, login).catch((error) =>
    refuse(409, "image.unresolved", { detail: `${tag}: ${getErrorMessage(error)}` }),
  );
  return Response.json({ image });
}

/** Indents lines that look like headers, so that a replica cannot forge another replica's header. */
export const escapeHeaders = (text: string): string => text.replace(/^(?===>)/gm, " ");

/**
 * Proves both the desired and the actual state of a deployment. The desired state comes with a proof of the replicated
 * state. The actual state comes from each member that runs replicas, in a quote of its machine. So a client can compare
 * the two without trusting any host.
 */
export async function serveEvidence(
  { params, request, refuse }: NamedRequest,
  context: MemberContext,
): Promise<Response> {
  const nonce = new URL(request.url).searchParams.get("nonce") ?? "";
  if (!noncePattern.test(nonce)) {
    refuse(400, "request.invalid", {
      detail: "nonce: expected at most 32 bytes, in lower-case hex digits",
    });
  }
  const replicas = listLiveReplicas(context, { params, refuse });
  // If there are no replicas, this member's quote still attests the current desired state.
  const members = replicas.length === 0 ? [context.member] : replicas.map(({ member }) => member);
  const responses = [...new Set(members)].map(async (member) => {
    const evidence = await queryMember(context, member, { name: params.name, nonce }).then(
      (text) => JSON.parse(text) as object,
      (error: unknown) => ({ problem: getErrorMessage(error) }),
    );
    return { member, ...evidence };
  });
  const desired = await context.prove("deployments", params.name);
  return Response.json({ desired, members: await Promise.all(responses) });
}

/** Handles a query from another member. */
export async function handlePeerQuery(
  request: Uint8Array,
  context: MemberContext,
  socket: string | null,
): Promise<Uint8Array> {
  const query = peerQuerySchema.parse(JSON.parse(Buffer.from(request).toString("utf8")));
  const workloadHost =
    socket === null ? null : (await findWorkloadHost(socket, context)).workloadHost;
  if (!("nonce" in query)) {
    if (workloadHost === null) throw new Error("this member has no container engine");
    return Buffer.from(await queryEngine(workloadHost, query));
  }
  const runs = workloadHost === null ? [] : await listRunningReplicas(workloadHost);
  const { member, chain } = context;
  const { chainId, contract } = chain;
  const deployment = await readDesiredState(context, query.name);
  const text = sortedJson({ chainId, contract, member, nonce: query.nonce, deployment, runs });
  return Buffer.from(JSON.stringify({ ...(await context.quote(text)), text }));
}

async function queryEngine(host: WorkloadHost, query: Exclude<PeerQuery, { nonce: string }>) {
  if ("usage" in query) return JSON.stringify(await fetchUsage(host, query.usage));
  const container = await findContainer(host, "logs" in query ? query.logs : query.output);
  if ("output" in query) return JSON.stringify(await fetchOutput(host, container, query));
  if (container === null) throw new Error("the container does not exist yet, or was removed");
  return fetchLogs(host, container.id, query.tail);
}

async function listRunningReplicas(workloadHost: WorkloadHost): Promise<readonly object[]> {
  const running = [...(await listContainers(workloadHost))].filter(
    ([, { isRunning }]) => isRunning,
  );
  return Promise.all(
    running.map(async ([replica, { image, template }]) => {
      return { replica, image, template, digests: await fetchDigests(workloadHost.engine, image) };
    }),
  );
}

/**
 * Reads the desired state for inclusion in the quote. An old proof of the desired state stays valid forever, but the
 * quote covers a nonce, so it shows that the state is current.
 */
async function readDesiredState(
  context: Pick<MemberContext, "catchUp" | "read">,
  name: string,
): Promise<object | null> {
  await context.catchUp();
  const deployment = context.read(({ deployments }) => deployments.get(name));
  if (deployment === undefined) return null;
  const { image, spec } = deployment;
  return { name, image, replicas: spec.replicas, template: templateHash(spec) };
}
